package volume

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// vouch returns OK if an object that was read before the call belongs to the volume's file system; see
// [mount.Call.Vouch]. Otherwise it returns the status with which the read must fail.
func (v *Volume) vouch(ctx context.Context, version foci.Version) mount.Status {
	switch v.Do(ctx, func(c *mount.Call) error { return c.Vouch(version) }) {
	case nil:
		return mount.OK
	case mount.ESTALE:
		return mount.NotFound
	case mount.EACCES:
		return mount.Denied
	}
	return mount.Unavailable
}

// vouchForView checks the first superblock that a view reads. That superblock must belong to the same file system as
// the volume that owns the view. The view compares all later superblocks with the first.
func (v *Volume) vouchForView(r *mount.Request, response mount.Response) mount.Response {
	if v == v.store.owner || r.Key != fsformat.SuperKey || response.Status != mount.OK || v.vouched.Load() {
		return response
	}
	if status := v.store.owner.vouch(v.ctx, foci.Version{}); status != mount.OK {
		return mount.Response{Status: status}
	}
	v.vouched.Store(true)
	return response
}
