package objectcmd

import (
	"strings"

	"github.com/spf13/cobra"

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

func duCommand(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	c := &cobra.Command{
		Use:   "du BUCKET[/PREFIX]",
		Short: "Show the number and size of objects below a prefix, by folder",
		Long: `Show the number and size of objects for each folder and object directly below PREFIX, followed by
the total. Sizes count current content once. Disk usage is higher, because each replica stores a
copy and recently replaced or removed content also takes space.

The exit status is 3 if no object matches.

  # Summarize a bucket
  foci du pictures
  # Summarize one prefix as JSON
  foci du pictures/2026/ --json`,
		Args: command.UsageArgs(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			p, err := transfer.ParsePlace(remotePlace(args[0]))
			if err != nil {
				return err
			}
			return r.Session(c.Context(), a, func(s *client.Session) error {
				var all, one usedLine
				for item, err := range s.List(c.Context(), p.Bucket, client.ListOptions{Prefix: p.Prefix()}) {
					if err != nil {
						return err
					}
					part, _, folder := strings.Cut(item.Key[len(p.Prefix()):], "/")
					if folder {
						part += "/"
					}
					if part != one.Key && one.Objects > 0 {
						if err := printUsed(a, one); err != nil {
							return err
						}
						one = usedLine{}
					}
					one = usedLine{part, one.Objects + 1, one.Bytes + item.Size}
					all.Objects, all.Bytes = all.Objects+1, all.Bytes+item.Size
				}
				if one.Objects > 0 {
					if err := printUsed(a, one); err != nil {
						return err
					}
				}
				if all.Objects == 0 && (p.Key != "" || !s.Client().HasBucket(p.Bucket)) {
					return noneBelow(p.Bucket + "/" + p.Prefix())
				}
				return printUsed(a, all)
			})
		},
	}
	r.Add(a, c)
	r.AddLevels(c, false)
	return c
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
