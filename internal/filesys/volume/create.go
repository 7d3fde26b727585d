package volume

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// The defaults of [CreateOptions].
const (
	DefaultTTL   = 10 * time.Second
	DefaultGrace = 10 * time.Minute
	DefaultMode  = 0o755
)

// MinTTL is the shortest lease TTL. A mount could not renew a shorter lease in time.
const MinTTL = 100 * time.Millisecond

// MaxTTL is the longest lease TTL that foci fs create and the nodes accept. A dead mount blocks the other mounts for
// one TTL.
const MaxTTL = time.Hour

// CreateOptions configure a new file system. The zero value of each field selects its default.
type CreateOptions struct {
	// Groups store the file system. The default is the cluster's default groups.
	Groups []foci.Group
	// Replicas, Erasure and AcceptLowerRedundancy are as in [client.BucketOptions].
	Replicas              int
	Erasure               string
	AcceptLowerRedundancy bool
	// Compression says whether file content is compressed. The default is [client.Client.DefaultCompression].
	Compression client.Compression
	// Quota limits the bucket. The default is no limit.
	Quota *client.Quota
	// Encryption is the default encryption of the bucket. The default is none.
	Encryption client.Encryption
	// TTL is how long a mount may be silent before other mounts take over its leases.
	TTL time.Duration
	// Grace is how long the blocks of deleted data stay readable for other mounts.
	Grace time.Duration
	// Mode has the permission bits of the root directory, and UID and GID are its owner.
	Mode, UID, GID uint32
}

// Create makes a bucket and formats it as an empty file system. It requires administrator rights. An
// interrupted call can be repeated. If the file system is complete, Create fails with [ErrExists].
func Create(ctx context.Context, c *client.Client, bucket string, o CreateOptions) error {
	super := fsformat.Superblock{
		Created: time.Now().UnixNano(), TTL: cmp.Or(o.TTL, DefaultTTL), Grace: cmp.Or(o.Grace, DefaultGrace),
		Geometry: fsformat.DefaultGeometry, Format2: true,
	}
	_, _ = rand.Read(super.ID[:]) // never fails
	if err := cmp.Or(foci.ValidateBucket(bucket), o.validate()); err != nil {
		return err
	}
	if err := c.CheckEncryption(ctx, o.Encryption); err != nil {
		return err
	}
	if err := ensureBucket(ctx, c, bucket, &o); err != nil {
		return err
	}
	objects := mount.Format(super, cmp.Or(o.Mode, DefaultMode), o.UID, o.GID)
	for {
		// After a conflict with a concurrent Create, one of the calls must still finish the work.
		if err := format(ctx, c, bucket, objects, &o); foci.KindOf(err) != foci.PreconditionFailed {
			return err
		}
	}
}

// format applies the settings of the bucket, and then stores the objects of a new file system.
func format(ctx context.Context, c *client.Client, bucket string, objects []mount.Object, o *CreateOptions) error {
	s := session(c)
	versions, err := leftovers(ctx, s, bucket, objects)
	if err != nil {
		return err
	}
	settings := client.BucketSettings{Quota: o.Quota, Encryption: o.Encryption.OrDefault(), Why: "the settings of a new file system"}
	if o.Compression != cmp.Or(c.Bucket(bucket).Compression, client.CompressionOff) { // An interrupted call created the bucket with different options.
		settings.Compression = o.Compression
	}
	if settings.Quota != nil || settings.Encryption != nil || settings.Compression != "" {
		if err := c.SetBucket(ctx, bucket, settings); err != nil {
			return err
		}
	}
	if err := Mark(ctx, c, bucket, settings.Why); err != nil {
		return err
	}
	for _, object := range objects {
		// The conditions keep a concurrent Create from overwriting a file system that is already in use.
		known := versions[object.Key]
		options := client.PutOptions{IfAbsent: known.IsZero(), IfVersion: known}
		if object.Key == fsformat.SuperKey {
			options.Meta = NewOrigin()
		}
		_, err := s.Put(ctx, foci.Name{Bucket: bucket, Key: object.Key}, bytes.NewReader(object.Data), int64(len(object.Data)), options)
		if err != nil {
			return err
		}
	}
	return nil
}

