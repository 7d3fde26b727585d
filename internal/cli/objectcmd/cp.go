package objectcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/mediatype"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/server/settings"
)

const cpHelp = `Copy between this machine and the store, or within the store. Write a location in the store as
foci://bucket/key. A single - means standard input or output, and anything else is a local path. With
several sources, DST is a folder or prefix.

With -r, every file below SRC is copied to the same relative path below DST. Symbolic links, pipes and
devices below SRC are skipped. Files keep their modification times and permissions. An encrypted object
stays encrypted when it is copied or replaced.

If a file fails, the other files are still copied, and the exit status is 1. The exit status is 3 if a
prefix has no keys.

  # Upload one file
  foci cp report.pdf foci://docs/
  # Upload several files
  foci cp *.pdf notes.txt foci://docs/2026/
  # Upload a folder
  foci cp -r ~/pictures foci://pictures/2026
  # Download everything below a prefix
  foci cp -r foci://pictures/2026 /tmp/pictures
  # Download only the JPEG files
  foci cp -r foci://pictures/2026 /tmp/pictures --include '*.jpg'
  # Upload a folder and set metadata on every object
  foci cp -r site foci://www --meta release=7
  # Restore a prefix as it was two hours ago
  foci cp -r foci://www/css foci://www/css --at "2h ago"
  # Upload standard input
  tar c . | foci cp - foci://backup/monday.tar`

// fileFlags holds the flags that cp and sync have in common.
type fileFlags struct {
	patterns                 filterFlags
	noPreserve, emptyFolders bool
}

func (f *fileFlags) add(c *cobra.Command) {
	f.patterns.add(c, "copy")
	c.Flags().BoolVar(&f.noPreserve, "no-preserve", false, "neither store nor restore modification times and permissions")
	c.Flags().BoolVar(&f.emptyFolders, "empty-folders", false, "keep empty folders, as empty objects whose keys end with a slash")
}

// apply adds the flags to the options of a copy, whose sources and target must be set.
func (f *fileFlags) apply(o *transfer.Options) (err error) {
	if f.noPreserve && o.To.Remote && o.From.Remote && !slices.ContainsFunc(o.More, isLocal) {
		return command.Usagef("--no-preserve applies to uploads and downloads; a copy within the store keeps all metadata")
	}
	o.NoPreserve, o.EmptyFolders = f.noPreserve, f.emptyFolders
	o.Filter, err = f.patterns.parse()
	return err
}

func isLocal(p transfer.Place) bool { return !p.Remote }

// cpFlags holds the flags of foci cp.
type cpFlags struct {
	remote    command.Remote
	metadata  metadataFlags
	files     fileFlags
	recursive bool
	noEncrypt bool
	parallel  int
}

func cpCommand(a *command.App) *cobra.Command {
	f := cpFlags{remote: command.Remote{TimeoutPerOperation: true}}
	c := &cobra.Command{
		Use:               "cp [-r] SRC… DST",
		Short:             "Copy files or folders to, from or within the store",
		Long:              cpHelp,
		Args:              command.UsageArgs(cobra.MinimumNArgs(2)),
		ValidArgsFunction: f.remote.CompletePlaces,
		RunE:              func(c *cobra.Command, args []string) error { return copyPlaces(a, c, &f, args) },
	}
	c.Flags().BoolVarP(&f.recursive, "recursive", "r", false, "copy all files below SRC")
	addSelection(c, "copy")
	addParallel(c, &f.parallel)
	f.files.add(c)
	f.metadata.add(c)
	f.remote.Add(a, c)
	f.remote.AddLevels(c, true)
	addEncryption(c, &f.remote, &f.noEncrypt)
	return c
}

// options validates the arguments of foci cp and converts them to the options of a copy.
func (f *cpFlags) options(args []string) (o transfer.Options, err error) {
	if err := checkParallel(f.parallel); err != nil {
		return o, err
	}
	if len(args) > 2 && slices.Contains(args, "-") {
		return o, command.Usagef("- cannot be combined with several sources; for a file with that name, write ./-")
	}
	sources := make([]transfer.Place, len(args)-1)
	for i := range sources {
		if sources[i], o.To, err = transfer.ParseSides(args[i], args[len(args)-1]); err != nil {
			return o, err
		}
	}
	o.From, o.More, o.Recursive, o.Parallel = sources[0], sources[1:], f.recursive, f.parallel
	if f.files.emptyFolders && !f.recursive {
		return o, command.Usagef("--empty-folders applies to folders: add -r")
	}
	if err := f.files.apply(&o); err != nil {
		return o, err
	}
	o.NoEncrypt = f.noEncrypt
	return o, checkEncryption(&f.remote, &o)
}

