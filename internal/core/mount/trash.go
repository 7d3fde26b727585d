package mount

import (
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// trash stores lists of garbage for the [janitor], and collects the requests for the janitor to run early.
type trash struct {
	*env
	space *space

	passWanted bool // passWanted reports that the janitor should not wait for its interval.
}

// wakeJanitor asks for a pass over the trash at once.
func (tr *trash) wakeJanitor() {
	tr.passWanted = true
	tr.wake()
}

// beginPass records that the janitor has begun a pass, which serves all earlier requests.
func (tr *trash) beginPass() { tr.passWanted = false }

// write stores the garbage of a session's slots up to the given one.
func (tr *trash) write(t *task, s fsformat.SessionID, slot uint64, generation fsformat.Generation, delayed, due fsformat.Garbage) {
	write := func(g fsformat.Garbage, at int64) {
		if g.Len() > 0 {
			id := fsformat.TrashID{Due: at, Session: s, Slot: slot}
			content := fsformat.Trash{Garbage: g, Generation: generation}
			t.do(Request{Kind: Put, Key: id.Key(), Data: content.Encode(), Priority: Essential})
			tr.passWanted = tr.passWanted || at == 0 || tr.space.isShort()
		}
	}
	write(delayed, max((tr.wall+int64(tr.cfg.Super.Grace))/int64(time.Millisecond), 1))
	write(due, 0)
}
