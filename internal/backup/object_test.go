package backup

import (
	"fmt"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

func logOf(more bool, versions ...int) *wire.FetchReply {
	l := &wire.FetchReply{More: more}
	for _, v := range versions {
		l.Entries = append(l.Entries, wire.FetchedEntry{Entry: record.Entry{Op: record.OpAppend, Version: foci.Version{Time: int64(v)}}})
	}
	return l
}

func (o *outline) String() string {
	s := ""
	for _, e := range o.entries {
		s += fmt.Sprintf("%d%v ", e.Version.Time, e.groups)
	}
	return fmt.Sprintf("%smore=%v", s, o.more)
}

// TestOutline unites the logs of two owners, and ends the next answers where these ended.
func TestOutline(t *testing.T) {
	t.Parallel()
	o := owners{all: []ring.Member{{Group: 1}, {Group: 2}}}
	for _, c := range []struct {
		first, second [2]*wire.FetchReply
		one, two      string
		settled       bool
	}{
		// 4 was stored between the two answers, by an owner that had missed 3.
		{
			[2]*wire.FetchReply{logOf(false, 1, 2), logOf(false, 1, 2, 4)},
			[2]*wire.FetchReply{logOf(false, 1, 2, 3, 4, 5), logOf(false, 1, 2, 4, 5)},
			"1[1 2] 2[1 2] 4[2] more=false", "1[1 2] 2[1 2] 3[1] 4[1 2] more=false", false,
		},
		{
			[2]*wire.FetchReply{logOf(false, 1), logOf(false, 1, 2)},
			[2]*wire.FetchReply{logOf(false, 1, 3), logOf(false, 1, 2, 3)},
			"1[1 2] 2[2] more=false", "1[1 2] 2[2] more=false", true,
		},
		// 1 was dropped by one of them.
		{
			[2]*wire.FetchReply{logOf(false, 1, 2), logOf(false, 1)},
			[2]*wire.FetchReply{logOf(false, 2), logOf(false, 3)},
			"1[1 2] 2[1] more=false", "2[1] more=false", true,
		},
		// Pages end at the shortest one.
		{
			[2]*wire.FetchReply{logOf(true, 1, 2), logOf(true, 1, 3)},
			[2]*wire.FetchReply{logOf(true, 1, 2), logOf(true, 1, 2)},
			"1[1 2] 2[1] more=true", "1[1 2] 2[1 2] more=true", true,
		},
		{
			[2]*wire.FetchReply{logOf(false, 1, 5), logOf(false, 1)},
			[2]*wire.FetchReply{logOf(true, 1, 4), logOf(true, 1, 4)},
			"1[1 2] 5[1] more=false", "1[1 2] 4[1 2] more=true", true,
		},
	} {
		one, two := mergeLogs(&o, c.first[:]), mergeLogs(&o, c.second[:])
		if one.String() != c.one || one.unanimous(2) {
			t.Errorf("first %v, want %s", &one, c.one)
		}
		two.truncateAfter(one.entries[len(one.entries)-1].Version, one.more)
		if two.String() != c.two {
			t.Errorf("after %v: %v, want %s", &one, &two, c.two)
		}
		if got := two.unanimous(2) || two.subsetOf(&one); got != c.settled {
			t.Errorf("%v after %v: settled %v", &two, &one, got)
		}
	}
}
