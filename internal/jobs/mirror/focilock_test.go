package mirror

import (
	"errors"
	"time"

	"github.com/foci-store/foci/client"
)

// staleLock checks that a former runner, which has read both locks and has then paused, cannot undo an extension.
func (r *fociRig) staleLock() {
	ctx, now := r.Context(), time.Now().Truncate(time.Second)
	id := r.putWith(r.from, "a", client.PutOptions{Lock: client.ObjectLock{Mode: client.Governance, RetainUntil: now.Add(2 * time.Hour)}})
	r.sync()
	r.must(r.from.SetRetention(ctx, r.name(), id, client.Governance, now.Add(time.Hour)))
	former := r.target().(*fociTarget).key(r.name().Key)
	copied := &r.versions(r.to)[0]
	want, has, err := former.locks(ctx, copied.Cursor)
	r.must(err)

	extended := now.Add(3 * time.Hour)
	r.must(r.from.SetRetention(ctx, r.name(), id, client.Governance, extended))
	r.sync()
	if err := former.changeLock(ctx, copied, has, want); !errors.Is(err, errMoved) {
		r.Errorf("the former runner got %v", err)
	}
	got, err := r.to.ObjectLock(ctx, r.name(), id)
	r.must(err)
	if !got.RetainUntil.Equal(extended) {
		r.Errorf("the copy is retained until %v, want %v", got.RetainUntil, extended)
	}
}
