package bucketcmd

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/server/settings"
)

const bucketSetHelp = `Change a bucket's settings. Omitted settings stay as they are. The command needs an administrator
credential.

Compression, encryption and a default retention apply only to later writes. Versioning can be suspended,
but not turned off. Object lock is permanent, and nobody can delete a version under compliance retention
before the retention ends.

--replicas, --erasure and --erasure-min-size convert the existing objects while reads and writes
continue. With manual placement, --groups moves the bucket. Lowering --versions or --age deletes
history, but does not affect S3 versions. Change the redundancy, the history and the other settings in
separate commands.

  # Keep every version from now on
  foci bucket set photos --versioning enabled
  # Protect every new version for 30 days
  foci bucket set backups --object-lock --default-retention compliance:30d
  # Limit a bucket to 100 GiB and a million objects
  foci bucket set photos --quota-bytes 100GiB --quota-objects 1000000
  # Compress new objects
  foci bucket set logs --compress
  # Encrypt new objects under the master key "payroll"
  foci bucket set photos --encrypt=payroll
  # Keep five replicas
  foci bucket set papers --replicas 5 --wait
  # Convert a bucket to four data shards and two parity shards
  foci bucket set photos --erasure 4+2 --wait
  # With manual placement, move a bucket to other groups
  foci bucket set archive --groups 4,5,6 --wait
  # Keep replaced content for 30 days
  foci bucket set papers --age 720h`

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
