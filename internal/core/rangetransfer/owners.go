package rangetransfer

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

// lostAfter is the number of consecutive failures after which an owner counts as lost. That many failures take about 90
// seconds. It applies only if Config.Accepted is set.
const lostAfter = 8

// needed returns how many old owners in a bucket's groups must be pulled from: one in the first
// copying pass, and otherwise n−q+1, which intersects every quorum.
func (m *Machine) needed(set []foci.Group) int {
	n := len(set)
	switch {
	case !m.cfg.Switched && m.passes == 0:
		return 1
	case mutant.On(mutant.ShortSeal):
		return Needed(n) - 1
	}
	return Needed(n)
}

// lacks returns how many more old owners a fragment needs for buckets on a set of groups.
func (m *Machine) lacks(p *fragment, set []foci.Group) int {
	if m.cfg.Switched && len(set) == 1 && !slices.ContainsFunc(p.sources, func(s int) bool { return m.sources[s].Group == set[0] }) {
		return 0 // the only copy is lost; this move exists only if an operator accepted the loss
	}
	owners, left, pulled := 0, 0, 0
	for k, s := range p.sources {
		if !slices.Contains(set, m.sources[s].Group) {
			continue
		}
		owners++
		if p.pulled[k] {
			pulled++
		}
		if p.pulled[k] || m.cfg.AwaitAll || m.sources[s].failures < lostAfter {
			left++
		}
	}
	n := m.needed(set)
	if m.cfg.Accepted {
		n = min(n, max(left, 1), owners) // require at least one owner if any exists, because all owners may be down only briefly
	}
	return n - pulled
}

// helps reports whether fragment p still needs to be pulled from its k-th source.
func (m *Machine) helps(p *fragment, k int) bool {
	g := m.sources[p.sources[k]].Group
	return !p.pulled[k] && slices.ContainsFunc(m.cfg.Sets, func(set []foci.Group) bool {
		return slices.Contains(set, g) && m.lacks(p, set) > 0
	})
}

// wait returns a Wait step that lasts until the first source can be retried.
func (m *Machine) wait(now time.Duration) Step {
	after := maxBackoff
	for i := range m.sources {
		if s := &m.sources[i]; s.retry > now {
			after = min(after, s.retry-now)
		}
	}
	return Step{Do: Wait, After: after, Why: m.missing()}
}

// Stuck says why the transfer cannot finish unless a failed or lost old owner returns. It returns "" if
// the owners that have not failed are enough. Unlike Step.Why, the result persists while an owner is retried.
func (m *Machine) Stuck() string {
	for i := range m.fragments {
		p := &m.fragments[i]
		for _, set := range m.cfg.Sets {
			usable := 0
			for k, s := range p.sources {
				if src := &m.sources[s]; !p.pulled[k] && src.failures == 0 && slices.Contains(set, src.Group) {
					usable++
				}
			}
			if usable < m.lacks(p, set) {
				return m.missing()
			}
		}
	}
	return ""
}

// missing describes what the first incomplete fragment is waiting for. It prefers a fragment
// that can never be completed.
func (m *Machine) missing() (why string) {
	for i := range m.fragments {
		p := &m.fragments[i]
		for _, set := range m.cfg.Sets {
			if m.lacks(p, set) <= 0 {
				continue
			}
			has, failed := 0, ""
			for k, s := range p.sources {
				if src := &m.sources[s]; slices.Contains(set, src.Group) {
					has++
					if !p.pulled[k] && src.err != nil {
						failed += fmt.Sprintf("; backend %s of group %d: %v", src.Backend.Short(), src.Group, src.err)
					}
				}
			}
			need := m.needed(set)
			if has < need {
				return fmt.Sprintf("buckets on %s: only %d of the previous owners still have their data, and the move needs %d; restore these objects from a backup", groups(set), has, need)
			}
			if why == "" {
				why = fmt.Sprintf("buckets on %s: old owners pulled from: %d, needed: %d%s", groups(set), need-m.lacks(p, set), need, failed)
			}
		}
	}
	return why
}

// groups formats a set of groups for a message.
func groups(set []foci.Group) string {
	if len(set) == 1 {
		return fmt.Sprintf("group %d", set[0])
	}
	return "groups " + strings.ReplaceAll(strings.Trim(fmt.Sprint(set), "[]"), " ", ", ")
}
