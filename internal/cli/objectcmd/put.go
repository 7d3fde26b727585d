package objectcmd

import (
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
)

func putCommand(a *command.App) *cobra.Command {
	var r command.Remote
	var when conditionFlags
	var d metadataFlags
	var noEncrypt bool
	c := &cobra.Command{
		Use:   "put KEY [FILE|-]",
		Short: "Upload a file or standard input as an object",
		Long: `Store a file or standard input as the object KEY (bucket/key), and print the new version. A missing
bucket is created. In a versioned bucket, the previous version is kept. If the object is encrypted,
the new content gets the same master key, unless you pass --encrypt or --no-encrypt.

With --if-absent, the put succeeds only if the object does not exist. With --if-version, it succeeds
only if the object still has that version, which foci stat prints. If several such puts race, one
succeeds, and the others change nothing and exit with status 1. For --fence, see foci help lock.

  # Upload a file
  foci put docs/hello.txt hello.txt
  # Upload standard input
  tar c . | foci put backup/monday.tar
  # Set the content type and user metadata
  foci put www/index.html index.html --content-type text/html --meta author=ada
  # Encrypt the object at rest
  foci put --encrypt docs/salaries.csv salaries.csv
  # Create an object only if it does not exist
  foci put --if-absent jobs/nightly/owner host.txt`,
		ValidArgsFunction: r.CompleteInput,
		RunE: func(c *cobra.Command, args []string) error {
			when, err := when.parse(c)
			if err != nil {
				return err
			}
			meta, err := d.encode()
			if err != nil {
				return err
			}
			if err := checkEncryption(&r, &transfer.Options{To: transfer.Place{Remote: true}, NoEncrypt: noEncrypt}); err != nil {
				return err
			}
			return putObject(a, c, &r, args, meta, when, noEncrypt)
		},
	}
	when.add(c, "write", true)
	d.add(c)
	r.Add(a, c)
	r.AddLevels(c, true)
	addEncryption(c, &r, &noEncrypt)
	return c
}

// putObject replaces an object with a file or standard input.
func putObject(a *command.App, c *cobra.Command, r *command.Remote, args []string, meta []byte, when client.Condition, noEncrypt bool) error {
	return writeObject(a, c, r, args, func(s *client.Session, n foci.Name, in io.Reader, size int64) (client.Result, error) {
		o, err := transfer.ReplaceOptions(c.Context(), s, n, meta, noEncrypt)
		if err != nil {
			return client.Result{}, err
		}
		o.IfAbsent, o.IfVersion, o.Fence = when.IfAbsent, when.IfVersion, when.Fence
		return s.Put(c.Context(), n, in, size, o)
	})
}

func appendCommand(a *command.App) *cobra.Command {
	var r command.Remote
	var when conditionFlags
	c := &cobra.Command{
		Use:   "append KEY [FILE|-]",
		Short: "Append a file or standard input to an object",
		Long: `Append a file or standard input to the object KEY (bucket/key), and print the version of the append.
A missing object is created. Concurrent appends are never lost or duplicated, but appends that
overlap in time may be applied in either order. In a versioned bucket, an append changes the current
version, which keeps its ID.

--fence, --if-absent and --if-version make the append conditional, as they do for foci put. A
conditional append rewrites the whole content as one record with the printed version, so the content
can be at most 4 MiB.

  # Append standard input
  date | foci append logs/days.txt
  # Append a file
  foci append logs/2026.log today.log`,
		ValidArgsFunction: r.CompleteInput,
		RunE: func(c *cobra.Command, args []string) error {
			when, err := when.parse(c)
			if err != nil {
				return err
			}
			return writeObject(a, c, &r, args, func(s *client.Session, n foci.Name, in io.Reader, size int64) (client.Result, error) {
				return s.AppendIf(c.Context(), n, in, size, when)
			})
		},
	}
	when.add(c, "append", true)
	r.Add(a, c)
	r.AddLevels(c, true)
	r.AddEncrypt(c)
	return c
}

// writeResult is the output of foci put and foci append with --json.
type writeResult struct {
	Key     string `json:"key"`
	Version string `json:"version"`
	Size    int64  `json:"size"`
	Chunks  int    `json:"chunks"`

	VersionID client.VersionID `json:"version_id,omitempty"` // VersionID is empty in an unversioned bucket.
}

// writeObject implements the common part of put and append. It opens the input, calls do with a progress
// bar, and prints the new version.
func writeObject(a *command.App, c *cobra.Command, r *command.Remote, args []string, do func(*client.Session, foci.Name, io.Reader, int64) (client.Result, error)) error {
	name, err := command.ParseName(args[0])
	if err != nil {
		if info, wrong := os.Stat(args[0]); wrong == nil && !info.IsDir() {
			return command.Usagef("%s is a file: the key comes first, as in %s docs/hello.txt hello.txt", command.EscapeText(args[0]), c.CommandPath())
		}
		return err
	}
	in, size, done, err := a.Input(c.Context(), args[1:])
	if err != nil {
		return err
	}
	defer done()
	return guardedSession(c.Context(), a, r, name, []transfer.Action{transfer.PutObject}, func(s *client.Session) error {
		creates, err := prepareBucket(c.Context(), s, name.Bucket)
		if err != nil {
			return err
		}
		bar := a.Bar(args[0], size)
		res, err := do(s, name, bar.Reader(in), size)
		bar.Done()
		if err != nil {
			return err
		}
		if creates {
			reportNewBucket(a, name.Bucket)
		}
		return a.Print(writeResult{name.String(), res.Version.String(), res.Size, res.Chunks, res.VersionID}, func() error {
			if res.VersionID != "" && c.Name() != "append" { // An append keeps the version ID.
				return a.Line("%s", res.VersionID)
			}
			return a.Line("%v", res.Version)
		})
	})
}
