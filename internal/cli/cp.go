package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/settings"
	"github.com/foci-store/foci/internal/cli/transfer"
)

const cpHelp = `Copy between this machine and the store, or within the store. Write a location in the store as
foci://bucket/key. Other URLs, such as s3://, are rejected. A single - means standard input or
output, and anything else is a local path. With -r, every file below SRC is copied to the same
relative path below DST. A copy inside one bucket shares the content of large objects, so it takes
almost no time or space. A copy of an encrypted object is encrypted under the same master key, unless
--encrypt or the default of the target bucket names another key.

With --at, the command copies the objects as they were at that time. DST may then equal SRC, which
restores the objects in place and keeps the newer versions. Keys that were created later stay; foci
sync --at --delete also removes them. A key whose retained history does not reach back that far is
an error. With --version, the command copies one version of one object.

` + atHelp + `

If SRC itself is a symbolic link, the link is followed. Links, pipes and devices below SRC are
skipped and counted. A downloaded file appears under its name only once it is complete.

The exit status is 3 if a prefix has no keys. A key that would escape the target folder, or that is
not a valid file name, is an error. The other files are still copied, and the exit status is 1.

  # Upload one file
  foci cp report.pdf foci://docs/
  # Upload a folder
  foci cp -r ~/pictures foci://pictures/2026
  # Download everything below a prefix
  foci cp -r foci://pictures/2026 /tmp/pictures
  # Upload a folder and set metadata on every object
  foci cp -r site foci://www --meta release=7
  # Restore a prefix as it was two hours ago
  foci cp -r foci://www/css foci://www/css --at "2h ago"
  # Upload standard input
  tar c . | foci cp - foci://backup/monday.tar`

func cpCommand(a *app) *cobra.Command {
	r := remoteFlags{timeoutPerOperation: true}
	var recursive bool
	var parallel int
	var d metadataFlags
	c := &cobra.Command{
		Use:               "cp [-r] SRC DST",
		Short:             "Copy files or folders to, from or within the store",
		Long:              cpHelp,
		Args:              usageArgs(cobra.ExactArgs(2)),
		ValidArgsFunction: r.completePlaces,
		RunE: func(c *cobra.Command, args []string) error {
			if err := checkParallel(parallel); err != nil {
				return err
			}
			from, to, err := transfer.ParseSides(args[0], args[1])
			if err != nil {
				return err
			}
			if err := r.checkEncrypt(to); err != nil {
				return err
			}
			meta, err := d.encode()
			if err != nil {
				return err
			}
			source, err := parseSelection(c)
			past := source != client.OpenOptions{}
			switch {
			case err != nil:
				return err
			case meta != nil && !to.Remote:
				return usagef("--meta and --content-type: DST is a local path, and local files cannot store metadata")
			case past && !from.Remote:
				return usagef("--at and --version: SRC is a local path, and local files have no versions")
			case recursive && c.Flags().Changed("version"):
				return usagef("--version applies to a single object; with -r, use --at")
			case args[0] == "-" || args[1] == "-":
				return a.pipe(c, &r, args, meta, source)
			}
			return r.session(c.Context(), a, func(s *client.Session) error {
				if err := checkWritable(c.Context(), s, to); err != nil {
					return err
				}
				objects := transfer.WithSource(transfer.WithMeta(s, meta), source)
				return a.copy(c.Context(), transfer.Options{Objects: objects, From: from, To: to, Recursive: recursive, Past: past, Parallel: parallel})
			})
		},
	}
	c.Flags().BoolVarP(&recursive, "recursive", "r", false, "copy all files below SRC")
	addSelection(c, "copy")
	addParallel(c, &parallel)
	d.add(c)
	r.add(a, c)
	r.addLevels(c, true)
	r.addEncrypt(c)
	return c
}

