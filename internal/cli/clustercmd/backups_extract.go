package clustercmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/extract"
	"github.com/foci-store/foci/internal/s3proto/ssec"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/storage/vfs"
)

const backupsExtractHelp = `Copy an object, a folder, a bucket, or a path of a file system from a backup to local files. The command
takes the newest backup unless you pass --backup or --at. It needs no running cluster if you pass
--recovery-key, and name an S3 store as s3://BUCKET[/PREFIX] with --endpoint and --secret.

The content of a folder goes into the directory TARGET. A TARGET of - means standard output. An existing
local file stays unless you pass --overwrite.

The files of a file system get everything that tar would restore for the same user, so only root restores
owners and devices. A new directory TARGET stays private, and an existing one keeps its attributes.

The command lists what it leaves out, such as a damaged object, the key ../a or the owners that the target
refuses, and then exits with status 1.

  # Get one object back
  foci backups extract /mnt/backup/repo docs/plan.txt .
  # Get a folder as it was a week ago
  foci backups extract /mnt/backup/repo photos/2026/ photos-2026 --at "7d ago"
  # Print a file of a file system, after the loss of the cluster
  foci backups extract /mnt/backup/repo home/ada/notes.txt - --recovery-key recovery.key`

func backupsExtractCommand(a *command.App) *cobra.Command {
	f := browseFlags{needsLease: true}
	var q extract.Request
	var customerKeyFile string
	c := &cobra.Command{
		Use: "extract LOCATION BUCKET[/PATH] TARGET", Short: "Copy objects or files from a backup to a local path", Long: backupsExtractHelp,
		RunE: func(c *cobra.Command, args []string) (err error) {
			if err := cmp.Or(checkLocation(args[0]), f.setPath(args[1]), command.CheckLocalPath("TARGET", args[2])); err != nil {
				return err
			}
			q.Bucket, q.Path, q.Snapshot, q.Target = f.listing.Bucket, f.listing.Prefix, f.listing.Snapshot, args[2]
			switch {
			case q.Bucket == "":
				return command.Usagef("name one bucket or file system; foci backups ls LOCATION / lists them")
			case q.Target == "":
				return command.Usagef("TARGET is empty: want a local path, or - for standard output")
			case q.Target == "-" && a.JSON:
				return command.Usagef("--json cannot be combined with the TARGET -")
			case q.Target == "-":
				q.Output = a.Stdout
			}
			if customerKeyFile != "" {
				if q.CustomerKey, err = readCustomerKey(customerKeyFile); err != nil {
					return err
				}
			}
			return f.withBrowser(a, c, args[0], func(ctx context.Context, b *backup.Browser) error { return runExtract(ctx, a, b, q) })
		},
	}
	c.Flags().StringVar((*string)(&q.Version), "version", "", "extract the version with this `ID`, from foci backups ls --versions")
	c.Flags().BoolVar(&q.Overwrite, "overwrite", false, "replace local files that differ from the backup")
	c.Flags().StringVar(&customerKeyFile, "sse-c-key", "", "`file` with the customer's key of SSE-C objects, as 32 bytes or in base64")
	f.addChoice(c)
	f.add(a, c)
	return c
}

func runExtract(ctx context.Context, a *command.App, b *backup.Browser, q extract.Request) error {
	if q.Output != nil {
		_, err := extract.Run(ctx, b, q)
		return err
	}
	began, finish := time.Now(), showBackup(a, b.Progress)
	r, err := extract.Run(ctx, b, q)
	finish()
	if err != nil {
		return err
	}
	return a.Print(r, func() error {
		return a.Line("extracted %s to %s: %v in %s; %d unchanged",
			command.Plural(int(r.Extracted), "file"), command.Printable(q.Target), settings.Size(r.Bytes), command.FormatAge(time.Since(began)), r.Unchanged)
	})
}

// readCustomerKey reads the file of --sse-c-key. Its errors omit the path, which may be the key itself.
func readCustomerKey(path string) (*ssec.CustomerKey, error) {
	const maxFile = 1 << 10
	f, err := os.Open(path)
	var content []byte
	if err == nil {
		content, err = io.ReadAll(io.LimitReader(f, maxFile))
		_ = f.Close() // The file was only read.
	}
	if err != nil {
		return nil, command.Usagef("the --sse-c-key file cannot be read: %v (the flag takes the path of a file, not the key)", vfs.Cause(err))
	}
	if key := parseCustomerKey(content); key != nil {
		return key, nil
	}
	return nil, command.Usagef("the --sse-c-key file has no key: want 32 bytes, or their base64 encoding")
}

// parseCustomerKey returns the key in the content of a file, or nil.
func parseCustomerKey(content []byte) *ssec.CustomerKey {
	text, _ := files.DecodeText(content) // The raw bytes of a key need not be text.
	text = bytes.TrimSpace(text)
	decoded, err := base64.StdEncoding.DecodeString(string(text))
	if err != nil {
		decoded = nil
	}
	return cmp.Or(ssec.KeyOf(content), ssec.KeyOf(text), ssec.KeyOf(decoded))
}
