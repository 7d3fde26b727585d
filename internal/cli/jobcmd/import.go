package jobcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/jobs/importer"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/s3store"
	"github.com/foci-store/foci/internal/server/settings"
)

const importHelp = `Copy buckets from another S3 store, with their versions, locks and settings. STORE is the name of an S3
destination; see foci help destination add. Without BUCKET, the command imports all buckets, and from
MinIO also the users and policies. The content passes through this machine, and the command needs an
administrator credential.

Run the command again to resume it, or to copy only the changes. Versions get new IDs, and lifecycle
rules stay disabled until a run with --enable-lifecycle.

The output lists everything that was not copied. The exit status is 1 if data or the expiry of an access
key is missing, or if MinIO may hide some of a bucket's keys.

  # List the public grants, differences in access, irreversible locks and problems, and change nothing
  foci import old --dry-run
  # Import one bucket at no more than 50 MiB per second
  foci import old/photos --bandwidth 50MiB
  # Import a bucket under another name
  foci import old/Team_Files team-files
  # Copy the last changes after the applications have stopped writing to the old store
  foci import old --delete --enable-lifecycle`

// maxImportParallel bounds --parallel. Each large object in progress holds about 20 MiB of memory.
const maxImportParallel = 256

func importCommand(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	var o importer.Options
	var bandwidth settings.Size
	var keyFile string
	c := &cobra.Command{
		Use:   "import STORE[/BUCKET[/PREFIX]] [NEW-NAME]",
		Short: "Copy buckets with their versions and settings from another S3 store",
		Long:  importHelp,
		RunE: func(c *cobra.Command, args []string) error {
			name, err := parseImportArgs(args, &o)
			if err == nil && c.Flags().Changed("hidden-keys") {
				err = readHiddenKeys(a, keyFile, &o)
			}
			if err != nil {
				return err
			}
			o.Encryption, o.Why = r.Encrypt.Encryption, command.Invocation()
			return r.Session(c.Context(), a, func(s *client.Session) error {
				d, err := destination.NewStore(s).Open(c.Context(), name, destination.S3)
				if err != nil {
					return err
				}
				store, err := s3store.New(d, s3store.Options{BytesPerSecond: int64(bandwidth)})
				if err != nil {
					return err
				}
				defer store.Close()
				return runImport(c.Context(), a, store, s, &o)
			})
		},
	}
	f := c.Flags()
	f.BoolVarP(&o.DryRun, "dry-run", "n", false, "list public grants, irreversible locks and problems, and change nothing")
	f.BoolVar(&o.Overwrite, "overwrite", false, "let the source's objects, tags, locks and settings replace newer changes in Foci")
	f.BoolVar(&o.Delete, "delete", false, "permanently delete imported objects and versions that the source no longer has")
	f.BoolVar(&o.Quick, "quick", false, "compare only the listings, and skip the tags and locks of versions that Foci already has")
	f.BoolVar(&o.EnableLifecycle, "enable-lifecycle", false, "enable the lifecycle rules that the source has enabled, once a bucket is complete")
	f.BoolVar(&o.OpaqueETags, "opaque-etags", false, "accept content that does not match its ETag, for a store whose ETags are not MD5 sums")
	f.BoolVar(&o.AllowPlaintext, "allow-plaintext", false, "store objects that the source encrypts in plain text if the cluster has no default master key")
	f.StringVar(&keyFile, "hidden-keys", "", "also import the keys in this `FILE`, one on each line, which MinIO does not list because they lie below an object")
	f.IntVar(&o.Parallel, "parallel", 16, "number of keys to copy concurrently")
	f.Var(&bandwidth, "bandwidth", "maximum bytes per second read from the source, such as 50MiB; 0 means no limit")
	r.Add(a, c)
	r.AddEncrypt(c)
	return c
}

// parseImportArgs validates the command line, and returns the name of the destination.
func parseImportArgs(args []string, o *importer.Options) (name string, err error) {
	if strings.Contains(args[0], "://") {
		return "", command.Usagef("the source is a URL: define the store with foci destination add, and then use its name, as in foci import NAME/BUCKET")
	}
	name, rest, _ := strings.Cut(args[0], "/")
	o.Bucket, o.Prefix, _ = strings.Cut(rest, "/")
	switch {
	case o.Parallel < 1 || o.Parallel > maxImportParallel:
		return "", command.Usagef("--parallel %d: want 1 to %d", o.Parallel, maxImportParallel)
	case o.Bucket == "" && (rest != "" || len(args) == 2):
		return "", command.Usagef("%.80q names no bucket: want STORE/BUCKET", args[0])
	case len(args) == 2:
		o.Into = strings.TrimSuffix(command.WithoutScheme(args[1]), "/")
		err = importer.CheckBucketName(o.Into)
	}
	return name, command.Usage(cmp.Or(destination.CheckName(name), err))
}

// importResult is the last line of the output of foci import --json.
type importResult struct {
	Kind string `json:"kind"` // Kind is "summary".
	importer.Summary
	DryRun bool          `json:"dry_run,omitempty"`
	Took   time.Duration `json:"took_ns"`
}

func runImport(ctx context.Context, a *command.App, store *s3store.Store, s *client.Session, o *importer.Options) error {
	o.Progress = new(importer.Progress)
	display := showImport(a, o.Progress)
	var printErr error
	mayLackData := false
	o.Report = func(f importer.Finding) {
		mayLackData = mayLackData || f.MayLackData()
		if routine := f.Kind == importer.Copied || f.Kind == importer.Updated; !routine || a.Verbose {
			printErr = cmp.Or(printErr, display.print(&f))
		}
	}
	stop := a.ExplainStalls(ctx, s.Client(), o.Progress.Steps, "an import needs a quorum, and every group for old versions and for locks")
	err := importer.Run(ctx, store, s, o)
	stop()
	display.finish()
	result := importResult{Kind: "summary", Summary: o.Progress.Summary(), DryRun: o.DryRun, Took: time.Since(display.began)}
	if err != nil && result.Buckets+result.Identities == 0 {
		return err
	}
	printErr = cmp.Or(printErr, a.Print(result, func() error { return a.Line("%s", result.text()) }))
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("the import is incomplete; run the command again to resume it: %w", context.Cause(ctx))
	case err == nil && result.Failed > 0:
		err = command.ErrReported
	case err == nil && mayLackData:
		err = errors.New("the import may be incomplete: name the hidden keys of each unverified bucket with --hidden-keys")
	}
	return cmp.Or(printErr, err)
}

func (r *importResult) text() string {
	text := fmt.Sprintf("%s: %d copied (%v), %d unchanged", command.Plural(int(r.Buckets), "bucket"), r.Copied, settings.Size(r.Bytes), r.Unchanged)
	if r.Identities > 0 {
		text += fmt.Sprintf(", %d users, keys and policies", r.Identities)
	}
	for _, c := range []struct {
		n    int64
		kind importer.Kind
	}{
		{r.Updated, importer.Updated},
		{r.Removed, importer.Removed},
		{r.Kept, importer.Kept},
		{r.Extra, importer.Extra},
		{r.Unverified, importer.Unverified},
		{r.Omitted, importer.Omitted},
	} {
		if c.n > 0 {
			text += fmt.Sprintf(", %d %s", c.n, c.kind)
		}
	}
	text += fmt.Sprintf(", %d failed", r.Failed)
	if r.DryRun {
		return "dry run, nothing was changed; " + text
	}
	return text + fmt.Sprintf(" in %.1f s", r.Took.Seconds())
}