// pipe copies between an object and standard input or output.
func (a *app) pipe(c *cobra.Command, r *remoteFlags, args []string, meta []byte, source client.OpenOptions) error {
	if args[0] == "-" {
		return a.write(c, r, args[1:], func(s *client.Session, n foci.Name, in io.Reader, size int64) (client.Result, error) {
			return s.Put(c.Context(), n, in, size, transfer.PutOptionsFor(meta))
		})
	}
	name, err := parseName(args[0])
	if err != nil {
		return err
	}
	return r.session(c.Context(), a, func(s *client.Session) error {
		_, err := a.copyObject(c.Context(), s, name, transfer.GetOptionsFor(source), a.stdout)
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

// copy runs a cp, mv or sync and prints its summary.
func (a *app) copy(ctx context.Context, o transfer.Options) error {
	var p transfer.Progress
	if a.onTerminal() {
		o.Objects = transfer.WithProgress(o.Objects, &p)
	}
	c, err := transfer.New(ctx, o)
	if err != nil {
		return err
	}
	many := o.Recursive || o.Sync
	onFile, finish := a.showCopy(&p, many)
	if o.DryRun {
		onFile = a.printingPlan(onFile)
	}
	sum, first := c.Run(ctx, func(e transfer.Event) {
		if e.Err == nil || !many || ctx.Err() == nil {
			onFile(e)
		}
	})
	finish()
	if many && ctx.Err() != nil { // After cancellation, print one message instead of an error for each file.
		a.message("%v: files in progress may or may not have been copied; run the command again to copy the rest", context.Cause(ctx))
	}
	err = a.print(sum, func() error {
		if o.DryRun {
			return a.line("nothing was changed: %s to copy, %d to remove, %d unchanged", plural(int(sum.Files), "file"), sum.Removed, sum.Same)
		}
		return a.line("%s", formatCopySummary(sum))
	})
	switch {
	case err != nil:
		return err
	case sum.Errors == 0:
		return nil
	case o.Recursive, o.Sync:
		return errReported
	}
	return errors.Join(errReported, first) // When only one file is copied, its error determines the exit status.
}

// formatCopySummary formats the summary of a copy.
func formatCopySummary(s transfer.Summary) string {
	synced := ""
	if s.Same+s.Removed > 0 {
		synced = fmt.Sprintf(", %d unchanged, %d removed", s.Same, s.Removed)
	}
	return fmt.Sprintf("%s, %v%s, %d skipped, %s in %.1f s (%v/s)",
		plural(int(s.Files), "file"), settings.Size(s.Bytes), synced, s.Skipped, plural(int(s.Errors), "error"), s.Took.Seconds(), settings.Size(float64(s.Bytes)/max(s.Took.Seconds(), 1e-3)))
}

// showCopy returns a callback that reports skipped and failed files. On a terminal, it also
// displays a progress line below those messages until finish is called.
func (a *app) showCopy(progress *transfer.Progress, many bool) (onFile func(transfer.Event), finish func()) {
	var files atomic.Int64
	began := time.Now()
	messages := a.stderr
	finish = func() {}
	if a.onTerminal() {
		p := mpb.New(mpb.WithOutput(a.stderr))
		b := p.New(0, mpb.NopStyle(), mpb.PrependDecorators(decor.Any(func(decor.Statistics) string {
			if !many {
				return formatProgress(progress.Moved(), progress.Size(), time.Since(began))
			}
			return plural(int(files.Load()), "file") + ", " + formatProgress(progress.Moved(), 0, time.Since(began))
		})))
		messages, finish = p, func() {
			b.Abort(true)
			p.Wait()
		}
	}
	onFile = func(e transfer.Event) {
		switch {
		case e.Err != nil:
			text := a.withNodeNames(a.errorText(e.Err))
			if !strings.Contains(" "+text, " "+e.Path+": ") {
				text = e.Path + ": " + text
			}
			writeMessage(messages, "%s", text)
		case e.Skipped != "":
			writeMessage(messages, "%s: skipped: %s", e.Path, e.Skipped)
		default:
			files.Add(1)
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
