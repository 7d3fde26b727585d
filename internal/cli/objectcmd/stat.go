package objectcmd

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/server/settings"
)

// modified returns the timestamp of a version.
func modified(v foci.Version) time.Time { return time.Unix(0, v.Time) }

// objectInfo is the output of foci stat --json.
type objectInfo struct {
	Key       string           `json:"key"`
	Version   string           `json:"version"`
	VersionID client.VersionID `json:"version_id,omitempty"` // VersionID is empty in an unversioned bucket.
	Base      string           `json:"base,omitempty"`
	Size      int64            `json:"size"`
	Appends   int              `json:"appends"`
	Modified  time.Time        `json:"modified"`
	// Encryption is omitted for an object that is not encrypted.
	Encryption client.Encryption `json:"encryption,omitzero"`
	shownMetadata
}

func statCommand(a *command.App) *cobra.Command {
	var r command.Remote
	c := &cobra.Command{
		Use:   "stat KEY",
		Short: "Print an object's size, version, time and metadata",
		Long: `Print the size, version, modification time and metadata of the object KEY (bucket/key). The metadata
may come from foci put or from an S3 client. The field base is the version of the put that the
content starts with, and appends is the number of appends since that put. The field encryption
appears if the object is encrypted at rest.

In a versioned bucket, version-id is the ID that --version and S3 clients use. The field version is
the value for --if-version, and also changes with an append or new tags.

  # Describe the object as it was yesterday
  foci stat docs/hello.txt --at yesterday
  # Print the details as JSON
  foci stat docs/hello.txt --json`,
		RunE: func(c *cobra.Command, args []string) error {
			name, err := command.ParseName(args[0])
			if err != nil {
				return err
			}
			version, err := parseSelection(c)
			if err != nil {
				return err
			}
			return guardedSession(c.Context(), a, &r, name, reading(version), func(s *client.Session) error {
				info, err := statVersion(c.Context(), s, name, version)
				if err != nil {
					return err
				}
				if info.Encryption, err = s.StoredEncryption(c.Context(), &info); err != nil {
					a.Message("cannot tell whether the content is encrypted: %s", a.ErrorText(err))
				}
				if !isVersioned(s, name.Bucket) {
					info.VersionID = ""
				}
				return printInfo(a, name, info)
			})
		},
	}
	addSelection(c, "describe")
	r.Add(a, c)
	r.AddLevels(c, false)
	return c
}

// statVersion describes the version of an object that the options select.
func statVersion(ctx context.Context, s *client.Session, n foci.Name, version client.OpenOptions) (client.Info, error) {
	if version == (client.OpenOptions{}) {
		return s.Stat(ctx, n)
	}
	obj, err := peer.With(s, peer.Options{CustomerSealed: true}).Open(ctx, n, version) // No content is shown.
	if err != nil {
		return client.Info{}, err
	}
	defer obj.Close()
	return obj.Info(), nil
}

func printInfo(a *command.App, name foci.Name, info client.Info) error {
	o := objectInfo{
		Key: name.String(), Version: info.Version.String(), VersionID: info.VersionID, Size: info.Size,
		Appends: info.Appends, Modified: modified(info.Written).UTC(), Encryption: info.Encryption,
		shownMetadata: describe(&info),
	}
	if !info.Base.IsZero() {
		o.Base = info.Base.String()
	}
	return a.Print(o, func() error {
		rows := [][]string{
			{"key", command.Printable(o.Key)},
			{"size", fmt.Sprintf("%d (%v)", o.Size, settings.Size(o.Size))},
			{"version", o.Version},
		}
		if o.VersionID != "" {
			rows = append(rows, []string{"version-id", string(o.VersionID)})
		}
		if o.Base != "" {
			rows = append(rows, []string{"base", o.Base})
		}
		rows = append(rows, []string{"appends", strconv.Itoa(o.Appends)}, []string{"modified", command.FormatTime(o.Modified)})
		if !o.Encryption.IsZero() {
			rows = append(rows, []string{"encryption", o.Encryption.String()})
		}
		return a.Columns(append(rows, o.rows()...))
	})
}
