package client

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
)

// UpdateOptions are the options of an update; the zero value has none.
type UpdateOptions struct {
	// Fence updates only if the object has seen no greater token of this lock: see [Fence]. With [Strict]
	// an object that is updated again and again takes one round trip each time instead of two.
	Fence Fence
}

// Update replaces the content of an object by what change makes of it. Reading, changing and writing
// are one step, also when other clients change the object meanwhile (promise Cs).
//
// change gets the content, whose bytes it may modify, and returns the new one; both have at most 4 MiB, or
// Update fails with TooLarge. If there is no such object, old is nil and the Version of info is zero. The metadata
// stays, but for checksums of the old content that S3 has there, unless change sets info.Meta. If change
// fails nothing is written, and Update returns the error as it is.
//
// When another session was first, change is called again on what that has left, until ctx ends: it must have
// no effect that matters when its result is not written. The timeout of the session limits the wait
// for the turn, each read and each write, but not change.
//
// Callers of one session take turns, in the order of their calls, and other changes of the same key by the
// session wait, too. So change may read any object, but must not change this one through the session: it would
// wait for itself, until its time is over.
//
// Update fails with OutcomeUnknown when the new content may have been written, or may still be; it never
// tries again then. Too few replicas have answered, or other sessions have made many changes in a row. It
// needs the rights to read and to write.
func (s *Session) Update(ctx context.Context, n foci.Name, o UpdateOptions, change func(old []byte, info *Info) ([]byte, error)) (Result, error) {
	u := update{s: s, name: n, fence: o.Fence.judged(), asked: s.client.peer.Now()}
	if err := n.Validate(); err != nil {
		return Result{}, err
	}
	err := checkFence(&u.fence)
	if err == nil {
		err = s.awaitKey(ctx, n)
	}
	if err != nil {
		return Result{}, about("update", n, err)
	}
	defer s.turns.release(n)
	return u.run(ctx, change)
}

// update is one call of [Session.Update], which has the turn of its key.
type update struct {
	s     *Session
	name  foci.Name
	fence record.Fence
	asked time.Duration // when the caller began
}

func (u *update) run(ctx context.Context, change func([]byte, *Info) ([]byte, error)) (Result, error) {
	last := &u.s.client.snapshots
	var err error
	for old := last.take(u.name, u.s.client.peer.Now()); ; old = nil {
		if old == nil {
			if old, err = u.read(ctx); err != nil {
				return Result{}, about("update", u.name, err)
			}
		}
		next := snapshot{info: old.info}
		next.info.Meta = inherited(old.info.Meta)
		next.content, err = change(old.content, &next.info)
		if err != nil && old.at < u.asked {
			continue // another client may have changed the object before this caller began
		}
		if err != nil {
			return Result{}, err
		}
		r, err := u.write(ctx, &next, old.is)
		if err == nil {
			last.keep(&next)
		}
		if found := (foci.Found{}); !errors.As(err, &found) {
			return r, about("update", u.name, err)
		}
	}
}

// read reads the object. An append that comes meanwhile may tear its content, which is then read again.
func (u *update) read(ctx context.Context) (*snapshot, error) {
	const tries = 16
	for try := 1; ; try++ {
		now, err := u.s.snapshot(ctx, u.name)
		if foci.KindOf(err) != foci.Gone || try == tries {
			return now, err
		}
	}
}

// write stores next if the object is still as is says, and completes it.
func (u *update) write(ctx context.Context, next *snapshot, is paxos.Condition) (Result, error) {
	size := len(next.content)
	if size > foci.MaxPayload {
		return Result{}, tooLong(int64(size))
	}
	next.content, next.info.Meta = append([]byte{}, next.content...), bytes.Clone(next.info.Meta) // change may keep its own
	next.at = u.s.client.peer.Now()
	is.Fence = u.fence
	own := *u.s
	own.turns = newTurns() // the turn of the key is this update's already
	rec := record.Record{Entry: record.Entry{Op: record.OpPut, Size: uint64(size)}, Name: u.name, Payload: next.content}
	long := u.s.extends(int64(size))
	if long {
		u.s.turns.transferBegan(u.name)
	}
	r, err := own.commit(ctx, rec, is, Meta(next.info.Meta))
	if long {
		u.s.turns.transferEnded(u.name, u.s.client.peer.Now(), err == nil)
	}
	next.info = Info{Name: u.name, Version: r.Version, Base: r.Version, Size: int64(size), Meta: next.info.Meta}
	next.is = paxos.Condition{Version: r.Version}
	return r, err
}

func tooLong(size int64) error {
	return foci.Errorf(foci.TooLarge, "%d bytes of content, an update takes at most %d", size, foci.MaxPayload)
}
