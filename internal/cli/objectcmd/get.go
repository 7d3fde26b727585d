package objectcmd

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
)

func getCommand(a *command.App) *cobra.Command {
	var r command.Remote
	var out string
	var span byteRange
	c := &cobra.Command{
		Use:   "get KEY",
		Short: "Download an object to standard output or a file",
		Long: `Write the object KEY (bucket/key) to standard output, or with -o to a file. The file appears under
its name only once it is complete. If -o names a symbolic link, the link's target is written.

With --version or --at, the command reads an earlier version. It fails if the retained history does
not reach back that far.

  # Print an object
  foci get docs/hello.txt
  # Download an object to a file
  foci get backup/monday.tar -o monday.tar
  # Read the first 512 bytes
  foci get backup/monday.tar --range 0-511 | xxd
  # Read an earlier version, as listed by foci history
  foci get docs/hello.txt --version 01k9...
  # Read the object as it was two hours ago
  foci get docs/hello.txt --at "2h ago"`,
		RunE: func(c *cobra.Command, args []string) error {
			name, err := command.ParseName(args[0])
			if err != nil {
				return err
			}
			version, err := parseSelection(c)
			if err != nil {
				return err
			}
			o := transfer.GetOptionsFor(version)
			if span.set {
				o.Offset, o.Length = span.offset, span.length
			}
			return guardedSession(c.Context(), a, &r, name, reading(version), func(s *client.Session) error {
				if out == "" || out == "-" || transfer.IsStandardOutput(out) {
					_, err := copyObject(c.Context(), a, s, name, o, a.Stdout)
					return err
				}
				return getFile(c.Context(), a, s, name, o, out)
			})
		},
	}
	c.Flags().StringVarP(&out, "out", "o", "", "file to write; - is standard output")
	addSelection(c, "read")
	c.Flags().Var(&span, "range", "inclusive byte range to read, counted from 0; 100- reads from byte 100 to the end")
	r.Add(a, c)
	r.AddLevels(c, false)
	return c
}

// copyObject writes an object's content and returns the number of bytes.
func copyObject(ctx context.Context, a *command.App, s *client.Session, n foci.Name, o client.GetOptions, w io.Writer) (int64, error) {
	obj, err := s.Get(ctx, n, o)
	if err != nil {
		return 0, err
	}
	defer obj.Close()
	bar := a.Bar(n.String(), obj.Size)
	defer bar.Done()
	return obj.WriteTo(bar.Writer(w))
}

// downloadResult is the output of foci get -o --json.
type downloadResult struct {
	Key  string `json:"key"`
	File string `json:"file"`
	Size int64  `json:"size"`
}

// getFile downloads to a temporary file next to path, and renames the file once it is complete. If
// path exists and is not a regular file, such as a pipe or device, getFile writes to it directly.
func getFile(ctx context.Context, a *command.App, s *client.Session, n foci.Name, o client.GetOptions, path string) (err error) {
	f, commit, err := transfer.Create(path)
	if err != nil {
		return foci.Errorf(foci.KindOf(err), "-o %w", err)
	}
	size, err := copyObject(ctx, a, s, n, o, f)
	if err = commit(err); err != nil || !a.JSON {
		return err
	}
	return a.Print(downloadResult{n.String(), path, size}, nil)
}

// byteRange is the value of --range. "first-last" is an inclusive range of bytes counted from 0,
// and "first-" extends to the end of the object.
type byteRange struct {
	set    bool
	offset int64
	length int64 // -1 means to the end
}

func (r *byteRange) String() string {
	switch {
	case !r.set:
		return ""
	case r.length < 0:
		return fmt.Sprintf("%d-", r.offset)
	}
	return fmt.Sprintf("%d-%d", r.offset, r.offset+r.length-1)
}

// Set parses a byte range.
func (r *byteRange) Set(s string) error {
	bad := foci.Errorf(foci.Invalid, "range %q: want FIRST-LAST or FIRST-, as byte offsets counted from 0", s)
	first, last, ok := strings.Cut(s, "-")
	if !ok {
		return bad
	}
	from, err := strconv.ParseUint(first, 10, 62)
	if err != nil {
		return bad
	}
	*r = byteRange{set: true, offset: int64(from), length: -1}
	if last == "" {
		return nil
	}
	to, err := strconv.ParseUint(last, 10, 62)
	if err != nil || to < from {
		return bad
	}
	r.length = int64(to-from) + 1
	return nil
}

// Type names the flag's value in help texts.
func (r *byteRange) Type() string { return "first-last" }

// parseVersion reads the value of --version.
func parseVersion(s string) (foci.Version, error) {
	v, err := foci.ParseVersion(s)
	if err != nil {
		return v, command.Usage(err)
	}
	if v.IsZero() {
		return v, command.Usagef("--version %s: no object has this version; omit --version to use the latest version", s)
	}
	return v, nil
}