func copyPlaces(a *command.App, c *cobra.Command, f *cpFlags, args []string) error {
	if len(args) == 2 && transfer.IsStandardOutput(args[1]) {
		args[1] = "-" // A summary would become part of the content.
	}
	o, err := f.options(args)
	if err != nil {
		return err
	}
	if args[0] == "-" && f.metadata.contentType == "" {
		f.metadata.contentType = mediatype.ForName(o.To.Key)
	}
	meta, err := f.metadata.encode()
	if err != nil {
		return err
	}
	source, err := parseSelection(c)
	o.Past = source != client.OpenOptions{}
	switch piped := slices.Contains(args, "-"); {
	case err != nil:
		return err
	case meta != nil && !o.To.Remote:
		return command.Usagef("--meta and --content-type: DST is a local path, and local files cannot store metadata")
	case o.Past && (isLocal(o.From) || slices.ContainsFunc(o.More, isLocal)):
		return command.Usagef("--at and --version: SRC is a local path, and local files have no versions")
	case o.Recursive && c.Flags().Changed("version"):
		return command.Usagef("--version applies to a single object; with -r, use --at")
	case len(o.More) > 0 && c.Flags().Changed("version"):
		return command.Usagef("--version applies to a single object; with several sources, use --at")
	case piped && !o.Filter.IsZero():
		return command.Usagef("--include and --exclude do not apply to standard input or output")
	case args[0] == "-":
		return putObject(a, c, &f.remote, args[1:], meta, client.Condition{}, o.NoEncrypt)
	case piped:
		return printObject(a, c, &f.remote, args[0], source)
	}
	return f.remote.Session(c.Context(), a, func(s *client.Session) error {
		if err := checkWritable(c.Context(), s, o.To); err != nil {
			return err
		}
		o.Objects = transfer.WithSource(transfer.WithMeta(s, meta), source)
		return copyWith(c.Context(), a, s, o)
	})
}

// printObject copies an object to standard output.
func printObject(a *command.App, c *cobra.Command, r *command.Remote, key string, source client.OpenOptions) error {
	name, err := command.ParseName(key)
	if err != nil {
		return err
	}
	return guardedSession(c.Context(), a, r, name, reading(source), func(s *client.Session) error {
		_, err := copyObject(c.Context(), a, s, name, transfer.GetOptionsFor(source), a.Stdout)
		return err
	})
}

// checkWritable fails if one of the places is in the bucket of a file system. A command calls it before it
// changes many objects, so that it prints one error and changes nothing elsewhere.
func checkWritable(ctx context.Context, s *client.Session, places ...transfer.Place) error {
	for _, p := range places {
		if err := s.CheckWritable(ctx, p.Bucket); err != nil { // a local place has no bucket
			return err
		}
	}
	return nil
}

// copyWith is like [runCopy], but first uses the session to check whether the copy will create a bucket.
func copyWith(ctx context.Context, a *command.App, s *client.Session, o transfer.Options) error {
	if o.NoEncrypt {
		o.Objects = transfer.WithoutEncryption(o.Objects)
	}
	if !o.To.Remote || o.DryRun {
		return runCopy(ctx, a, o, false)
	}
	creates, err := prepareBucket(ctx, s, o.To.Bucket)
	if err != nil {
		return err
	}
	return runCopy(ctx, a, o, creates)
}

