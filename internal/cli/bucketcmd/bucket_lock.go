package bucketcmd

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/cli/command"
)

// BypassFlag is the name of the flag that overrides a governance retention.
const BypassFlag = "bypass-governance"

// bucketLockFlags are the flags of foci bucket create and set that configure object lock.
type bucketLockFlags struct {
	enable    bool
	retention string
}

func (l *bucketLockFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&l.enable, "object-lock", false, "enable object lock and versioning; this cannot be undone")
	c.Flags().StringVar(&l.retention, "default-retention", "", "`RETENTION` of new versions, such as compliance:30d or governance:1y, or none; needs object lock")
}

// parseForCreate returns the lock of a bucket that does not exist yet, or nil.
func (l *bucketLockFlags) parseForCreate(c *cobra.Command, wait bool) (*client.BucketLock, error) {
	switch {
	case !l.enable && c.Flags().Changed("default-retention"):
		return nil, command.Usagef("--default-retention needs --object-lock, which cannot be undone")
	case !l.enable:
		return nil, nil
	case !wait:
		return nil, command.Usagef("--object-lock cannot be combined with --wait=false; run foci bucket set --object-lock when the bucket is ready")
	case !c.Flags().Changed("default-retention"):
		return new(client.BucketLock), nil
	}
	lock, err := bucketadmin.ParseRetention(l.retention)
	if err != nil {
		return nil, command.Usagef("--default-retention %w", err)
	}
	return lock, nil
}

// lockSuffix returns the text that ends a one-line description of a bucket with object lock.
func lockSuffix(b *client.Bucket) string {
	if b.ObjectLock == nil {
		return ""
	}
	return ", object lock " + bucketadmin.LockText(b.ObjectLock)
}
