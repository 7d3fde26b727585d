package cli

import (
	"context"
	"fmt"
	"regexp"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peerclient"
)

// bypassFlag is the name of the flag that overrides a governance retention.
const bypassFlag = "bypass-governance"

// bucketLockFlags are the flags of foci bucket create and set that configure object lock.
type bucketLockFlags struct {
	enable    bool
	retention string
	lock      *client.BucketLock // lock is the parsed setting, or nil if no flag was given.
}

func (l *bucketLockFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&l.enable, "object-lock", false, "enable object lock and versioning; this cannot be undone")
	c.Flags().StringVar(&l.retention, "default-retention", "", "`RETENTION` of new versions, such as compliance:30d or governance:1y, or none; needs object lock")
}

var defaultRetention = regexp.MustCompile(`^(governance|compliance):([1-9]\d{0,5})([dy])$`)

// parse validates the flags and sets l.lock.
func (l *bucketLockFlags) parse(c *cobra.Command) error {
	retains := c.Flags().Changed("default-retention")
	switch {
	case c.Flags().Changed("object-lock") && !l.enable:
		return usagef("--object-lock=false: object lock cannot be turned off; --default-retention none stops locking new versions")
	case !retains && !l.enable:
		return nil
	case !retains || l.retention == noRetention:
		l.lock = new(client.BucketLock)
		return nil
	}
	m := defaultRetention.FindStringSubmatch(l.retention)
	if m == nil {
		return usagef("--default-retention %.40q: want a mode with a number of days or years, such as compliance:30d or governance:1y, or none", l.retention)
	}
	lock := &client.BucketLock{Mode: client.RetentionMode(m[1])}
	n, _ := strconv.Atoi(m[2]) // The pattern matches only short numbers.
	if m[3] == "d" {
		lock.Days = n
	} else {
		lock.Years = n
	}
	if lock.Days > 36500 || lock.Years > 100 {
		return usagef("--default-retention %s: want at most 36500d or 100y", l.retention)
	}
	l.lock = lock
	return nil
}

// addTo adds the parsed lock to a change of bucket b. Object lock is irreversible, so only
// --object-lock enables it. That flag alone keeps an existing default retention.
func (l *bucketLockFlags) addTo(s *client.BucketSettings, b client.Bucket) error {
	switch {
	case l.lock == nil:
		return nil
	case s.Versioning == client.VersioningSuspended:
		return usagef("object lock needs versioning, so it cannot be combined with --versioning suspended")
	case b.ObjectLock == nil && !l.enable:
		return usagef("--default-retention: bucket %s has no object lock; add --object-lock, which cannot be undone", b.Name)
	case b.ObjectLock == nil || l.retention != "":
		s.ObjectLock = l.lock
	}
	s.Versioning = client.VersioningEnabled
	return nil
}

// parseForCreate is like parse, for a bucket that does not exist yet.
func (l *bucketLockFlags) parseForCreate(c *cobra.Command, wait bool) error {
	switch err := l.parse(c); {
	case err != nil || l.lock == nil:
		return err
	case !l.enable:
		return usagef("--default-retention needs --object-lock, which cannot be undone")
	case !wait:
		return usagef("--object-lock cannot be combined with --wait=false; run foci bucket set --object-lock when the bucket is ready")
	}
	return nil
}

// checkNodes fails if the flags ask for object lock and a node is too old for it. Without this check, a refused
// command would leave a bucket without object lock behind.
func (l *bucketLockFlags) checkNodes(ctx context.Context, cl *client.Client) error {
	if l.lock == nil {
		return nil
	}
	p := peerclient.Peer(cl)
	return p.CheckProtection(ctx, p.Layout())
}

// lockCreated enables object lock for a bucket that was just created, if the flags ask for it.
func (l *bucketLockFlags) lockCreated(ctx context.Context, cl *client.Client, name string, o *client.BucketOptions) error {
	if l.lock == nil || o.DryRun {
		return nil
	}
	if err := cl.SetBucket(ctx, name, client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: l.lock, Why: o.Why}); err != nil {
		return fmt.Errorf("bucket %s was created, but may lack object lock, so run foci bucket set with the same lock flags: %w", name, err)
	}
	return nil
}

// explainLockedBucket adds a hint to the error of a refused removal if the bucket has object lock.
func explainLockedBucket(cl *client.Client, name string, err error) error {
	if err == nil || foci.KindOf(err) != foci.Invalid || cl.Bucket(name).ObjectLock == nil {
		return err
	}
	return fmt.Errorf("%w; the bucket has object lock, so its versions can be deleted only when their retention and legal hold have ended", err)
}

// lockSuffix returns the text that ends a one-line description of a bucket with object lock.
func lockSuffix(b *client.Bucket) string {
	if b.ObjectLock == nil {
		return ""
	}
	return ", object lock " + lockText(b.ObjectLock)
}

// lockText describes a bucket's object lock. A default retention has the form of --default-retention.
func lockText(l *client.BucketLock) string {
	switch {
	case l == nil:
		return "off"
	case l.Mode == "":
		return "enabled"
	case l.Years > 0:
		return fmt.Sprintf("%s:%dy", l.Mode, l.Years)
	}
	return fmt.Sprintf("%s:%dd", l.Mode, l.Days)
}
