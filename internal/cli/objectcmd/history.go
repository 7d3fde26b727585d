package objectcmd

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
)

// historyLine is the output of foci history --json for one transaction or version.
type historyLine struct {
	Version string    `json:"version"`
	Op      string    `json:"op"`
	Size    int64     `json:"size"`
	Time    time.Time `json:"time"`
	Voids   string    `json:"voids,omitempty"` // Voids is the version that this entry removed.
	Void    bool      `json:"void,omitempty"`  // Void reports whether this version was removed.

	VersionID client.VersionID `json:"version_id,omitempty"` // VersionID is empty in an unversioned bucket.
	Writer    foci.Writer      `json:"writer,omitzero"`
}

const historyHelp = `List the history of the object KEY (bucket/key), oldest first. Use foci get --version to read one
version, and foci rm --version to delete it. An administrator also sees the writer of each entry.

In a versioned bucket, each version is a put and each delete marker is a remove. The ID null marks a
version from a time when versioning was off or suspended.

In other buckets, the deletion of a version has its own entry:

  void     an older version was removed
  restore  the current version was removed, and the previous content became current
  retract  the current version was removed, and there was no previous content

  # List the versions of an object
  foci history docs/hello.txt`

func historyCommand(a *command.App) *cobra.Command {
	var r command.Remote
	c := &cobra.Command{
		Use:   "history KEY",
		Short: "List the versions of an object, oldest first",
		Long:  historyHelp,
		RunE: func(c *cobra.Command, args []string) error {
			name, err := command.ParseName(args[0])
			if err != nil {
				return err
			}
			return guardedSession(c.Context(), a, &r, foci.Name{Bucket: name.Bucket}, []transfer.Action{transfer.ListBucketVersions}, func(s *client.Session) error {
				s = s.With(client.SessionOptions{Writers: true})
				if isVersioned(s, name.Bucket) {
					return versionHistory(c.Context(), a, s, name)
				}
				return showHistory(c.Context(), a, s, name, func(foci.Version) client.VersionID { return "" })
			})
		},
	}
	r.Add(a, c)
	r.AddLevels(c, false)
	return c
}

// showHistory prints an object's history. idOf returns the version ID of an entry.
func showHistory(ctx context.Context, a *command.App, s *client.Session, name foci.Name, idOf func(foci.Version) client.VersionID) error {
	found := false
	for e, err := range s.History(ctx, name) {
		if err != nil {
			return err
		}
		found = true
		if err := printHistory(a, historyLineOf(e, idOf(e.Version))); err != nil {
			return err
		}
	}
	if !found {
		return noHistory(name)
	}
	return nil
}

func noHistory(name foci.Name) error {
	return &foci.Error{Kind: foci.NotFound, Op: "history", Where: name.String(), Msg: "there is no such object"}
}

// versionHistory prints the versions of an object in a versioned bucket.
func versionHistory(ctx context.Context, a *command.App, s *client.Session, name foci.Name) error {
	var newest []client.ObjectVersion
	for v, err := range s.Versions(ctx, name) {
		if err != nil {
			return err
		}
		if newest = append(newest, v); len(newest) == 2 {
			break
		}
	}
	switch len(newest) {
	case 0:
		return noHistory(name)
	case 1:
		// The object may be unchanged since versioning was enabled. Session.History would then list its
		// retained transactions, which are not versions.
		v, op := newest[0], client.OpPut
		if v.DeleteMarker {
			op = client.OpRemove
		}
		return printHistory(a, historyLineOf(client.HistoryEntry{Version: v.Cursor, Op: op, Size: v.Size, Writer: v.Writer}, v.ID))
	}
	null, err := s.StatVersion(ctx, name, client.NullVersion)
	if err != nil && foci.KindOf(err) != foci.NotFound {
		return err
	}
	return showHistory(ctx, a, s, name, func(v foci.Version) client.VersionID {
		if v == null.Cursor {
			return client.NullVersion
		}
		return client.VersionID(v.String())
	})
}

func historyLineOf(e client.HistoryEntry, id client.VersionID) historyLine {
	l := historyLine{Version: e.Version.String(), Op: e.Op.String(), Size: e.Size, Time: modified(e.Version).UTC(), Void: e.Void, VersionID: id, Writer: e.Writer}
	if e.Voids != nil {
		l.Voids = e.Voids.String()
	}
	return l
}

// writerNote returns the end of a line that names a writer, or "" if the writer is unknown.
func writerNote(w foci.Writer) string {
	if w.IsZero() {
		return ""
	}
	return "  by " + w.String()
}

func printHistory(a *command.App, l historyLine) error {
	note := ""
	switch {
	case l.Voids != "":
		note = "  of " + l.Voids
	case l.Void:
		note = "  gone"
	}
	note += writerNote(l.Writer)
	return a.Print(l, func() error {
		return a.Line("%-*s  %s  %-7s  %d%s", foci.VersionLen, cmp.Or(string(l.VersionID), l.Version), command.FormatTime(l.Time), l.Op, l.Size, note)
	})
}
