package feed

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// ownersOnly is a layout from which the backends without ranges have been removed.
type ownersOnly struct{ halves }

func (l ownersOnly) Backends(g foci.Group) []Backend {
	return slices.DeleteFunc(l.halves.Backends(g), func(b Backend) bool { return !b.Owns })
}

// hasGap runs a round in which all watermarks have changed, and the given backends report lost records.
func (l ownersOnly) hasGap(f *Follower, now time.Duration, lost string) bool {
	plan := quorum.Plan{Epoch: l.epoch, Groups: []foci.Group{1, 2, 3}}
	r := f.Round(quorum.Config{Plan: plan, Deadline: now + time.Second, Clock: func() int64 { return int64(now) }}, l)
	for _, ask := range slices.Clone(r.Start(now).Asks) {
		isLost := strings.IndexByte(lost, ask.Msg.(wire.Aimed).Aim().Backend[0]) >= 0
		reply := &wire.ChangesReply{Cursor: wire.LogCursor{Next: 1, Base: 1}, Drained: true, Lost: isLost, Watermarks: 1}
		r.Answer(now, ask.RequestID, quorum.Answer{Msg: reply})
	}
	b, _ := r.Result()
	return b.Gap
}

func TestGapsCountTokenRanges(t *testing.T) {
	for _, tc := range []struct {
		name, group1, group2, lost string
		resumes, want              bool
	}{
		{"owners of different ranges have left", "bb", "cc", "", false, false},
		{"owners of one range have left", "bb", "dd", "", false, true},
		{"owners of different ranges have new disks", "ab", "cd", "ad", false, false},
		{"owners of one range have new disks", "ab", "cd", "ac", false, true},
		{"one owner has left, and another has a new disk", "bb", "cd", "c", false, true},
		{"a cursor does not record the ranges of former owners", "bb", "cc", "", true, true},
		{"a cursor does not record the ranges of lost disks", "ab", "cd", "ad", true, true},
	} {
		f := Start(Filter{Bucket: "bucket"})
		if !(halves{1, [4]string{1: "ab", "cd", "ef"}}).advances(f, time.Second, "") {
			t.Fatal("the feed did not start")
		}
		if tc.resumes {
			c := f.Cursor()
			f = Resume(f.filter, &c)
		}
		l := ownersOnly{halves{2, [4]string{1: tc.group1, tc.group2, "ef"}}}
		if got := l.hasGap(f, 2*time.Second, tc.lost); got != tc.want {
			t.Errorf("%s: a gap is reported: %v, want %v", tc.name, got, tc.want)
		}
	}
}