// validate checks the options before anything is changed.
func (o *CreateOptions) validate() error {
	switch {
	case o.Mode&^fsformat.ModePerm != 0:
		return foci.Errorf(foci.Invalid, "mode %#o of the root directory: want permission bits up to 07777", o.Mode)
	case o.Quota != nil && (o.Quota.Bytes < 0 || o.Quota.Objects < 0):
		return foci.Errorf(foci.Invalid, "quota of %d bytes and %d objects: a limit cannot be negative", o.Quota.Bytes, o.Quota.Objects)
	case o.TTL != 0 && o.TTL < MinTTL:
		return foci.Errorf(foci.Invalid, "lease TTL %v: want at least %v, or 0 for the default of %v", o.TTL, MinTTL, DefaultTTL)
	case o.Grace < 0:
		return foci.Errorf(foci.Invalid, "trash grace period %v: want more than 0, or 0 for the default of %v", o.Grace, DefaultGrace)
	}
	return nil
}

// ensureBucket creates a file system bucket, or waits for the bucket if an earlier call has begun to create it.
func ensureBucket(ctx context.Context, c *client.Client, bucket string, o *CreateOptions) error {
	if !isFileSystem(c, bucket) {
		if err := refuseOrdinaryBucket(ctx, c, bucket); err != nil {
			return err
		}
		err := c.CreateBucket(ctx, bucket, client.BucketOptions{
			Groups: o.Groups, Replicas: o.Replicas, Erasure: o.Erasure, AcceptLowerRedundancy: o.AcceptLowerRedundancy, FileSystem: true, Why: "a new file system",
			Compression: o.Compression, Encryption: o.Encryption.OrDefault(), Quota: o.Quota,
		})
		if foci.KindOf(err) != foci.Invalid {
			return err
		}
		if awaitOtherCreator(ctx, c, bucket); !isFileSystem(c, bucket) {
			return err
		}
	}
	b, code := c.Bucket(bucket), client.ErasureOff
	if b.Erasure != nil && b.Erasure.State != "expanding" {
		code = b.Erasure.Code
	}
	if o.Erasure != "" && o.Erasure != code {
		return bucketError(foci.Invalid, bucket, ErrExists, "its erasure code is "+code+"; use another name, or remove it with foci fs rm")
	}
	if o.Replicas > 0 && (code != client.ErasureOff || len(b.Groups) != o.Replicas) {
		return bucketError(foci.Invalid, bucket, ErrExists, "it has another number of replicas; use another name, or remove it with foci fs rm")
	}
	if len(o.Groups) > 0 && !slices.Equal(slices.Sorted(slices.Values(o.Groups)), slices.Sorted(slices.Values(b.Groups))) {
		return bucketError(foci.Invalid, bucket, ErrExists, "it is stored on other groups; use another name, or remove it with foci fs rm")
	}
	return c.AwaitBucket(ctx, bucket)
}

// refuseOrdinaryBucket fails if a marker object shows that an ordinary bucket has the name. The keepers cannot detect
// that conflict, because such a bucket has no entry in the layout.
func refuseOrdinaryBucket(ctx context.Context, c *client.Client, bucket string) error {
	switch marker, err := session(c).Stat(ctx, reserved.Name(reserved.Marker, bucket)); {
	case err == nil && marker.Size == 0 && !c.HasBucket(bucket): // The read has refreshed an outdated layout.
		return &foci.Error{Kind: foci.Invalid, Where: "bucket " + bucket, Msg: "the bucket already exists", Fix: "use another name, or first remove the bucket with foci bucket rm"}
	case err == nil, foci.KindOf(err) == foci.NotFound, foci.KindOf(err) == foci.Denied: // The creation reports the missing right.
		return nil
	default:
		return err
	}
}

