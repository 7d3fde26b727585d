package bucketcmd

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/identity/account"
)

func bucketCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "bucket",
		Short: "Create, list, change and remove buckets",
		Long: `A bucket is created automatically by its first object, with the default redundancy. You need to
create a bucket explicitly only to choose its replicas, its erasure code or its history limit.

  # Create a bucket with a single replica
  foci bucket create scratch --replicas 1
  # Keep every version of the objects in a bucket
  foci bucket set photos --versioning enabled
  # List the buckets
  foci bucket ls
  # Show a bucket's settings and size
  foci bucket stat scratch`,
	}, bucketCreate(a), bucketList(a), bucketStat(a), bucketCheck(a), bucketSet(a), bucketLifecycle(a), bucketLogging(a), bucketRemove(a))
}

const bucketCreateHelp = `Create a bucket. It gets the cluster's default redundancy, unless you give --replicas or --erasure. With
manual placement, --groups names one group for each replica or shard. To change the settings later, use
foci bucket set.

With --erasure 4+2, each of six disks stores one shard of every large object. That takes 1.5 bytes on
disk for each byte, and any two of the disks may fail. Objects of up to 256 KiB are still replicated on
all six disks.

The command needs an administrator credential, and fails if the bucket already has objects.

  # Create a bucket with a single replica
  foci bucket create scratch --replicas 1
  # Keep ten earlier versions, and at least 30 days of history
  foci bucket create papers --versions 10 --age 720h
  # Store large objects as four data shards and two parity shards
  foci bucket create media --erasure 4+2
  # Compress the objects of the bucket
  foci bucket create logs --compress
  # Encrypt every object of the bucket under the master key "default"
  foci bucket create records --encrypt
  # Protect every version from deletion for 30 days, which nobody can undo
  foci bucket create backups --object-lock --default-retention compliance:30d`

func bucketCreate(a *command.App) *cobra.Command {
	var o client.BucketOptions
	var groups []uint
	var keep client.Retention
	var encryption bucketEncryptionFlags
	var locking bucketLockFlags
	var coding ErasureFlags
	wait := true
	c := &cobra.Command{
		Use:   "create BUCKET",
		Short: "Create a bucket with its own replicas, erasure code or history limit",
		Long:  bucketCreateHelp,
	}
	locking.add(c)
	coding.Add(c)
	addMinSize(c, &o.ErasureMinSize)
	AddCompressFlag(c, &o.Compression)
	f := c.Flags()
	f.UintSliceVar(&groups, "groups", nil, "groups that store the bucket, such as 1,2,3 (default: the layout's default groups)")
	f.IntVar(&keep.Versions, "versions", 0, "number of earlier versions to keep for each object")
	command.DurationVar(f, &keep.Age, "age", bucketadmin.DefaultAge, "minimum time to keep a version after it is replaced")
	f.BoolVar(&wait, "wait", true, "wait until the bucket is usable; with --wait=false, return once creation has started")
	f.BoolVar(&o.DryRun, "dry-run", false, "only check whether the bucket can be created")
	encryption.add(c)
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		name, err := ParseName(args[0])
		var errGroups error
		o.Groups, errGroups = ParseGroups(groups)
		if err := cmp.Or(err, errGroups, coding.Parse(c), checkMinSize(c, o.ErasureMinSize)); err != nil {
			return err
		}
		if c.Flags().Changed("versions") || c.Flags().Changed("age") {
			if err := bucketadmin.CheckHistoryLimit(keep); err != nil {
				return command.Usagef("--versions %d --age %v: %w", keep.Versions, keep.Age, err)
			}
			o.Retention = &keep
		}
		if o.Encryption, err = encryption.setting(); err != nil {
			return err
		}
		if !wait && !encryption.encrypt.IsZero() {
			return command.Usagef("--encrypt cannot be combined with --wait=false: run foci bucket set --encrypt when the bucket is ready")
		}
		o.ObjectLock, err = locking.parseForCreate(c, wait)
		if err == nil && !o.DryRun {
			err = coding.Confirm(c.Context(), a)
		}
		if err != nil {
			return err
		}
		o.NoWait, o.Why, o.Erasure, o.AcceptLowerRedundancy = !wait, command.Invocation(), coding.Code, true
		o.Replicas = int(coding.Replicas)
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			ctx, cancel := context.WithTimeout(ctx, r.Timeout)
			defer cancel()
			return createBucket(ctx, a, cl, name, o)
		})
	})
}

