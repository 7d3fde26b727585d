package jobcmd

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/jobs/mirror"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

const mirrorHelp = `Keep a bucket copied, in one direction, to another Foci cluster or to an S3 store. The cluster runs
the mirror, so it continues when a node fails. Writes to the bucket never wait for the destination.
All subcommands need an administrator's credential.

  # Mirror the bucket photos to the destination site-b
  foci mirror add photos site-b
  # Show each mirror's state and lag
  foci mirror ls
  # Compare both sides
  foci mirror verify photos`

func mirrorCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{Use: "mirror", Short: "Keep a bucket copied to another cluster or an S3 store", Long: mirrorHelp}
	c.AddCommand(mirrorAdd(a), listJobs(a, job.Mirror, job.FileSystemMirror), showJob(a), mirrorSet(a), pauseJob(a), resumeJob(a), waitJob(a), mirrorVerify(a), mirrorRemove(a))
	c.AddCommand(mirrorResync(a), mirrorFailback(a))
	for _, sub := range c.Commands() { // Some subcommands come from foci jobs, with its examples.
		sub.Long = strings.ReplaceAll(sub.Long, "\n  foci jobs ", "\n  foci mirror ")
	}
	return c
}

// withMirrors connects to the cluster and runs do.
func withMirrors(c *cobra.Command, r *command.Remote, do func(context.Context, mirror.Admin, job.Store) error) error {
	return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
		s := cl.Session(client.SessionOptions{})
		return do(ctx, mirror.Admin{Client: cl, Destinations: destination.NewStore(s)}, job.Store{Session: s})
	})
}

// mirrorInfo is the output of the commands that define a mirror.
type mirrorInfo struct {
	Name           string        `json:"name"`
	Bucket         string        `json:"bucket"`
	Destination    string        `json:"destination"`
	ToBucket       string        `json:"destination_bucket"`
	Delete         bool          `json:"delete"`
	Adopt          bool          `json:"adopt"`
	AllowPlaintext bool          `json:"allow_plaintext"`
	SkipEncrypted  bool          `json:"skip_encrypted"`
	Interval       time.Duration `json:"interval_ns,omitempty"`
	Prefix         string        `json:"prefix,omitempty"`
	BytesPerSecond int64         `json:"bytes_per_second,omitempty"`
}

func printMirror(a *command.App, verb string, j *job.Job) error {
	s, err := mirror.SpecOf(j)
	if err != nil {
		return err
	}
	info := mirrorInfo{j.Name, j.Bucket, j.Destination, s.Bucket, s.Delete, s.Adopt, s.AllowPlaintext, s.SkipEncrypted, j.Interval, s.Prefix, s.BytesPerSecond}
	var restrictions string
	if s.Prefix != "" {
		restrictions = ", only the prefix " + command.Printable(s.Prefix)
	}
	if s.BytesPerSecond > 0 {
		restrictions += ", at most " + display.Size(s.BytesPerSecond).String() + "/s"
	}
	return a.Print(info, func() error {
		return a.Line("%s mirror %s: %s to %s/%s%s", verb, j.Name, j.Bucket, j.Destination, command.Printable(s.Bucket), restrictions)
	})
}

// mirrorOptions are the flags that both add and set have.
type mirrorOptions struct {
	spec     mirror.Spec
	interval time.Duration
}

func (o *mirrorOptions) add(f *pflag.FlagSet) {
	f.BoolVar(&o.spec.Delete, "delete", false, "also copy permanent deletions; the mirror deletes only what it wrote")
	f.BoolVar(&o.spec.AllowPlaintext, "allow-plaintext", false, "copy encrypted objects even if the destination stores them unencrypted")
	f.BoolVar(&o.spec.SkipEncrypted, "skip-encrypted", false, "leave out the encrypted objects that the destination cannot store encrypted, instead of reporting them as failing")
	f.StringVar(&o.spec.Prefix, "prefix", "", "mirror only the keys that begin with this text, and leave all other keys alone on both sides")
	f.Var((*display.Size)(&o.spec.BytesPerSecond), "bandwidth", "maximum content bytes per second, such as 50MiB; 0 means no limit")
	command.DurationVar(f, &o.interval, "interval", mirror.DefaultInterval, "time between two snapshots of a file system")
}

const mirrorAddHelp = `Start to mirror a bucket, including its existing objects. Define the destination first, with foci
destination add. The bucket at the destination has the source's name unless you give another. It is
created if it is missing. This command must be able to reach the destination, and so must all nodes.

By default, a mirror destroys nothing. A deletion becomes a delete marker if the destination has
versioning. Otherwise the object stays, and foci mirror verify lists it. A mirror does not delete or
overwrite other data, even with --delete. With --adopt, the data that both sides already have follows
the source's later writes, but the mirror never deletes it.

  # Mirror photos to a bucket with the same name
  foci mirror add photos site-b
  # Mirror to another bucket, and copy permanent deletions too
  foci mirror add photos aws/example-photos --name photos-aws --delete
  # Mirror one folder, at no more than 20 MiB per second
  foci mirror add photos site-b --prefix 2026/ --bandwidth 20MiB
  # Copy a snapshot of a file system every five minutes
  foci mirror add home site-b --interval 5m`

