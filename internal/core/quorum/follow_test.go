package quorum

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// TestFollow: a ballot without promises that all groups refuse has certainly not taken effect, so the last one is
// waited for, though not for long. One that a quorum has taken stands for promises of the next version.
func TestFollow(t *testing.T) {
	acked, refused := Answer{Msg: &wire.StoreReply{Epoch: 1}}, Answer{Err: foci.Errorf(foci.Outbid, "promised")}
	l := record.Lineage{Fences: record.Fences{{Lock: record.LockID{1}, Token: 1}}}
	for _, c := range []struct {
		what              string
		answers           []Answer
		promises, untaken bool
	}{
		{"taken", []Answer{acked, refused, acked}, true, false},
		{"refused by all", []Answer{refused, refused, refused}, false, true},
		{"refused by a quorum", []Answer{refused, refused}, false, false},
	} {
		r := rec(record.OpStrictSwap, 900, "new")
		r.Meta = l.Append(nil)
		w := NewFollow(config(), r)
		s := begin(t, w)
		for i, a := range c.answers {
			s.answer([]string{"store 1", "store 2", "store 3"}[i], a)
		}
		if len(c.answers) == 2 && !c.promises {
			s.going()
			s.passes(2 * minRefusalWait)
		}
		s.ended()
		if promises := len(w.Promises()) == 2; promises != c.promises || w.Untaken() != c.untaken {
			t.Errorf("%s: promises %v, untaken %t", c.what, w.Promises(), w.Untaken())
		}
	}
}
