package objectcmd

import (
	"context"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
)

// addSelection defines --version and --at, which select an earlier version of an object. Their help texts start with
// the verb argument, such as "read".
func addSelection(c *cobra.Command, verb string) {
	c.Flags().String("version", "", verb+" the version with this `ID` instead of the current one")
	addAt(c, verb+" the version that was current at this `TIME`")
}

// parseSelection returns the version that --version or --at selects. The zero value selects the
// current version.
func parseSelection(c *cobra.Command) (o client.OpenOptions, err error) {
	version := c.Flags().Lookup("version")
	switch {
	case !version.Changed:
		o.At, err = parseAt(c)
		return o, err
	case c.Flags().Changed("at"):
		return o, command.Usagef("--version and --at cannot be combined: each selects a version")
	}
	return parseVersionID(version.Value.String())
}

// parseVersionID reads the value of --version. Any value except null is returned in the field
// Version, which also selects an entry in the history of an unversioned object.
func parseVersionID(s string) (o client.OpenOptions, err error) {
	if s == string(client.NullVersion) {
		return client.OpenOptions{VersionID: client.NullVersion}, nil
	}
	o.Version, err = parseVersion(s)
	return o, err
}

// isVersioned reports whether versioning is enabled or suspended in a bucket.
func isVersioned(s *client.Session, bucket string) bool {
	return s.Client().Bucket(bucket).Versioning != client.VersioningOff
}

// versionLine is the output of foci ls --versions --json for one version or common prefix.
type versionLine struct {
	Key          string           `json:"key"`
	Folder       bool             `json:"folder,omitempty"` // Folder marks a common prefix, whose versions are not listed.
	VersionID    client.VersionID `json:"version_id,omitempty"`
	Latest       bool             `json:"latest,omitempty"` // Latest marks the key's current version.
	DeleteMarker bool             `json:"delete_marker,omitempty"`
	Size         int64            `json:"size"`
	Modified     *time.Time       `json:"modified,omitempty"`
	Writer       foci.Writer      `json:"writer,omitzero"`
}

// listVersions prints the versions of keys. It treats an empty result as [listObjects] does.
func listVersions(ctx context.Context, a *command.App, s *client.Session, bucket string, o client.ListOptions, filter keyFilter) error {
	found := false
	s = s.With(client.SessionOptions{Writers: true})
	all := s.ListVersions(ctx, bucket, client.ListVersionsOptions{Prefix: o.Prefix, Delimiter: o.Delimiter, AfterKey: o.After, Limit: o.Limit})
	for v, err := range filter.versions(all) {
		if err != nil {
			return err
		}
		found = true
		if err := printVersion(a, &v); err != nil {
			return err
		}
	}
	if found {
		return nil
	}
	return emptyListing(ctx, s, bucket, o, filter)
}

func printVersion(a *command.App, v *client.ObjectVersion) error {
	l := versionLine{Key: v.Key, Folder: v.Prefix, VersionID: v.ID, Latest: v.Latest, DeleteMarker: v.DeleteMarker, Size: v.Size, Writer: v.Writer}
	var when, size, latest string
	if !v.Prefix {
		at := modified(v.Written).UTC()
		l.Modified, when, size = &at, command.FormatTime(at), strconv.FormatInt(v.Size, 10)
	}
	if v.DeleteMarker {
		size = "deleted"
	}
	if v.Latest {
		latest = "latest"
	}
	return a.Print(l, func() error {
		return a.Line("%19s  %10s  %-*s  %6s  %s%s", when, size, foci.VersionLen, v.ID, latest, command.Printable(v.Key), writerNote(v.Writer))
	})
}
