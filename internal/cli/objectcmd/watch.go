package objectcmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/lock"
	"github.com/foci-store/foci/internal/cli/command"
)

func watchCommand(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	var changes int
	c := &cobra.Command{
		Use:   "watch KEY",
		Short: "Show an object's changes as they happen",
		Long: `Print the current version and size of the object KEY (bucket/key), and print them again after each
change. If several changes happen in quick succession, only the last may be shown.

  # Follow an object until Ctrl-C
  foci watch config/web
  # Wait for the next change, then download the object
  foci watch config/web --changes 1 && foci get config/web -o web.conf`,
		Args: command.UsageArgs(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			name, err := command.ParseName(args[0])
			if err != nil {
				return err
			}
			return r.Session(c.Context(), a, func(s *client.Session) error { return watch(c.Context(), a, s, name, changes) })
		},
	}
	r.Add(a, c)
	c.ValidArgsFunction = r.CompleteKeys
	c.Flags().IntVar(&changes, "changes", 0, "exit after this many changes; 0 runs until interrupted")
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
