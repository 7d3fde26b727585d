package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/settings"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/compaction"
)

func bucketCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "bucket",
		Short: "Create, list and remove buckets",
		Long: `A bucket is created automatically by its first object, on the layout's default groups. You need to
create a bucket explicitly only to choose its groups or its history retention.

  # Create a bucket with a single replica, in group 1
  foci bucket create scratch --groups 1
  # List the buckets
  foci bucket ls
  # Show a bucket's settings and size
  foci bucket stat scratch`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(bucketCreate(a), bucketList(a), bucketStat(a), bucketRemove(a))
	return c
}

// defaultAge is the value of --age when only --versions is given. It lets reads of a replaced
// version finish.
const defaultAge = time.Minute

func bucketCreate(a *app) *cobra.Command {
	r := remoteFlags{timeoutPerOperation: true}
	var o client.BucketOptions
	var groups []uint
	var keep client.Retention
	wait := true
	c := &cobra.Command{
		Use:   "create BUCKET",
		Short: "Create a bucket with its own groups or history retention",
		Long: `Create a bucket. Each of the bucket's groups stores one replica of every object. --versions and
--age override [retention] in the nodes' foci.toml. The groups and the retention cannot change while
the bucket contains anything.

The command fails if the bucket already has objects. Removals are remembered for a day, so a bucket
that you have emptied cannot get different groups or retention until that day has passed.

This command needs an administrator credential, such as the admin.credential that foci init creates.

  # Create a bucket with a single replica, in group 1
  foci bucket create scratch --groups 1
  # Keep three replicas, ten earlier versions, and at least 30 days of history
  foci bucket create papers --groups 1,2,3 --versions 10 --age 720h`,
		Args: usageArgs(cobra.ExactArgs(1)),
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		name, err := bucketName(args[0])
		if err != nil {
			return err
		}
		if o.Groups, err = groupsFlag(groups); err != nil {
			return err
		}
		if c.Flags().Changed("versions") || c.Flags().Changed("age") {
			if keep.Versions < 0 || keep.Versions > compaction.MaxVersions || keep.Age < time.Millisecond {
				return usagef("--versions %d --age %v: want 0 to %d versions, and at least 1ms", keep.Versions, keep.Age, compaction.MaxVersions)
			}
			o.Retention = &keep
		}
		o.NoWait, o.Why = !wait, commandLine()
		return r.withClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			ctx, cancel := context.WithTimeout(ctx, r.timeout)
			defer cancel()
			return a.createBucket(ctx, cl, name, o)
		})
	}
	f := c.Flags()
	f.UintSliceVar(&groups, "groups", nil, "groups that store the bucket, such as 1,2,3 (default: the layout's default groups)")
	f.IntVar(&keep.Versions, "versions", 0, "number of earlier versions to keep for each object")
	f.DurationVar(&keep.Age, "age", defaultAge, "minimum time to keep a version after it is replaced")
	f.BoolVar(&wait, "wait", true, "wait until the bucket is usable; with --wait=false, return once creation has started")
	f.BoolVar(&o.DryRun, "dry-run", false, "only check whether the bucket can be created")
	r.add(a, c)
	return c
}

func (a *app) createBucket(ctx context.Context, cl *client.Client, name string, o client.BucketOptions) error {
	defer a.waiting("bucket " + name + " is being created: checking that its previous groups hold none of its objects")()
	if err := cl.CreateBucket(ctx, name, o); err != nil {
		return err
	}
	b := cl.Bucket(name)
	if len(o.Groups) > 0 && o.DryRun {
		b.Groups = o.Groups
	}
	return a.print(b, func() error {
		state := "created"
		switch {
		case o.DryRun:
			state = "can be created"
		case b.Creating:
			state = "is being created"
		}
		if n := len(b.Groups); n%2 == 0 {
			a.message("%d groups tolerate no more failures than %d; consider an odd number of groups", n, n-1)
		}
		return a.line("bucket %s on groups %s %s", name, layout.GroupList(b.Groups), state)
	})
}

// bucketName parses a bucket name. Like foci ls, it accepts a trailing slash.
func bucketName(s string) (string, error) {
	name := strings.TrimSuffix(s, "/")
	return name, usage(foci.ValidateBucket(name))
}

func groupsFlag(all []uint) (groups []foci.Group, err error) {
	for _, g := range all {
		if g == 0 || g > 1<<31 {
			return nil, usagef("--groups: group %d: group numbers start at 1; run foci layout show to list the groups", g)
		}
		groups = append(groups, foci.Group(g))
	}
	return groups, nil
}

