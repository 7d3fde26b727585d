package cli

import (
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/transfer"
)

func putCommand(a *app) *cobra.Command {
	var r remoteFlags
	var when conditionFlags
	var d description
	c := &cobra.Command{
		Use:   "put KEY [FILE|-]",
		Short: "Store a file, or standard input, as an object",
		Long: `Store a file, or standard input, as the object KEY, which is bucket/key, and print its
version. The object's earlier content is replaced, and stays in its history. A bucket comes into
being with its first object.

With --if-absent or --if-version the object is stored only if there is none, or if it is still of the
version that foci stat prints. Of several that try at once one succeeds; the others change nothing,
and exit with status 1.

With --fence the object is stored only if it has seen no greater token of that lock: see foci lock.

  foci put docs/hello.txt hello.txt
  tar c . | foci put backup/monday.tar
  foci put www/index.html index.html --content-type text/html --meta author=ada
  foci put --if-absent jobs/nightly/owner host.txt`,
		Args:              usageArgs(cobra.RangeArgs(1, 2)),
		ValidArgsFunction: r.completeInput,
		RunE: func(c *cobra.Command, args []string) error {
			when, err := when.parse(c)
			if err != nil {
				return err
			}
			meta, err := d.encode()
			if err != nil {
				return err
			}
			o := client.PutOptions{IfAbsent: when.IfAbsent, IfVersion: when.IfVersion, Fence: when.Fence, Meta: transfer.Described(meta).Meta}
			return a.write(c, &r, args, func(s *client.Session, n foci.Name, in io.Reader, size int64) (client.Result, error) {
				return s.Put(c.Context(), n, in, size, o)
			})
		},
	}
	when.add(c, "store it", true)
	d.add(c)
	r.add(a, c)
	r.addLevels(c, true)
	return c
}

func appendCommand(a *app) *cobra.Command {
	var r remoteFlags
	var when conditionFlags
	c := &cobra.Command{
		Use:   "append KEY [FILE|-]",
		Short: "Add a file, or standard input, to the end of an object",
		Long: `Add a file, or standard input, to the end of the object KEY, which is bucket/key, and print
the version of the addition. An object that does not exist starts from empty. Concurrent
appends are neither lost nor doubled; two that overlap in time may be in either order.

With --fence it adds only as foci put does. With --if-absent or --if-version it adds only if there is no such object, or if that is still of the version
that foci stat prints. The whole content then becomes one record, of at most 4 MiB, with the printed version.

  date | foci append logs/days.txt
  foci append logs/2026.log today.log`,
		Args:              usageArgs(cobra.RangeArgs(1, 2)),
		ValidArgsFunction: r.completeInput,
		RunE: func(c *cobra.Command, args []string) error {
			when, err := when.parse(c)
			if err != nil {
				return err
			}
			return a.write(c, &r, args, func(s *client.Session, n foci.Name, in io.Reader, size int64) (client.Result, error) {
				return s.AppendIf(c.Context(), n, in, size, when)
			})
		},
	}
	when.add(c, "add", true)
	r.add(a, c)
	r.addLevels(c, true)
	return c
}

// written is what put and append print with --json.
type written struct {
	Key     string `json:"key"`
	Version string `json:"version"`
	Size    int64  `json:"size"`
	Chunks  int    `json:"chunks"`
}

// write is what put and append share: the input, its progress, the output.
func (a *app) write(c *cobra.Command, r *remoteFlags, args []string, do func(*client.Session, foci.Name, io.Reader, int64) (client.Result, error)) error {
	name, err := parseName(args[0])
	if err != nil {
		if info, wrong := os.Stat(args[0]); wrong == nil && !info.IsDir() {
			return usagef("%s is a file: the key comes first, as in %s docs/hello.txt hello.txt", shown(args[0]), c.CommandPath())
		}
		return err
	}
	in, size, done, err := a.input(c.Context(), args[1:])
	if err != nil {
		return err
	}
	defer done()
	return r.session(c.Context(), a, func(s *client.Session) error {
		bar := a.bar(args[0], size)
		res, err := do(s, name, bar.reader(in), size)
		bar.done()
		if err != nil {
			return err
		}
		return a.print(written{name.String(), res.Version.String(), res.Size, res.Chunks}, func() error {
			return a.line("%v", res.Version)
		})
	})
}
