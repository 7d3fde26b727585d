package objectcmd

import (
	"context"
	"encoding/hex"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
)

// listLine is the output of foci ls --json for one key or common prefix.
type listLine struct {
	Key      string     `json:"key"`
	Folder   bool       `json:"folder,omitempty"` // Folder marks a common prefix, whose keys are not listed.
	Size     int64      `json:"size"`
	Version  string     `json:"version,omitempty"`
	Modified *time.Time `json:"modified,omitempty"`
	Hash     string     `json:"hash,omitempty"` // Hash covers content and metadata. It is empty if the object has appends.

	VersionID client.VersionID `json:"version_id,omitempty"` // VersionID is empty in an unversioned bucket.
}

const lsHelp = `List the keys that start with PREFIX, in order. Keys that are equal up to the next slash are shown as
one folder, unless you pass -r. The listing includes every write that completed before it started.
Without a bucket, the command lists the buckets.

A key with control characters is quoted, so each line is exactly one key. In scripts, use --json, which
prints keys unchanged.

The exit status is 3 if no key matches. With --at, the status is 1 if the history of a key does not
reach back that far.

  # List the top level of a bucket
  foci ls docs
  # List every key below a prefix as JSON
  foci ls -r pictures/2026/ --json
  # List the JPEG files in all folders
  foci ls -r pictures --include '*.{jpg,jpeg}'
  # List all versions below a prefix
  foci ls -r --versions pictures/2026/
  # List a bucket as it was two hours ago
  foci ls -r docs --at "2h ago"`

func lsCommand(a *command.App) *cobra.Command {
	var r command.Remote
	var recursive, versions bool
	var o client.ListOptions
	var patterns filterFlags
	c := &cobra.Command{
		Use:   "ls [BUCKET[/PREFIX]]",
		Short: "List the keys of a bucket, in order",
		Long:  lsHelp,
		RunE: func(c *cobra.Command, args []string) (err error) {
			if o.At, err = parseAt(c); err != nil {
				return err
			}
			filter, err := patterns.parse()
			if err != nil {
				return err
			}
			bucket, prefix, _ := strings.Cut(command.WithoutScheme(append(args, "")[0]), "/")
			switch buckets := bucket == "" && prefix == ""; {
			case versions && !o.At.IsZero():
				return command.Usagef("--versions and --at cannot be combined: --at selects one version of each key")
			case buckets && (versions || !o.At.IsZero()):
				return command.Usagef("--versions and --at apply to keys: name a BUCKET")
			case buckets && !filter.IsZero():
				return command.Usagef("--include and --exclude apply to keys: name a BUCKET")
			case buckets:
				return r.Session(c.Context(), a, func(s *client.Session) error { return bucketcmd.PrintBuckets(c.Context(), a, s) })
			}
			if err := foci.ValidateBucket(bucket); err != nil {
				return command.Usage(err)
			}
			if o.Limit < 0 {
				return command.Usagef("--limit %d: want 0 or more", o.Limit)
			}
			if o.Prefix = prefix; !recursive {
				o.Delimiter = "/"
			}
			selection := keyFilter{Filter: filter, prefix: prefix}
			if !filter.IsZero() { // The limit counts the selected entries.
				selection.limit, o.Limit = o.Limit, 0
			}
			list := listObjects
			if versions {
				list = listVersions
			}
			actions := []transfer.Action{transfer.ListAction(!versions && o.At.IsZero())}
			return guardedSession(c.Context(), a, &r, foci.Name{Bucket: bucket}, actions, func(s *client.Session) error {
				return list(c.Context(), a, s, bucket, o, selection)
			})
		},
	}
	c.Flags().BoolVarP(&recursive, "recursive", "r", false, "list every key instead of grouping keys into folders")
	c.Flags().BoolVar(&versions, "versions", false, "list all versions and delete markers")
	addAt(c, "list the keys as they were at this `TIME`")
	c.Flags().StringVar(&o.After, "after", "", "begin after this key")
	c.Flags().IntVar(&o.Limit, "limit", 0, "maximum number of entries to list; 0 means no limit")
	patterns.add(c, "list")
	r.Add(a, c)
	r.AddLevels(c, false)
	return c
}

// listObjects prints keys. After an error that concerns a single key, it lists the other keys and then fails.
func listObjects(ctx context.Context, a *command.App, s *client.Session, bucket string, o client.ListOptions, filter keyFilter) error {
	found, failed := false, false
	versioned := isVersioned(s, bucket)
	for item, err := range filter.items(s.List(ctx, bucket, o)) {
		switch found = true; {
		case err != nil && item.Key == "":
			return err
		case err != nil:
			a.PrintError(err, command.StatusFailed)
			failed = true
			continue
		case !versioned:
			item.VersionID = ""
		}
		if err := printItem(a, item); err != nil {
			return err
		}
	}
	switch {
	case failed:
		return command.ErrReported
	case found:
		return nil
	}
	return emptyListing(ctx, s, bucket, o, filter)
}

// emptyListing returns the error for a listing without results, which usually means a mistyped
// name. It returns nil for an empty bucket that exists and for a listing with --after.
func emptyListing(ctx context.Context, s *client.Session, bucket string, o client.ListOptions, filter keyFilter) error {
	switch {
	case o.After == "" && !filter.IsZero():
		return filter.noneSelected(bucket)
	case o.After != "" || o.Prefix == "" && bucketExists(ctx, s, bucket):
		return nil
	case !o.At.IsZero():
		return foci.Errorf(foci.NotFound, "there was no object below %s at %s", command.Printable(bucket+"/"+o.Prefix), command.FormatTime(o.At))
	}
	return noneBelow(bucket + "/" + o.Prefix)
}

// bucketExists reports whether a bucket is known to exist. It only chooses how to report an empty result, so it ignores errors.
func bucketExists(ctx context.Context, s *client.Session, bucket string) bool {
	exists, _ := s.BucketExists(ctx, bucket)
	return exists
}

func noneBelow(prefix string) error {
	return foci.Errorf(foci.NotFound, "there is no object below %s%s", command.Printable(prefix), patternHint(prefix))
}

func printItem(a *command.App, i client.Item) error {
	l := listLine{Key: i.Key, Folder: i.Prefix, Size: i.Size, VersionID: i.VersionID}
	if !i.Prefix {
		at := i.Modified.UTC()
		l.Version, l.Modified = i.Version.String(), &at
		if i.Hash != [16]byte{} {
			l.Hash = hex.EncodeToString(i.Hash[:])
		}
	}
	return a.Print(l, func() error {
		if i.Prefix {
			return a.Line("%19s  %10s  %s", "", "", command.Printable(i.Key))
		}
		return a.Line("%s  %10d  %s", command.FormatTime(i.Modified), i.Size, command.Printable(i.Key))
	})
}
