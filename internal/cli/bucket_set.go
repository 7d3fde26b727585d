package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/settings"
)

const bucketSetHelp = `Change the versioning state, quota or default encryption of an existing bucket. Settings that you
omit stay as they are. The settings apply to the CLI, the Go client and S3 alike.

With --versioning enabled, every put and remove keeps the version that it replaces. With
--versioning suspended, new writes replace each other and the existing versions stay. Versioning
cannot be turned off again.

A quota counts current objects, older versions and unfinished uploads. A limit of 0 removes that
limit. Deletes work even if a bucket is over its quota.

With --encrypt, the nodes encrypt every later write. Stored objects do not change. See foci help key.

This command needs an administrator credential. Its first use in a cluster needs every node to be up
and upgraded, and the nodes cannot be downgraded to release 4d0204f6 afterwards.

  # Keep every version from now on
  foci bucket set photos --versioning enabled
  # Limit a bucket to 100 GiB and a million objects
  foci bucket set photos --quota-bytes 100GiB --quota-objects 1000000
  # Encrypt new objects under the master key "payroll"
  foci bucket set photos --encrypt=payroll
  # Remove the limit on the size
  foci bucket set photos --quota-bytes 0`

func bucketSet(a *app) *cobra.Command {
	r := remoteFlags{timeoutPerOperation: true}
	c := &cobra.Command{
		Use:   "set BUCKET",
		Short: "Change a bucket's versioning state, quota or encryption",
		Long:  bucketSetHelp,
		Args:  usageArgs(cobra.ExactArgs(1)),
	}
	var bytes settings.Size
	f := c.Flags()
	versioning := f.String("versioning", "", "versioning state: enabled or suspended")
	f.Var(&bytes, "quota-bytes", "maximum total size, such as 100GiB; 0 removes the limit")
	objects := f.Int64("quota-objects", 0, "maximum number of objects and versions; 0 removes the limit")
	var encryption bucketEncryptionFlags
	encryption.add(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		name, err := bucketName(args[0])
		if err != nil {
			return err
		}
		s := client.BucketSettings{Versioning: client.Versioning(*versioning), Why: commandLine()}
		quota := client.Quota{Bytes: client.KeepLimit, Objects: client.KeepLimit}
		if f.Changed("quota-bytes") {
			quota.Bytes, s.Quota = int64(bytes), &quota
		}
		if f.Changed("quota-objects") {
			quota.Objects, s.Quota = *objects, &quota
		}
		switch s.Encryption, err = encryption.setting(); {
		case err != nil:
			return err
		case f.Changed("versioning") && s.Versioning != client.VersioningEnabled && s.Versioning != client.VersioningSuspended:
			return usagef("--versioning %.40q: want enabled or suspended; versioning cannot be turned off", *versioning)
		case *objects < 0:
			return usagef("--quota-objects %d: want a positive number, or 0 for no limit", *objects)
		case s.Versioning == client.VersioningOff && s.Quota == nil && s.Encryption == nil:
			return usagef("nothing to change: give --versioning, --quota-bytes, --quota-objects, --encrypt or --no-encrypt")
		}
		return r.withClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			ctx, cancel := context.WithTimeout(ctx, r.timeout)
			defer cancel()
			return a.setBucket(ctx, cl, name, s)
		})
	}
	r.add(a, c)
	return c
}

func (a *app) setBucket(ctx context.Context, cl *client.Client, name string, s client.BucketSettings) error {
	if err := cl.SetBucket(ctx, name, s); err != nil {
		return err
	}
	b, err := cl.Session(client.SessionOptions{}).StatBucket(ctx, name)
	if err != nil {
		return err
	}
	return a.print(b, func() error {
		if s.Encryption != nil {
			return a.line("bucket %s: versioning %s, quota %s, encryption %v", name, versioningText(&b), quotaText(b.Quota), b.Encryption)
		}
		return a.line("bucket %s: versioning %s, quota %s", name, versioningText(&b), quotaText(b.Quota))
	})
}