func bucketList(a *app) *cobra.Command {
	var r remoteFlags
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the buckets and their groups",
		Long: `List the buckets that have objects or were created explicitly, with their groups and history
retention.

  # Print a table
  foci bucket ls
  # Print one JSON object per bucket
  foci bucket ls --json`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			return r.session(c.Context(), a, func(s *client.Session) error { return a.buckets(c.Context(), s) })
		},
	}
	r.add(a, c)
	return c
}

// buckets prints all buckets.
func (a *app) buckets(ctx context.Context, s *client.Session) error {
	var rows [][]string
	for b, err := range s.Buckets(ctx) {
		switch {
		case err != nil:
			return err
		case a.json:
			if err := a.print(b, nil); err != nil {
				return err
			}
		default:
			if b.Unknown != "" {
				a.message("cannot determine whether bucket %s has objects: %s", b.Name, b.Unknown)
			}
			rows = append(rows, []string{b.Name, layout.GroupList(b.Groups), historyText(b.Retention), bucketState(&b)})
		}
	}
	if a.json {
		return nil
	}
	return a.table("BUCKET GROUPS HISTORY STATE", rows)
}

func bucketState(b *client.Bucket) string {
	switch {
	case b.Creating:
		return "creating"
	case b.Unknown != "":
		return "unknown"
	}
	return "ready"
}

func historyText(r *client.Retention) string {
	if r == nil {
		return "default"
	}
	return fmt.Sprintf("%d versions, %v", r.Versions, r.Age)
}

// bucketInfo is the output of foci bucket stat --json.
type bucketInfo struct {
	client.Bucket
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
}

func bucketStat(a *app) *cobra.Command {
	var r remoteFlags
	c := &cobra.Command{
		Use:   "stat BUCKET",
		Short: "Print a bucket's groups, and count its objects",
		Long: `Print a bucket's groups, history retention, number of objects and total content size. The command
lists every object to count them, so it takes as long as foci ls -r.

  # Print the figures as JSON
  foci bucket stat photos --json`,
		Args: usageArgs(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			name, err := bucketName(args[0])
			if err != nil {
				return err
			}
			return r.session(c.Context(), a, func(s *client.Session) error {
				info := bucketInfo{Bucket: s.Client().Bucket(name)}
				if !info.Creating {
					if err := a.count(c.Context(), s, &info); err != nil {
						return err
					}
				}
				if info.Objects == 0 && !info.Creating && !s.Client().HasBucket(name) {
					return &foci.Error{Kind: foci.NotFound, Where: "bucket " + name, Msg: "there is no such bucket", Fix: "run foci bucket ls to list the buckets"}
				}
				return a.print(info, func() error {
					return a.columns([][]string{
						{"bucket", info.Name},
						{"groups", layout.GroupList(info.Groups)},
						{"history", historyText(info.Retention)},
						{"state", bucketState(&info.Bucket)},
						{"objects", strconv.FormatInt(info.Objects, 10)},
						{"size", fmt.Sprintf("%d (%v)", info.Bytes, settings.Size(info.Bytes))},
					})
				})
			})
		},
	}
	r.add(a, c)
	return c
}

// count lists a bucket and adds up its objects and bytes in info.
func (a *app) count(ctx context.Context, s *client.Session, info *bucketInfo) error {
	p := a.counter()
	defer p.done()
	for item, err := range s.List(ctx, info.Name, client.ListOptions{}) {
		if err != nil {
			return err
		}
		info.Objects++
		info.Bytes += item.Size
		p.count(info.Objects)
	}
	return nil
}

func bucketRemove(a *app) *cobra.Command {
	r := remoteFlags{timeoutPerOperation: true}
	var o client.BucketOptions
	c := &cobra.Command{
		Use:   "rm BUCKET",
		Short: "Remove an empty bucket and its S3 settings, or cancel its creation",
		Long: `Remove a bucket that has no objects, S3 versions or delete markers. Its policy, ACL and other S3
settings are removed too, and its open multipart uploads are aborted. If the command is interrupted,
run it again.

The bucket's name stays assigned to its groups, so a later put recreates the bucket on the same
groups. If the bucket is still being created, the creation is canceled.

This command needs an administrator credential, such as the admin.credential that foci init creates.

  # Remove the empty bucket scratch
  foci bucket rm scratch`,
		Args: usageArgs(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			name, err := bucketName(args[0])
			if err != nil {
				return err
			}
			return r.withClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
				ctx, cancel := context.WithTimeout(ctx, r.timeout)
				defer cancel()
				o.Why = commandLine()
				return cl.RemoveBucket(ctx, name, o)
			})
		},
	}
	c.Flags().BoolVar(&o.DryRun, "dry-run", false, "only check whether the bucket can be removed")
	r.add(a, c)
	return c
}
