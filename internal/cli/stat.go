package cli

import (
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/settings"
)

// modified returns the timestamp of a version.
func modified(v foci.Version) time.Time { return time.Unix(0, v.Time) }

// objectInfo is the output of foci stat --json.
type objectInfo struct {
	Key      string    `json:"key"`
	Version  string    `json:"version"`
	Base     string    `json:"base,omitempty"`
	Size     int64     `json:"size"`
	Appends  int       `json:"appends"`
	Modified time.Time `json:"modified"`
	shownMetadata
}

func statCommand(a *app) *cobra.Command {
	var r remoteFlags
	c := &cobra.Command{
		Use:   "stat KEY",
		Short: "Print an object's size, version, time and metadata",
		Long: `Print the size, version, modification time and metadata of the object KEY (bucket/key). The metadata
may come from foci put or from an S3 client. The field base is the version of the put that the
content starts with, and appends is the number of appends since that put.

  # Print the details as JSON
  foci stat docs/hello.txt --json`,
		Args: usageArgs(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			name, err := parseName(args[0])
			if err != nil {
				return err
			}
			return r.session(c.Context(), a, func(s *client.Session) error {
				info, err := s.Stat(c.Context(), name)
				if err != nil {
					return err
				}
				return a.printInfo(name, info)
			})
		},
	}
	r.add(a, c)
	r.addLevels(c, false)
	return c
}

func (a *app) printInfo(name foci.Name, info client.Info) error {
	o := objectInfo{
		Key: name.String(), Version: info.Version.String(), Size: info.Size,
		Appends: info.Appends, Modified: modified(info.Version).UTC(),
		shownMetadata: describe(&info),
	}
	if !info.Base.IsZero() {
		o.Base = info.Base.String()
	}
	return a.print(o, func() error {
		rows := [][]string{
			{"key", printable(o.Key)},
			{"size", fmt.Sprintf("%d (%v)", o.Size, settings.Size(o.Size))},
			{"version", o.Version},
		}
		if o.Base != "" {
			rows = append(rows, []string{"base", o.Base})
		}
		rows = append(rows, []string{"appends", strconv.Itoa(o.Appends)}, []string{"modified", formatTime(o.Modified)})
		return a.columns(append(rows, o.rows()...))
	})
}

// historyLine is the output of foci history --json for one transaction.
type historyLine struct {
	Version string    `json:"version"`
	Op      string    `json:"op"`
	Size    int64     `json:"size"`
	Time    time.Time `json:"time"`
	Voids   string    `json:"voids,omitempty"` // Voids is the version that this entry removed.
	Void    bool      `json:"void,omitempty"`  // Void reports whether this version was removed.
}

func historyCommand(a *app) *cobra.Command {
	var r remoteFlags
	c := &cobra.Command{
		Use:   "history KEY",
		Short: "List the versions of an object, oldest first",
		Long: `List every retained put, append and removal of the object KEY (bucket/key), oldest first. Use foci
get --version to read the content as of one version, and foci rm --version to remove a version.

A removed version is marked as gone. Its removal has its own entry, which names the removed version
and is one of:

  void     an older version was removed
  restore  the current version was removed, and the previous content became current
  retract  the current version was removed, and there was no previous content

  # List the versions of an object
  foci history docs/hello.txt`,
		Args: usageArgs(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			name, err := parseName(args[0])
			if err != nil {
				return err
			}
			return r.session(c.Context(), a, func(s *client.Session) error {
				found := false
				for e, err := range s.History(c.Context(), name) {
					if err != nil {
						return err
					}
					found = true
					line := historyLine{Version: e.Version.String(), Op: e.Op.String(), Size: e.Size, Time: modified(e.Version).UTC(), Void: e.Void}
					if e.Voids != nil {
						line.Voids = e.Voids.String()
					}
					if err := a.printHistory(line); err != nil {
						return err
					}
				}
				if !found {
					return &foci.Error{Kind: foci.NotFound, Op: "history", Where: name.String(), Msg: "there is no such object"}
				}
				return nil
			})
		},
	}
	r.add(a, c)
	r.addLevels(c, false)
	return c
}

func (a *app) printHistory(l historyLine) error {
	return a.print(l, func() error {
		note := ""
		switch {
		case l.Voids != "":
			note = "  of " + l.Voids
		case l.Void:
			note = "  gone"
		}
		return a.line("%s  %s  %-7s  %d%s", l.Version, formatTime(l.Time), l.Op, l.Size, note)
	})
}
