package bucketcmd

import (
	"errors"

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
	change    bucketadmin.LockChange // change holds the parsed flags.
}

func (l *bucketLockFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&l.enable, "object-lock", false, "enable object lock and versioning; this cannot be undone")
	c.Flags().StringVar(&l.retention, "default-retention", "", "`RETENTION` of new versions, such as compliance:30d or governance:1y, or none; needs object lock")
}

// parse validates the flags and sets l.change.
func (l *bucketLockFlags) parse(c *cobra.Command) (err error) {
	if c.Flags().Changed("object-lock") && !l.enable {
		return command.Usagef("--object-lock=false: object lock cannot be turned off; --default-retention none stops locking new versions")
	}
	l.change.Enable = l.enable
	if c.Flags().Changed("default-retention") {
		if l.change.Retention, err = bucketadmin.ParseRetention(l.retention); err != nil {
			return command.Usagef("--default-retention %w", err)
		}
	}
	return nil
}

// addTo adds the parsed flags to a change of bucket b.
func (l *bucketLockFlags) addTo(s *client.BucketSettings, b client.Bucket) error {
	err := l.change.AddTo(s, b.ObjectLock)
	switch {
	case errors.Is(err, bucketadmin.ErrLockNeedsVersioning):
		return command.Usagef("object lock needs versioning, so it cannot be combined with --versioning suspended")
	case errors.Is(err, bucketadmin.ErrNoLock):
		return command.Usagef("--default-retention: bucket %s has no object lock; add --object-lock, which cannot be undone", b.Name)
	}
	return err
}

// parseForCreate returns the lock of a bucket that does not exist yet, or nil.
func (l *bucketLockFlags) parseForCreate(c *cobra.Command, wait bool) (*client.BucketLock, error) {
	if err := l.parse(c); err != nil {
		return nil, err
	}
	var s client.BucketSettings
	switch err := l.change.AddTo(&s, nil); {
	case err != nil:
		return nil, command.Usagef("--default-retention needs --object-lock, which cannot be undone")
	case s.ObjectLock != nil && !wait:
		return nil, command.Usagef("--object-lock cannot be combined with --wait=false; run foci bucket set --object-lock when the bucket is ready")
	}
	return s.ObjectLock, nil
}

// lockSuffix returns the text that ends a one-line description of a bucket with object lock.
func lockSuffix(b *client.Bucket) string {
	if b.ObjectLock == nil {
		return ""
	}
	return ", object lock " + bucketadmin.LockText(b.ObjectLock)
}
