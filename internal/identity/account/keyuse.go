package account

import (
	"context"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/ttlcache"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/table"
)

const (
	// UseInterval is how often a server records the use of one named key.
	UseInterval = 5 * time.Minute
	// maxPendingUses limits the number of owners with key uses that have not been recorded yet.
	maxPendingUses = 1024
	saveUseTimeout = 30 * time.Second
)

// uses maps the IDs of an owner's keys to the times of their last use.
type uses map[string]time.Time

// NoteUse records in the background that a client's named key was used. Call it only after the client has proved
// that it knows the secret. NoteUse does not block, and does nothing for other clients.
func (b *Directory) NoteUse(c *Client, now time.Time) {
	if c.Identity.KeyID != "" {
		b.uses.note(&c.Identity, now)
	}
}

// useRecorder stores the times at which keys were last used, one owner at a time. A use that cannot be stored is
// dropped.
type useRecorder struct {
	save  func(ctx context.Context, owner string, u uses) error
	noted *ttlcache.Map[struct{}] // noted holds the IDs of the keys for which a use was queued recently.

	mu      sync.Mutex
	pending map[string]uses // pending is indexed by the owner; guarded by mu
	running bool            // running reports whether the goroutine exists; guarded by mu
}

func newUseRecorder(save func(context.Context, string, uses) error) *useRecorder {
	return &useRecorder{save: save, noted: ttlcache.New[struct{}](16*maxCached, UseInterval), pending: map[string]uses{}}
}

func (r *useRecorder) note(id *Identity, now time.Time) {
	if _, recent := r.noted.Get(id.KeyID, now); !recent && r.enqueue(id.Owner(), id.KeyID, now) {
		r.noted.Set(id.KeyID, struct{}{}, now)
	}
}

// enqueue reports whether the queue had room for the use.
func (r *useRecorder) enqueue(owner, keyID string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending[owner] == nil && len(r.pending) < maxPendingUses {
		r.pending[owner] = uses{}
	}
	if r.pending[owner] == nil || len(r.pending[owner]) >= MaxKeys {
		return false
	}
	r.pending[owner][keyID] = now.UTC().Truncate(time.Second)
	if !r.running {
		r.running = true
		go r.drain()
	}
	return true
}

func (r *useRecorder) drain() {
	for owner, u := r.next(); u != nil; owner, u = r.next() {
		ctx, cancel := context.WithTimeout(context.Background(), saveUseTimeout)
		_ = r.save(ctx, owner, u) // The key's next use after UseInterval is recorded instead.
		cancel()
	}
}

// next takes one owner's uses from the queue. If it returns nil, the goroutine must end.
func (r *useRecorder) next() (string, uses) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for owner, u := range r.pending {
		delete(r.pending, owner)
		return owner, u
	}
	r.running = false
	return "", nil
}

// useTable returns the table of each owner's uses. A damaged record counts as having no uses.
func (u Users) useTable() table.Table[uses] {
	t := table.New[uses](u.Session, reserved.Bucket, reserved.KeyUse)
	t.IgnoreDamage = true
	return t
}

// saveUses merges uses into the owner's record, and drops the uses of removed keys.
func (u Users) saveUses(ctx context.Context, owner string, more uses) error {
	return u.useTable().Update(ctx, owner, func(stored *uses, _ foci.Version) (table.Action, error) {
		ring, err := u.readKeyring(ctx, owner)
		if err != nil {
			return table.Keep, err
		}
		merged, action := uses{}, table.Keep
		for _, k := range ring.Keys {
			last := (*stored)[k.ID]
			if more[k.ID].After(last) {
				last, action = more[k.ID], table.Put
			}
			if !last.IsZero() {
				merged[k.ID] = last
			}
		}
		*stored = merged
		return action, nil
	})
}

// dropUses deletes the uses of an owner who has no keys left.
func (u Users) dropUses(ctx context.Context, owner string) {
	_ = u.useTable().Delete(ctx, owner) // A leftover only takes space.
}
