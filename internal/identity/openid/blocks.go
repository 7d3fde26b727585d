package openid

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
)

// A block ends a person's sessions, logins and keys for good. Sessions are not stored, so the provider remembers each
// block that has ended, with a stamp that is higher than all earlier stamps. A login records the highest stamp at that
// moment, and is invalid once an ended block of the same person has a higher stamp. The check therefore never compares
// two clocks.

// endedBlock is a block that an administrator has removed.
type endedBlock struct {
	Value string `json:"value"` // Value is the former element of [Provider.Blocked].
	Stamp int64  `json:"stamp"` // Stamp is close to the Unix time at which the block ended.
}

// blockMemory is how long an ended block is remembered. It must exceed the longest duration of a role.
const blockMemory = 100 * 24 * time.Hour

func matchesPerson(value, subject, name string) bool {
	return value == subject || strings.EqualFold(value, name)
}

// Blocks reports whether a person gets no role. A name, such as an email address, matches in any letter case.
func (p *Provider) Blocks(subject, name string) bool {
	return slices.ContainsFunc(p.Blocked, func(value string) bool { return matchesPerson(value, subject, name) })
}

// BlockedSince reports whether a person has been blocked at any time after the login with the given [Person.BlockStamp].
func (p *Provider) BlockedSince(subject, name string, stamp int64) bool {
	return p.Blocks(subject, name) ||
		slices.ContainsFunc(p.ended, func(b endedBlock) bool { return b.Stamp > stamp && matchesPerson(b.Value, subject, name) })
}

func (p *Provider) blockStamp() (highest int64) {
	for _, b := range p.ended {
		highest = max(highest, b.Stamp)
	}
	return highest
}

// Unblocked returns the blocks that are in the old definition but not in p.
func (p *Provider) Unblocked(old *Provider) []string {
	return slices.DeleteFunc(slices.Clone(old.Blocked), func(value string) bool { return slices.Contains(p.Blocked, value) })
}

// endBlocks remembers the blocks that are in the old definition but not in p.
func (p *Provider) endBlocks(old *Provider, now time.Time) error {
	lifted := p.Unblocked(old)
	if len(lifted) == 0 {
		return nil
	}
	p.ended = slices.DeleteFunc(slices.Clone(old.ended), func(b endedBlock) bool {
		return slices.Contains(lifted, b.Value) || b.Stamp < now.Add(-blockMemory).Unix()
	})
	stamp := max(now.Unix(), old.blockStamp()+1)
	for _, value := range lifted {
		p.ended = append(p.ended, endedBlock{value, stamp})
	}
	if len(p.ended) > maxEndedBlocks {
		msg := fmt.Sprintf("at most %d people can be unblocked within %d days", maxEndedBlocks, blockMemory/(24*time.Hour))
		return p.fail(foci.TooLarge, msg, "unblock fewer people, or try again later")
	}
	return nil
}
