package volume

import (
	"context"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
)

// Inodes returns the number of files and directories, or 0 if it is unknown; see [mount.Call.Inodes].
func (v *Volume) Inodes(ctx context.Context, patience time.Duration) (count int64, err error) {
	err = v.Do(ctx, func(c *mount.Call) (err error) {
		count, err = c.Inodes(patience)
		return err
	})
	return count, err
}
