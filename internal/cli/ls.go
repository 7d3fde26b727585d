package cli

import (
	"context"
	"encoding/hex"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// listLine is the output of foci ls --json for one key or common prefix.
type listLine struct {
	Key      string     `json:"key"`
	Folder   bool       `json:"folder,omitempty"` // Folder marks a common prefix, whose keys are not listed.
	Size     int64      `json:"size"`
	Version  string     `json:"version,omitempty"`
	Modified *time.Time `json:"modified,omitempty"`
	Hash     string     `json:"hash,omitempty"` // Hash covers content and metadata. It is empty if the object has appends.
}

func lsCommand(a *app) *cobra.Command {
	var r remoteFlags
	var recursive bool
	var after string
	var limit int
	c := &cobra.Command{
		Use:   "ls [BUCKET[/PREFIX]]",
		Short: "List the keys of a bucket, in order",
		Long: `List the keys that start with PREFIX, in order. Keys that are equal up to the next slash are shown
as one folder, unless you pass -r. The listing includes every write that completed before it
started. Without a bucket, the command lists the buckets, like foci bucket ls.

A key that contains control characters, such as a newline, is quoted even when the output is a pipe,
so each line is exactly one key. In scripts, use --json, which prints keys unchanged. The exit
status is 3 if no key matches.

  # List the top level of a bucket
  foci ls docs
  # List every key below a prefix as JSON
  foci ls -r pictures/2026/ --json`,
		Args: usageArgs(cobra.MaximumNArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			bucket, prefix, _ := strings.Cut(withoutScheme(append(args, "")[0]), "/")
			if bucket == "" && prefix == "" {
				return r.session(c.Context(), a, func(s *client.Session) error { return a.buckets(c.Context(), s) })
			}
			if err := foci.ValidateBucket(bucket); err != nil {
				return usage(err)
			}
			if limit < 0 {
				return usagef("--limit %d: want 0 or more", limit)
			}
			o := client.ListOptions{Prefix: prefix, After: after, Limit: limit}
			if !recursive {
				o.Delimiter = "/"
			}
			return r.session(c.Context(), a, func(s *client.Session) error { return a.list(c.Context(), s, bucket, o) })
		},
	}
	c.Flags().BoolVarP(&recursive, "recursive", "r", false, "list every key instead of grouping keys into folders")
	c.Flags().StringVar(&after, "after", "", "begin after this key")
	c.Flags().IntVar(&limit, "limit", 0, "maximum number of entries to list; 0 means no limit")
	r.add(a, c)
	r.addLevels(c, false)
	return c
}

// list prints keys. An empty result is an error, because it usually means a mistyped name. The
// exceptions are an empty bucket that exists and a listing with --after.
func (a *app) list(ctx context.Context, s *client.Session, bucket string, o client.ListOptions) error {
	found := false
	for item, err := range s.List(ctx, bucket, o) {
		if err != nil {
			return err
		}
		found = true
		if err := a.printItem(item); err != nil {
			return err
		}
	}
	if found || o.After != "" || o.Prefix == "" && s.Client().HasBucket(bucket) {
		return nil
	}
	return noneBelow(bucket + "/" + o.Prefix)
}

func noneBelow(prefix string) error {
	return foci.Errorf(foci.NotFound, "there is no object below %s%s", printable(prefix), patternHint(prefix))
}

func (a *app) printItem(i client.Item) error {
	l := listLine{Key: i.Key, Folder: i.Prefix, Size: i.Size}
	if !i.Prefix {
		at := i.Modified.UTC()
		l.Version, l.Modified = i.Version.String(), &at
		if i.Hash != [16]byte{} {
			l.Hash = hex.EncodeToString(i.Hash[:])
		}
	}
	return a.print(l, func() error {
		if i.Prefix {
			return a.line("%19s  %10s  %s", "", "", printable(i.Key))
		}
		return a.line("%s  %10d  %s", formatTime(i.Modified), i.Size, printable(i.Key))
	})
}
