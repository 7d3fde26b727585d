package cli

import (
	"context"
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

func statCommand(a *app) *cobra.Command {
	var r remoteFlags
	c := &cobra.Command{
		Use:   "stat KEY",
		Short: "Print an object's size, version, time and metadata",
		Long: `Print the size, version, modification time and metadata of the object KEY (bucket/key). The metadata
may come from foci put or from an S3 client. The field base is the version of the put that the
content starts with, and appends is the number of appends since that put. The field encryption
appears if the object is encrypted at rest.

In a versioned bucket, version-id is the ID that --version and S3 clients use. The field version is
the value for --if-version, and also changes with an append or new tags.

` + atHelp + `

  # Describe the object as it was yesterday
  foci stat docs/hello.txt --at yesterday
  # Print the details as JSON
  foci stat docs/hello.txt --json`,
		Args: usageArgs(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			name, err := parseName(args[0])
			if err != nil {
				return err
			}
			version, err := parseSelection(c)
			if err != nil {
				return err
			}
			return r.session(c.Context(), a, func(s *client.Session) error {
				info, err := statVersion(c.Context(), s, name, version)
				if err != nil {
					return err
				}
				if !isVersioned(s, name.Bucket) {
					info.VersionID = ""
				}
				return a.printInfo(name, info)
			})
		},
	}
	addSelection(c, "describe")
	r.add(a, c)
	r.addLevels(c, false)
	return c
}

// statVersion describes the version of an object that the options select.
func statVersion(ctx context.Context, s *client.Session, n foci.Name, version client.OpenOptions) (client.Info, error) {
	if version == (client.OpenOptions{}) {
		return s.Stat(ctx, n)
	}
	obj, err := s.With(client.SessionOptions{CustomerSealed: true}).Open(ctx, n, version) // No content is shown.
	if err != nil {
		return client.Info{}, err
	}
	defer obj.Close()
	return obj.Info(), nil
}

func (a *app) printInfo(name foci.Name, info client.Info) error {
	o := objectInfo{
		Key: name.String(), Version: info.Version.String(), VersionID: info.VersionID, Size: info.Size,
		Appends: info.Appends, Modified: modified(info.Written).UTC(), Encryption: info.Encryption,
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
		if o.VersionID != "" {
			rows = append(rows, []string{"version-id", string(o.VersionID)})
		}
		if o.Base != "" {
			rows = append(rows, []string{"base", o.Base})
		}
		rows = append(rows, []string{"appends", strconv.Itoa(o.Appends)}, []string{"modified", formatTime(o.Modified)})
		if !o.Encryption.IsZero() {
			rows = append(rows, []string{"encryption", o.Encryption.String()})
		}
		return a.columns(append(rows, o.rows()...))
	})
}
