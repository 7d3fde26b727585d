package objectcmd

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/lock"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
)

func watchCommand(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	var changes int
	var recursive bool
	var cursorFile string
	c := &cobra.Command{
		Use:   "watch KEY",
		Short: "Show the changes of an object or a prefix as they happen",
		Long: `Print the current version and size of the object KEY (bucket/key), and print them again after each
change. If several changes happen in quick succession, only the last may be shown.

With -r, KEY is a bucket or bucket/prefix. The command then prints the changes of all keys that begin with the prefix, each at least once.
A line that begins with "gap" means that some changes are missing, so list the prefix again. With --cursor, the command saves its position in a
file, and continues there the next time. With --cursor, the command may print more changes than --changes specifies.

  # Follow an object until Ctrl-C
  foci watch config/web
  # Wait for the next change, then download the object
  foci watch config/web --changes 1 && foci get config/web -o web.conf
  # Follow a prefix, and miss nothing between runs
  foci watch -r photos/2026/ --cursor photos.cursor --json`,
		RunE: func(c *cobra.Command, args []string) error {
			if recursive {
				bucket, prefix, _ := strings.Cut(command.WithoutScheme(args[0]), "/")
				w := prefixWatch{app: a, bucket: bucket, prefix: prefix, cursorFile: cursorFile, limit: changes}
				return guardedSession(c.Context(), a, &r, foci.Name{Bucket: bucket}, []transfer.Action{transfer.ListBucket}, func(s *client.Session) error {
					return w.run(c.Context(), s)
				})
			}
			if cursorFile != "" {
				return command.Usagef("--cursor needs -r")
			}
			name, err := command.ParseName(args[0])
			if err != nil {
				return err
			}
			return guardedSession(c.Context(), a, &r, name, []transfer.Action{transfer.GetObject}, func(s *client.Session) error {
				return watch(c.Context(), a, s, name, changes)
			})
		},
	}
	r.Add(a, c)
	c.ValidArgsFunction = r.CompleteKeys
	c.Flags().IntVar(&changes, "changes", 0, "exit after this many changes; 0 runs until interrupted")
	c.Flags().BoolVarP(&recursive, "recursive", "r", false, "follow all keys that begin with the prefix")
	c.Flags().StringVar(&cursorFile, "cursor", "", "with -r: continue from the position in this `file`, and keep the file up to date")
	return c
}

// watchLine is one state of an object.
type watchLine struct {
	Key     string    `json:"key"`
	At      time.Time `json:"at"` // when this process learned of the state
	Version string    `json:"version,omitempty"`
	Size    int64     `json:"size"`
	Removed bool      `json:"removed,omitempty"`
}

func watch(ctx context.Context, a *command.App, s *client.Session, n foci.Name, changes int) error {
	shown := 0
	for c, err := range lock.Watch(ctx, s, n) {
		if err != nil {
			return err
		}
		w := watchLine{Key: n.String(), At: time.Now(), Size: c.Size, Removed: c.Removed}
		if !c.Removed {
			w.Version = c.Version.String()
		}
		err := a.Print(&w, func() error {
			if w.Removed {
				return a.Line("%s  there is no such object", command.FormatTime(w.At))
			}
			return a.Line("%s  %s  %d bytes", command.FormatTime(w.At), w.Version, w.Size)
		})
		if err != nil || shown == changes && changes > 0 {
			return err
		}
		shown++
	}
	return nil
}