func mirrorAdd(a *command.App) *cobra.Command {
	var o mirrorOptions
	var name string
	c := &cobra.Command{
		Use: "add BUCKET DESTINATION[/BUCKET]", Short: "Start to mirror a bucket", Long: mirrorAddHelp,
	}
	c.Flags().StringVar(&name, "name", "", "name of the mirror (default: the name of the bucket)")
	c.Flags().BoolVar(&o.spec.Adopt, "adopt", false, "accept a destination bucket that holds other data, and keep that data")
	o.add(c.Flags())
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) (err error) {
		if c.Flags().Changed("prefix") && o.spec.Prefix == "" { // An unset shell variable must not select the whole bucket.
			return command.Usagef("--prefix is empty: leave it out to mirror the whole bucket")
		}
		d := mirror.Definition{Bucket: strings.TrimSuffix(command.WithoutScheme(args[0]), "/"), Spec: o.spec}
		if d.Destination, d.Spec.Bucket, err = parseMirrorTarget(args[1], d.Bucket); err != nil {
			return command.Usage(err)
		}
		d.Name = cmp.Or(name, d.Bucket)
		if c.Flags().Changed("interval") {
			d.Interval = max(o.interval, 1) // Zero would select the default.
		}
		return withMirrors(c, r, func(ctx context.Context, admin mirror.Admin, _ job.Store) error {
			j, notes, err := admin.Add(ctx, d)
			for _, note := range notes {
				a.Message("%s", note)
			}
			if err != nil {
				return err
			}
			return printMirror(a, "added", &j)
		})
	})
}

// parseMirrorTarget parses DESTINATION[/BUCKET]. A colon can take the place of the slash.
func parseMirrorTarget(text, source string) (name, bucket string, err error) {
	name, bucket = text, source
	if i := strings.IndexAny(text, ":/"); i >= 0 {
		name, bucket = text[:i], strings.TrimSuffix(text[i+1:], "/")
	}
	if bucket == "" || strings.ContainsAny(bucket, ":/") {
		return "", "", foci.Errorf(foci.Invalid, "a mirror copies a bucket to a bucket, and --prefix selects the keys: want BUCKET and DESTINATION[/BUCKET], not %q and %q", foci.Clip(source), foci.Clip(text))
	}
	return name, bucket, cmp.Or(foci.ValidateBucket(source), destination.CheckName(name))
}

const mirrorSetHelp = `Change the options of a mirror. Unless only the bandwidth changes, the mirror then compares the whole
bucket again. With --delete, that comparison deletes the mirror's copies of everything that the source
has deleted so far. The copies outside a new prefix stay as they are.

  # Stop copying permanent deletions
  foci mirror set photos --delete=false
  # Mirror the whole bucket at full speed
  foci mirror set photos --prefix "" --bandwidth 0`

func mirrorSet(a *command.App) *cobra.Command {
	var o mirrorOptions
	c := &cobra.Command{
		Use: "set NAME", Short: "Change the options of a mirror", Long: mirrorSetHelp,
	}
	o.add(c.Flags())
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		given := c.Flags().Changed
		if !slices.ContainsFunc([]string{"delete", "allow-plaintext", "skip-encrypted", "prefix", "bandwidth", "interval"}, given) {
			return command.Usagef("nothing to change: give --delete, --allow-plaintext, --skip-encrypted, --prefix, --bandwidth or --interval")
		}
		return withMirrors(c, r, func(ctx context.Context, admin mirror.Admin, _ job.Store) error {
			j, err := admin.Change(ctx, args[0], func(s *mirror.Spec, interval *time.Duration) {
				setIfGiven(given("delete"), &s.Delete, o.spec.Delete)
				setIfGiven(given("allow-plaintext"), &s.AllowPlaintext, o.spec.AllowPlaintext)
				setIfGiven(given("skip-encrypted"), &s.SkipEncrypted, o.spec.SkipEncrypted)
				setIfGiven(given("prefix"), &s.Prefix, o.spec.Prefix)
				setIfGiven(given("bandwidth"), &s.BytesPerSecond, o.spec.BytesPerSecond)
				setIfGiven(given("interval"), interval, o.interval)
			})
			if err != nil {
				return err
			}
			return printMirror(a, "changed", &j)
		})
	})
}

func setIfGiven[T any](given bool, to *T, value T) {
	if given {
		*to = value
	}
}

const mirrorRemoveHelp = `Stop a mirror and remove its definition. The data at the destination stays. A later mirror to the same
bucket needs --adopt, and does not delete the earlier mirror's copies. To stop a mirror
for a while, use foci mirror pause instead.

  # Remove a mirror
  foci mirror rm photos`

func mirrorRemove(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "rm NAME", Aliases: []string{"remove"}, Short: "Remove a mirror, and keep the data at the destination", Long: mirrorRemoveHelp,
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		return withMirrors(c, r, func(ctx context.Context, admin mirror.Admin, _ job.Store) error {
			j, err := admin.Remove(ctx, args[0])
			if err != nil {
				return err
			}
			return printMirror(a, "removed", &j)
		})
	})
}
