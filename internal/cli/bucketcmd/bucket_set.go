package bucketcmd

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/s3/bucketadmin"
	"github.com/foci-store/foci/internal/server/settings"
)

const bucketSetHelp = `Change the versioning state, quota, compression, default encryption or object lock of an existing
bucket. Settings that you omit stay as they are. They apply to the CLI, the Go client and S3 alike.

With --versioning enabled, every put and remove keeps the version that it replaces. With
--versioning suspended, new writes replace each other and the existing versions stay. Versioning
cannot be turned off again.

A quota counts current objects, older versions and unfinished uploads. A limit of 0 removes that
limit. Deletes work even if a bucket is over its quota.

With --compress, later writes to a bucket or a file system are compressed. Turn compression off
with --compress=off. Stored objects stay unchanged and readable. Encrypted data is compressed only with
--compress=all, because compressed lengths reveal something about the content.

With --encrypt, the nodes encrypt every later write. Stored objects do not change. See foci help master-key.

With --object-lock, versions can be protected from deletion; see foci retention. Object lock enables
versioning, and neither can be turned off again. --default-retention protects every version that is
written afterwards. Nobody can delete a version under compliance retention before the retention ends.

With automatic placement, --replicas or --erasure converts the bucket while reads and writes continue,
and --erasure off returns to the default replicas. The bucket keeps a given number of replicas when the
default changes, until --replicas default. A change from one code to another needs little free space.
To reverse a running change, give the old code.

In a manual cluster, --groups moves the bucket to other groups. See foci help layout
groups. With --erasure, the bucket is converted to an erasure code, which needs one group for each shard.
With --erasure off, it returns to one replica on each group, or on those of its groups that --groups
lists. Another code may add groups or remove groups. To replace groups, use --erasure off first.
--erasure-min-size sets the size above which objects are stored as shards, from 16KiB to 256KiB, and
converts the existing objects. These four flags cannot be combined with other settings.

With --accept-low-redundancy, foci doctor shows only a note if the bucket depends on one node. The
setting ends when the bucket's groups change, or with --accept-low-redundancy=false.

--versions and --age change how much replaced content the bucket keeps, and cannot be combined with
other settings. Lower limits delete history and need confirmation. Higher limits, and a bucket's
first limits, need all of its nodes to be up. S3 versions and object locks are not affected.

This command needs an administrator credential.

  # Keep every version from now on
  foci bucket set photos --versioning enabled
  # Protect every new version for 30 days
  foci bucket set backups --object-lock --default-retention compliance:30d
  # Limit a bucket to 100 GiB and a million objects
  foci bucket set photos --quota-bytes 100GiB --quota-objects 1000000
  # Compress new objects
  foci bucket set logs --compress
  # Stop compressing new objects
  foci bucket set logs --compress=off
  # Encrypt new objects under the master key "payroll"
  foci bucket set photos --encrypt=payroll
  # Keep five replicas
  foci bucket set papers --replicas 5 --wait
  # Move a bucket to other groups
  foci bucket set archive --groups 4,5,6 --wait
  # Convert a bucket to four data shards and two parity shards
  foci bucket set photos --groups 1,2,3,4,5,6 --erasure 4+2 --wait
  # Store the small objects of a coded bucket as shards too
  foci bucket set photos --erasure-min-size 16KiB --wait
  # Return to three replicas
  foci bucket set photos --groups 1,2,3 --erasure off --wait
  # Keep replaced content for 30 days
  foci bucket set papers --age 720h
  # Remove the limit on the size
  foci bucket set photos --quota-bytes 0`

func bucketSet(a *command.App) *cobra.Command {
	const short = "Change a bucket's groups, erasure code, history, versioning, quota, compression, encryption or object lock"
	r := command.Remote{TimeoutPerOperation: true}
	c := &cobra.Command{Use: "set BUCKET", Short: short, Long: bucketSetHelp, Args: command.UsageArgs(cobra.ExactArgs(1))}
	var move GroupRequest
	var bytes settings.Size
	f := c.Flags()
	versioning := f.String("versioning", "", "versioning state: enabled or suspended")
	f.Var(&bytes, "quota-bytes", "maximum total size, such as 100GiB; 0 removes the limit")
	objects := f.Int64("quota-objects", 0, "maximum number of objects and versions; 0 removes the limit")
	accepted := f.Bool("accept-low-redundancy", false, "keep foci doctor from reporting that the bucket depends on one node")
	var s client.BucketSettings
	AddCompressFlag(c, &s.Compression)
	var encryption bucketEncryptionFlags
	encryption.add(c)
	var locking bucketLockFlags
	locking.add(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		name, err := ParseName(args[0])
		if err := cmp.Or(err, locking.parse(c)); err != nil {
			return err
		}
		s.Versioning, s.Why = client.Versioning(*versioning), command.Invocation()
		quota := client.Quota{Bytes: client.KeepLimit, Objects: client.KeepLimit}
		if f.Changed("quota-bytes") {
			quota.Bytes, s.Quota = int64(bytes), &quota
		}
		if f.Changed("quota-objects") {
			quota.Objects, s.Quota = *objects, &quota
		}
		if f.Changed("accept-low-redundancy") {
			s.LowRedundancyAccepted = accepted
		}
		switch s.Encryption, err = encryption.setting(); {
		case err != nil:
			return err
		case f.Changed("versioning") && s.Versioning != client.VersioningEnabled && s.Versioning != client.VersioningSuspended:
			return command.Usagef("--versioning %.40q: want enabled or suspended; versioning cannot be turned off", *versioning)
		case *objects < 0:
			return command.Usagef("--quota-objects %d: want a positive number, or 0 for no limit", *objects)
		case s == client.BucketSettings{Why: s.Why} && locking.change == bucketadmin.LockChange{}:
			return command.Usagef("nothing to change: give --groups, --erasure, --erasure-min-size, --versions, --age, --versioning, --quota-bytes, --quota-objects, --compress, --encrypt, --no-encrypt, --object-lock, --default-retention or --accept-low-redundancy")
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			ctx, cancel := context.WithTimeout(ctx, r.Timeout)
			defer cancel()
			if err := locking.addTo(&s, cl.Bucket(name)); err != nil {
				return err
			}
			return setBucket(ctx, a, cl, name, s)
		})
	}
	move.extendBucketSet(c, a, &r)
	addHistoryFlags(c, a, &r, &move)
	r.Add(a, c)
	return c
}

func setBucket(ctx context.Context, a *command.App, cl *client.Client, name string, s client.BucketSettings) error {
	if err := cl.SetBucket(ctx, name, s); err != nil {
		return err
	}
	b, err := cl.Session(client.SessionOptions{}).StatBucket(ctx, name)
	if err != nil {
		return err
	}
	suffix := lockSuffix(&b)
	if s.Compression != "" {
		suffix += ", compression " + CompressionText(b.Compression)
	}
	if s.Compression != "" || s.Encryption != nil {
		defer ExplainCompression(a, &b)
	}
	if b.LowRedundancyAccepted {
		suffix += ", low redundancy accepted"
	}
	return a.Print(b, func() error {
		if s.Encryption != nil {
			return a.Line("bucket %s: versioning %s, quota %s, encryption %v%s", name, versioningText(&b), QuotaText(b.Quota), b.Encryption, suffix)
		}
		return a.Line("bucket %s: versioning %s, quota %s%s", name, versioningText(&b), QuotaText(b.Quota), suffix)
	})
}
