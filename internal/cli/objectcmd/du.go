package objectcmd

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/server/settings"
)

// usedLine is the output of foci du --json for one folder or for the total.
type usedLine struct {
	Key     string `json:"key"` // a folder or an object; empty for the total
	Objects int64  `json:"objects"`
	Bytes   int64  `json:"bytes"`
}

func (l *usedLine) add(objects, bytes int64) {
	l.Objects += objects
	l.Bytes += bytes
}

const duHelp = `Show the number and size of objects for each folder and object directly below PREFIX, followed by
the total. Sizes count current content once. Disk usage is higher, because each replica stores a
copy and recently replaced or removed content also takes space.

For a file system, the command shows the files below a directory. Holes take no space, a file with
several hard links counts once, and snapshots are left out.

The exit status is 3 if no object matches.

  # Summarize a bucket
  foci du pictures
  # Find the largest folders of a file system
  foci du office --sort size
  # Summarize one prefix as JSON
  foci du pictures/2026/ --json`

func duCommand(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	var order string
	c := &cobra.Command{
		Use:   "du BUCKET[/PREFIX]",
		Short: "Show the number and size of objects below a prefix, by folder",
		Long:  duHelp,
		RunE: func(c *cobra.Command, args []string) error {
			p, err := transfer.ParsePlace(remotePlace(args[0]))
			if err != nil {
				return err
			}
			if order != "name" && order != "size" {
				return command.Usagef("--sort %.80q: want name or size", order)
			}
			return guardedSession(c.Context(), a, &r, foci.Name{Bucket: p.Bucket}, []transfer.Action{transfer.ListBucket}, func(s *client.Session) error {
				lines := objectUsage(c.Context(), s, p)
				if s.Client().Bucket(p.Bucket).FileSystem {
					lines = fileUsage(c.Context(), s.Client(), p)
				}
				return printUsage(a, lines, order == "size")
			})
		},
	}
	c.Flags().StringVar(&order, "sort", "name", "`ORDER` of the lines: name, or size for the largest first")
	r.Add(a, c)
	r.AddLevels(c, false)
	return c
}

// objectUsage yields a line for each folder and object directly below a prefix.
func objectUsage(ctx context.Context, s *client.Session, p transfer.Place) iter.Seq2[usedLine, error] {
	return func(yield func(usedLine, error) bool) {
		var one usedLine
		for item, err := range s.List(ctx, p.Bucket, client.ListOptions{Prefix: p.Prefix()}) {
			if err != nil {
				yield(one, err)
				return
			}
			part, _, folder := strings.Cut(item.Key[len(p.Prefix()):], "/")
			if folder {
				part += "/"
			}
			if part != one.Key && one.Objects > 0 {
				if !yield(one, nil) {
					return
				}
				one = usedLine{}
			}
			one.Key = part
			one.add(1, item.Size)
		}
		if one.Objects > 0 {
			yield(one, nil)
		} else if exists, err := s.BucketExists(ctx, p.Bucket); err != nil || p.Key != "" || !exists {
			yield(one, cmp.Or(err, noneBelow(p.Bucket+"/"+p.Prefix())))
		}
	}
}

// printUsage prints the lines and their total. Unless it sorts them by size, it prints each line as soon as it is known.
func printUsage(a *command.App, lines iter.Seq2[usedLine, error], bySize bool) error {
	var all usedLine
	var held []usedLine
	for l, err := range lines {
		if err == nil && bySize {
			held = append(held, l)
		} else if err == nil {
			err = printUsed(a, l)
		}
		if err != nil {
			return err
		}
		all.add(l.Objects, l.Bytes)
	}
	slices.SortStableFunc(held, func(x, y usedLine) int { return cmp.Compare(y.Bytes, x.Bytes) })
	for _, l := range append(held, all) {
		if err := printUsed(a, l); err != nil {
			return err
		}
	}
	return nil
}

func printUsed(a *command.App, l usedLine) error {
	return a.Print(l, func() error {
		name := command.Printable(l.Key)
		if l.Key == "" {
			name = "all"
		}
		return a.Line("%10v  %9d  %s", settings.Size(l.Bytes), l.Objects, name)
	})
}
