package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
)

// UpdateOptions are the options of [Session.Update]. The zero value uses no fence.
type UpdateOptions struct {
	// Fence makes the update succeed only if the object has seen no greater token of the same lock.
	// See [Fence]. With [Strict], repeated updates of an object take one round trip each instead of
	// two.
	Fence Fence
}

// Update atomically replaces the content of an object with the result of the change callback. It reads the object,
// calls the callback, and writes the result with a compare-and-set, so it never overwrites a concurrent write that the
// callback has not seen. It requires the rights to read and to write.
//
// The callback receives the old content, which it may modify, and returns the new content. If the
// object does not exist, the old content is nil and info.Version is zero. Unless the callback sets
// info.Meta, the object keeps its metadata, except for the S3 fields that describe the old content,
// such as checksums and the version ID. If the callback returns an error, Update writes nothing and
// returns that error unchanged. An encrypted object stays encrypted, and an object with a customer's key
// cannot be updated.
//
// If another session writes first, Update calls the callback again with the newer content, until
// ctx ends. The callback must therefore be safe to call several times. The session's timeout
// applies separately to the wait for earlier writes to the key, to each read and to each write. It
// does not apply to the callback.
//
// Updates and other writes to the same key in one session run in call order. The callback may read
// any object, but it must not write this object through the same session: that write would wait for
// the update until it times out.
//
// Update fails with TooLarge if the old or new content exceeds 4 MiB. It fails with OutcomeUnknown,
// and does not retry, if the new content may have been written or may still be. This happens when
// too few replicas respond, or when other sessions make many changes in quick succession.
func (s *Session) Update(ctx context.Context, n foci.Name, o UpdateOptions, change func(old []byte, info *Info) ([]byte, error)) (Result, error) {
	u := update{s: s, name: n, fence: o.Fence.toInternal(), calledAt: s.client.peer.Now()}
	if err := n.Validate(); err != nil {
		return Result{}, err
	}
	err := checkFence(&u.fence)
	if err == nil && s.opts.Encryption.Customer {
		err = errCustomerUpdate
	}
	if err == nil {
		err = s.awaitKey(ctx, n)
	}
	if err != nil {
		return Result{}, annotate("update", n, err)
	}
	defer s.queues.release(n)
	return u.run(ctx, change)
}

// update is one call of [Session.Update]. Other writes of the session to the same key wait until it
// ends.
type update struct {
	s        *Session
	name     foci.Name
	fence    record.Fence
	calledAt time.Duration // calledAt is when the caller started the update.
}

func (u *update) run(ctx context.Context, change func([]byte, *Info) ([]byte, error)) (Result, error) {
	last := &u.s.client.snapshots
	watch := u.s.client.watch()
	var err error
	for old := last.take(u.name, u.s.client.peer.Now()); ; old = nil {
		// A cached snapshot may be stale unless it is newer than this call. With a coarse clock, the snapshot and the
		// call can have the same timestamp.
		mayBeStale := old != nil && old.validAt <= u.calledAt
		if old == nil {
			if old, err = u.read(ctx); err != nil {
				return Result{}, annotate("update", u.name, err)
			}
		}
		next := snapshot{info: old.info}
		next.info.Meta = inherited(old.info.Meta)
		seen, isWatched := watch.Expected(u.name)
		isChanged := isWatched && seen != old.info.Version
		if !isChanged {
			next.content, err = change(old.content, &next.info)
		}
		if (isChanged || err != nil) && mayBeStale {
			continue
		}
		if isChanged {
			err = watch.Conflict()
		}
		if err != nil {
			return Result{}, err
		}
		next.info.Encryption = cmp.Or(u.s.opts.Encryption, old.info.Encryption)
		r, err := u.write(ctx, &next, old.unchanged)
		if err == nil {
			last.keep(&next)
			watch.Wrote(u.name, r.Version)
		}
		if found := (foci.Found{}); !errors.As(err, &found) {
			return r, annotate("update", u.name, err)
		}
	}
}

// read reads the object. A concurrent append can make the content inconsistent, in which case read
// starts again.
func (u *update) read(ctx context.Context) (*snapshot, error) {
	const tries = 16
	for try := 1; ; try++ {
		now, err := u.s.snapshot(ctx, u.name)
		if foci.KindOf(err) != foci.Gone || try == tries {
			return now, err
		}
	}
}

// write stores the content of the given snapshot if the condition holds, and fills in the
// snapshot's remaining fields.
func (u *update) write(ctx context.Context, next *snapshot, condition paxos.Condition) (Result, error) {
	size := len(next.content)
	if size > foci.MaxPayload {
		return Result{}, updateTooLarge(int64(size))
	}
	next.content, next.info.Meta = append([]byte{}, next.content...), bytes.Clone(next.info.Meta) // The caller's callback may keep the slices that it returned.
	next.validAt = u.s.client.peer.Now()
	condition.Fence = u.fence
	rec := record.Record{Entry: record.Entry{Op: record.OpPut, Size: uint64(size)}, Name: u.name, Payload: next.content}
	long := u.s.extends(int64(size))
	if long {
		u.s.queues.transferBegan(u.name)
	}
	r, err := u.s.unqueued().encrypting(next.info.Encryption).commit(ctx, rec, condition, Meta(next.info.Meta))
	if long {
		u.s.queues.transferEnded(u.name, u.s.client.peer.Now(), err == nil)
	}
	next.info = Info{Name: u.name, Version: r.Version, Base: r.Version, Size: int64(size), Meta: next.info.Meta, VersionID: cmp.Or(r.VersionID, NullVersion), Written: r.Version, Encryption: r.Encryption}
	next.unchanged = paxos.Condition{Version: r.Version}
	return r, err
}

var errCustomerUpdate = &foci.Error{Kind: foci.Invalid, Msg: "an object that is encrypted with a customer's key cannot be updated", Fix: "write the whole object again through the S3 gateway"}

func updateTooLarge(size int64) error {
	return foci.Errorf(foci.TooLarge, "the content has %d bytes, the limit for an update is %d", size, foci.MaxPayload)
}
