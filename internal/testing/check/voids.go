package check

import (
	"fmt"
	"slices"

	"github.com/foci-store/foci"
)

// Voids checks the guarantees for voided versions on every key. After a void is acknowledged,
// no get returns the values that it removed, and neither the version nor an append that was
// voided with it can be read. An acknowledged version that no client voided stays readable
// unless it was destroyed, and its content ends with that version's value.
func Voids(h []Op, destroyed func(key string, v foci.Version) bool) error {
	for key, ops := range guaranteedKeys(h) {
		c := voidCheck{key: key, destroyed: destroyed, byVersion: map[foci.Version]*Op{}}
		for i := range ops {
			o := &ops[i]
			if o.Action == Void && o.Outcome != Failed {
				c.voids = append(c.voids, o)
			}
			if o.Outcome == Acknowledged && o.Value != "" && !o.Refused {
				c.byVersion[o.Version] = o
			}
		}
		for i := range ops {
			if what := c.broken(&ops[i]); what != "" {
				return &Broken{Promise: "V", Key: key, What: fmt.Sprintf("%s: %v", what, &ops[i]), History: ops}
			}
		}
	}
	return nil
}

type voidCheck struct {
	key       string
	destroyed func(key string, v foci.Version) bool
	voids     []*Op // voids that may have taken effect
	byVersion map[foci.Version]*Op
}

func (c *voidCheck) broken(g *Op) string {
	switch {
	case g.Outcome != Acknowledged:
		return ""
	case g.Action == Get:
		return c.checkGet(g)
	case g.Action == GetVersion && g.Missing:
		return c.checkMissing(g)
	case g.Action == GetVersion:
		return c.checkFound(g)
	}
	return ""
}

// checkGet describes a value that g returned although it was voided before g began, or
// returns "". A value that a concurrent void may have stored again is allowed.
func (c *voidCheck) checkGet(g *Op) string {
	for _, v := range c.voids {
		if v.Outcome != Acknowledged || v.Return >= g.Call {
			continue
		}
		for _, value := range v.Taken {
			again := slices.ContainsFunc(c.voids, func(w *Op) bool {
				return w != v && w.end() >= v.Call && slices.Contains(w.Stored, value)
			})
			if !again && slices.Contains(g.Read, value) {
				return fmt.Sprintf("%q was voided by client %d, but a later get returned it", value, v.Client)
			}
		}
	}
	return ""
}

// checkFound describes what is wrong with a GetVersion that found content, or returns "".
func (c *voidCheck) checkFound(g *Op) string {
	w := c.byVersion[g.Of]
	for _, v := range c.voids {
		if v.Outcome == Acknowledged && v.Return < g.Call && (v.Of == g.Of || w != nil && slices.Contains(v.Taken, w.Value)) {
			return "a read returned a voided version"
		}
	}
	if w != nil && (len(g.Read) == 0 || g.Read[len(g.Read)-1] != w.Value) {
		return fmt.Sprintf("reading the version that wrote %q returned different content", w.Value)
	}
	return ""
}

// checkMissing describes why a GetVersion that found nothing should have succeeded, or returns "".
func (c *voidCheck) checkMissing(g *Op) string {
	w := c.byVersion[g.Of]
	if w == nil || w.Action != Put || w.Return >= g.Call || c.destroyed(c.key, g.Of) {
		return ""
	}
	if slices.ContainsFunc(c.voids, func(v *Op) bool { return v.Of == g.Of && v.Call < g.Return }) {
		return ""
	}
	return fmt.Sprintf("the version that wrote %q is missing, although no client voided it", w.Value)
}