// awaitOtherCreator waits briefly for the bucket to appear in the client's layout. The keepers may have refused to
// create the bucket because another client has just created it, and the new layout may not have reached this client
// yet.
func awaitOtherCreator(ctx context.Context, c *client.Client, bucket string) {
	const wait, pause = time.Second, 20 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for s := session(c); ctx.Err() == nil; time.Sleep(pause) {
		// A read brings the layout up to date.
		if _, _ = s.Stat(ctx, foci.Name{Bucket: bucket, Key: fsformat.SuperKey}); c.HasBucket(bucket) {
			return
		}
	}
}

func isFileSystem(c *client.Client, bucket string) bool {
	return c.HasBucket(bucket) && c.Bucket(bucket).FileSystem
}

// leftovers returns the versions of the objects that an interrupted Create has stored. It fails if
// the bucket has a superblock or any other object.
func leftovers(ctx context.Context, s *client.Session, bucket string, objects []mount.Object) (map[string]foci.Version, error) {
	page, err := s.ListPage(ctx, bucket, client.ListOptions{Limit: len(objects)})
	if err != nil {
		return nil, err
	}
	// Check the superblock after the listing. If the superblock is still absent, no mount can have written the listed
	// versions.
	_, err = s.Stat(ctx, foci.Name{Bucket: bucket, Key: fsformat.SuperKey})
	if err == nil {
		return nil, bucketError(foci.Invalid, bucket, ErrExists, "use another name, or remove it with foci fs rm")
	}
	if foci.KindOf(err) != foci.NotFound {
		return nil, err
	}
	versions := map[string]foci.Version{}
	for _, item := range page.Items {
		if !slices.ContainsFunc(objects, func(o mount.Object) bool { return o.Key == item.Key }) {
			return nil, &foci.Error{
				Kind: foci.Invalid, Where: "bucket " + bucket, Msg: "has objects of a file system, but no superblock",
				Fix: "finish the interrupted restore, or remove the objects with foci fs rm",
			}
		}
		versions[item.Key] = item.Version
	}
	return versions, nil
}

// Superblock reads the superblock of a file system. It fails with [ErrNotFileSystem] for an ordinary
// or missing bucket, and with [ErrNotFormatted] for a file system's bucket that has no superblock.
func Superblock(ctx context.Context, c *client.Client, bucket string) (fsformat.Superblock, error) {
	super, _, err := readSuperblock(ctx, c, bucket)
	return super, err
}

// readSuperblock is like [Superblock], and also describes the superblock's object.
func readSuperblock(ctx context.Context, c *client.Client, bucket string) (super fsformat.Superblock, info client.Info, err error) {
	// The read comes first, because it updates the client's layout if the bucket is new.
	data, info, err := getWithInfo(ctx, session(c), foci.Name{Bucket: bucket, Key: fsformat.SuperKey}, upTo(MaxRecord))
	kind := foci.KindOf(err)
	switch {
	case err != nil && kind != foci.NotFound && kind != foci.Corrupt:
		return super, info, err
	case !isFileSystem(c, bucket):
		return super, info, bucketError(foci.NotFound, bucket, ErrNotFileSystem, "list the file systems with foci fs ls, or create one with foci fs create")
	case kind == foci.NotFound:
		return super, info, bucketError(foci.NotFound, bucket, ErrNotFormatted, "repeat foci fs create or foci fs rm")
	case err != nil:
		return super, info, err
	}
	super, err = fsformat.DecodeSuperblock(data)
	if err != nil {
		return super, info, &foci.Error{Kind: foci.KindOf(err), Where: "bucket " + bucket, Msg: "the superblock of the file system cannot be read", Err: err}
	}
	return super, info, nil
}

func bucketError(kind foci.Kind, bucket string, cause error, fix string) error {
	return &foci.Error{Kind: kind, Where: "bucket " + bucket, Msg: cause.Error(), Fix: fix, Err: foci.Cause(cause)}
}