// warnAboutGrants prints a warning that lists the existing grants for a bucket name. The bucket has already been
// created or removed, so a failure is only a warning.
func warnAboutGrants(ctx context.Context, a *command.App, cl *client.Client, name string) {
	grants, err := account.ReadGrants(ctx, cl.Session(client.SessionOptions{}))
	if err != nil {
		a.Message("warning: cannot check who has rights on the name %s: %v", name, err)
	} else if warning := grants.Warning(name); warning != "" {
		a.Message("warning: %s", warning)
	}
}

func createBucket(ctx context.Context, a *command.App, cl *client.Client, name string, o client.BucketOptions) error {
	defer a.Waiting("bucket " + name + " is being created: checking that its previous groups hold none of its objects")()
	if err := bucketadmin.Create(ctx, cl, name, o); err != nil {
		return err
	}
	defer warnAboutGrants(ctx, a, cl, name)
	b := cl.Bucket(name)
	if o.DryRun {
		b = bucketadmin.Preview(cl, name, &o)
	}
	defer ExplainCompression(a, &client.Bucket{Name: name, Compression: b.Compression, Encryption: *cmp.Or(o.Encryption, &b.Encryption)})
	defer ExplainPlacement(ctx, a, cl, &b)
	return a.Print(b, func() error {
		state := "created"
		switch {
		case o.DryRun:
			state = "can be created"
		case b.Creating:
			state = "is being created"
		}
		return a.Line("bucket %s %s %s%s", name, PlacementText(a, cl, &b), state, lockSuffix(&b)+CompressionSuffix(&b))
	})
}

// ParseName parses a bucket name. Like foci ls, it accepts a trailing slash.
func ParseName(s string) (string, error) {
	name := strings.TrimSuffix(s, "/")
	return name, command.Usage(foci.ValidateBucket(name))
}

// ParseGroups validates the value of --groups.
func ParseGroups(all []uint) ([]foci.Group, error) {
	groups, err := bucketadmin.Groups(all)
	if err != nil {
		return nil, command.Usagef("--groups: %w", err)
	}
	return groups, nil
}

func bucketRemove(a *command.App) *cobra.Command {
	var o client.BucketOptions
	c := &cobra.Command{
		Use:   "rm BUCKET",
		Short: "Remove an empty bucket and its S3 settings, or cancel its creation",
		Long: `Remove a bucket that has no objects, versions or delete markers. Its versioning state, quota, compression,
policy and other S3 settings are removed too, and its open multipart uploads are aborted. If the
command is interrupted, run it again.

A later bucket with the same name does not inherit the redundancy. If the bucket is still being
created, the creation is canceled.

This command needs an administrator credential, such as the admin.credential file that foci serve creates.

  # Remove the empty bucket scratch
  foci bucket rm scratch`,
	}
	c.Flags().BoolVar(&o.DryRun, "dry-run", false, "only check whether the bucket can be removed")
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		name, err := ParseName(args[0])
		if err != nil {
			return err
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			ctx, cancel := context.WithTimeout(ctx, r.Timeout)
			defer cancel()
			o.Why = command.Invocation()
			if err := bucketadmin.Remove(ctx, cl, name, o); err != nil {
				return err
			}
			warnAboutGrants(ctx, a, cl, name)
			return nil
		})
	})
}
