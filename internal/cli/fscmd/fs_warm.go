package fscmd

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/mounting"
	"github.com/foci-store/foci/internal/server/settings"
)

const fsWarmHelp = `Copy files and directory trees of a mount into the mount's disk cache (see foci mount --disk-cache), so
that later reads need not fetch their content. The mount may show a file system, a snapshot or an
ordinary bucket. Content that the cache already has is verified, and is not fetched again.

The command needs only the permission to read the files. It follows no symbolic links below a PATH.
The exit status is nonzero if a file cannot be read, if encrypted content is left out, or if the files
do not fit into the cache.

  # Cache a data set before a job reads it
  foci fs warm /mnt/data/train /mnt/data/labels.csv`

func fsWarm(a *command.App) *cobra.Command {
	c := &cobra.Command{Use: "warm PATH...", Short: "Copy files of a mount into its disk cache", Long: fsWarmHelp, Args: command.UsageArgs(cobra.MinimumNArgs(1))}
	c.RunE = func(c *cobra.Command, paths []string) error {
		for _, path := range paths {
			if path == "" {
				return command.Usagef("PATH is empty: want a file or directory in a mount")
			}
			if err := command.CheckLocalPath("PATH", path); err != nil {
				return err
			}
		}
		w, err := mounting.Warm(c.Context(), paths, func(err error) { a.Message("%s", command.Printable(err.Error())) })
		if err != nil {
			return err
		}
		if err := a.Print(w, func() error {
			return a.Line("%s: %v fetched, %v already cached", command.Plural(w.Files, "file"), settings.Size(w.FetchedBytes), settings.Size(w.PresentBytes))
		}); err != nil {
			return err
		}
		switch {
		case w.Unreadable > 0:
			return foci.Errorf(foci.Invalid, "%s could not be read", command.Plural(w.Unreadable, "path"))
		case w.EncryptedBytes > 0:
			return &foci.Error{
				Kind: foci.Denied, Msg: settings.Size(w.EncryptedBytes).String() + " of encrypted content was not cached",
				Fix: "mount with --disk-cache-encrypted if the cache's disk may hold that content as plaintext",
			}
		}
		return nil
	}
	return c
}