// runCopy runs a cp, mv or sync and prints its summary. If newBucket is set, the target bucket does not
// exist yet.
func runCopy(ctx context.Context, a *command.App, o transfer.Options, newBucket bool) error {
	var p transfer.Progress
	if a.OnTerminal() {
		o.Objects = transfer.WithProgress(o.Objects, &p)
	}
	c, err := transfer.New(ctx, o)
	if err != nil {
		return err
	}
	many := o.Recursive || o.Sync || len(o.More) > 0
	onFile, finish := showCopy(a, &p, many)
	if o.DryRun {
		onFile = printingPlan(a, onFile)
	}
	sum, first := c.Run(ctx, func(e transfer.Event) {
		if e.Err == nil || !many || ctx.Err() == nil {
			onFile(e)
		}
	})
	finish()
	if newBucket && sum.Files+sum.Folders > 0 {
		reportNewBucket(a, o.To.Bucket)
	}
	if many && ctx.Err() != nil { // After cancellation, print one message instead of an error for each file.
		a.Message("%v: files in progress may or may not have been copied; run the command again to copy the rest", context.Cause(ctx))
	}
	err = a.Print(sum, func() error {
		if o.DryRun {
			return a.Line("nothing was changed: %s to copy, %d to remove, %d unchanged%s", command.Plural(int(sum.Files), "file"), sum.Removed, sum.Same, formatRareCounts(sum))
		}
		return a.Line("%s", formatCopySummary(sum))
	})
	switch {
	case err != nil:
		return err
	case sum.Errors == 0:
		return nil
	case many:
		return command.ErrReported
	}
	return errors.Join(command.ErrReported, first) // When only one file is copied, its error determines the exit status.
}

// formatCopySummary formats the summary of a copy.
func formatCopySummary(s transfer.Summary) string {
	synced := ""
	if s.Same+s.Removed > 0 {
		synced = fmt.Sprintf(", %d unchanged, %d removed", s.Same, s.Removed)
	}
	synced += formatRareCounts(s)
	return fmt.Sprintf("%s, %v%s, %d skipped, %s in %.1f s (%v/s)",
		command.Plural(int(s.Files), "file"), settings.Size(s.Bytes), synced, s.Skipped, command.Plural(int(s.Errors), "error"), s.Took.Seconds(), settings.Size(float64(s.Bytes)/max(s.Took.Seconds(), 1e-3)))
}

// formatRareCounts formats the counts that a summary shows only if they are not zero.
func formatRareCounts(s transfer.Summary) (text string) {
	if s.Updated > 0 {
		text += fmt.Sprintf(", %d with a new time or mode", s.Updated)
	}
	if s.Folders > 0 {
		text += ", " + command.Plural(int(s.Folders), "folder")
	}
	return text
}

// showCopy returns a callback that reports skipped and failed files. On a terminal, it also
// displays a progress line below those messages until finish is called.
func showCopy(a *command.App, progress *transfer.Progress, many bool) (onFile func(transfer.Event), finish func()) {
	var files atomic.Int64
	began := time.Now()
	messages := a.Stderr
	finish = func() {}
	if a.OnTerminal() {
		p := mpb.New(mpb.WithOutput(a.Stderr))
		b := p.New(0, mpb.NopStyle(), mpb.PrependDecorators(decor.Any(func(decor.Statistics) string {
			if !many {
				return formatProgress(progress.Moved(), progress.Size(), time.Since(began))
			}
			return command.Plural(int(files.Load()), "file") + ", " + formatProgress(progress.Moved(), 0, time.Since(began))
		})))
		messages, finish = p, func() {
			b.Abort(true)
			p.Wait()
		}
	}
	onFile = func(e transfer.Event) {
		switch {
		case e.Err != nil:
			text := a.WithNodeNames(a.ErrorText(e.Err))
			if !strings.Contains(" "+text, " "+e.Path+": ") {
				text = e.Path + ": " + text
			}
			command.WriteMessage(messages, "%s", text)
		case e.Skipped != "":
			command.WriteMessage(messages, "%s: skipped: %s", e.Path, e.Skipped)
		case !e.Same:
			files.Add(1)
		}
		if e.Warning != nil {
			command.WriteMessage(messages, "%s: %v", e.Path, e.Warning)
		}
	}
	return onFile, finish
}

// formatProgress formats the bytes copied and the rate. If size is known, it adds the remaining time.
func formatProgress(moved, size int64, took time.Duration) string {
	rate := float64(moved) / max(took.Seconds(), 1e-3)
	text := fmt.Sprintf("%v, %v/s", settings.Size(moved), settings.Size(rate))
	if size > 0 && moved > 0 {
		left := time.Duration(float64(size-moved) / rate * float64(time.Second))
		text = fmt.Sprintf("%v of %v, %v/s, %v left", settings.Size(moved), settings.Size(size), settings.Size(rate), left.Round(time.Second))
	}
	return text
}
