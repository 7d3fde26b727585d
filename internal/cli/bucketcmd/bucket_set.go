package bucketcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/cli/change"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/declare"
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
	f := c.Flags()
	f.String("versioning", "", "versioning state: enabled or suspended")
	f.Var(new(display.Size), "quota-bytes", "maximum total size, such as 100GiB; 0 removes the limit")
	f.Int64("quota-objects", 0, "maximum number of objects and versions; 0 removes the limit")
	f.Bool("accept-low-redundancy", false, "keep foci doctor from reporting that the bucket depends on one node")
	f.String("publishers", "", "who may make the bucket's data public: admins, or also writers")
	AddCompressFlag(c, new(client.Compression))
	var encryption bucketEncryptionFlags
	encryption.add(c)
	new(bucketLockFlags).add(c)
	change.Bind(c, "versioning=versioning", "quota-bytes=quota.bytes", "quota-objects=quota.objects", "accept-low-redundancy=accept_low_redundancy",
		"publishers=publishers", "compress=compress", "encrypt=encryption", "object-lock=object_lock", "default-retention=default_retention")
	c.RunE = func(c *cobra.Command, args []string) error {
		name, errName := ParseName(args[0])
		key, err := encryption.setting()
		if err := cmp.Or(errName, err); err != nil {
			return err
		}
		q := change.Request{In: declare.Buckets, Action: declare.Change, Name: name}
		if key != nil {
			q.Settings = declare.Settings{"encryption": key.Key}
		}
		q.Then = func(ctx context.Context, cl *client.Client) error {
			return showSettings(ctx, a, cl, name, f.Changed("compress"), key != nil)
		}
		err = q.Run(c, a, &r)
		if errors.Is(err, bucketadmin.ErrNoLock) {
			return fmt.Errorf("%w; add --object-lock", err)
		}
		return err
	}
	move.extendBucketSet(c, a, &r)
	addHistoryFlags(c, a, &r, &move)
	r.Add(a, c)
	return c
}

// showSettings prints a changed bucket. It mentions the compression and the encryption only if they were set.
func showSettings(ctx context.Context, a *command.App, cl *client.Client, name string, compression, encryption bool) error {
	b, err := cl.Session(client.SessionOptions{}).StatBucket(ctx, name)
	if err != nil {
		return err
	}
	suffix := lockSuffix(&b)
	if compression {
		suffix += ", compression " + CompressionText(b.Compression)
	}
	if compression || encryption {
		defer ExplainCompression(a, &b)
	}
	if b.LowRedundancyAccepted {
		suffix += ", low redundancy accepted"
	}
	return a.Print(b, func() error {
		if encryption {
			return a.Line("bucket %s: versioning %s, quota %s, encryption %v%s", name, versioningText(&b), QuotaText(b.Quota), b.Encryption, suffix)
		}
		return a.Line("bucket %s: versioning %s, quota %s%s", name, versioningText(&b), QuotaText(b.Quota), suffix)
	})
}
