package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/timearg"
	"github.com/foci-store/foci/internal/server/settings"
)

// addAt adds the flag that chooses a backup by its time.
func addAt(c *cobra.Command) {
	c.Flags().String("at", "", "take the newest backup that began at or before this `TIME`, such as \"2026-12-26 14:05\" or \"2h ago\"")
}

// choice returns the backup that --backup and --at select.
func (f *backupFlags) choice(c *cobra.Command, bucket string) (q backup.Choice, err error) {
	q = backup.Choice{ID: f.id, Bucket: bucket}
	if !c.Flags().Changed("at") {
		return q, nil
	}
	if f.id != "" {
		return q, command.Usagef("--at and --backup cannot be combined")
	}
	if q.At, err = timearg.ParsePast(c.Flag("at").Value.String(), time.Now()); err != nil {
		return q, command.Usagef("--at %v", err)
	}
	return q, nil
}

// choose opens a backup of a location.
func (l location) choose(ctx context.Context, q backup.Choice) (backup.Source, error) {
	if l.dir == "" {
		return backup.Choose(ctx, l.store, q)
	}
	from, err := l.open(ctx, q.ID)
	if err != nil {
		return nil, err
	}
	if began := backup.Summarize(from).Began; !q.At.IsZero() && began.Truncate(time.Second).After(q.At) {
		return nil, &foci.Error{Kind: foci.NotFound, Where: l.dir, Msg: "the directory's only backup began later, at " + command.FormatTime(began), Fix: "leave out --at, or choose another directory"}
	}
	return from, nil
}

// announceBackup says which backup a command reads.
func announceBackup(a *command.App, verb string, from backup.Source, at time.Time) {
	r := backup.Summarize(from)
	a.Message("%s backup %s of cluster %s, which began at %s", verb, r.Backup, command.Printable(r.Cluster), command.FormatTime(r.Began))
	if !at.IsZero() && r.Ended.Truncate(time.Second).After(at) {
		a.Message("that backup ran until %s, so it may contain changes from after %s", command.FormatTime(r.Ended), command.FormatTime(at))
	}
}

// browseFlags are the flags of the commands that look into a backup.
type browseFlags struct {
	backupFlags
	// needsLease is set by a command that may read a backup for a long time.
	needsLease    bool
	masterKeyFile string
	listing       backup.Listing
}

func (f *browseFlags) add(a *command.App, c *cobra.Command) {
	c.Flags().StringVar(&f.masterKeyFile, "master-key-file", "", "the cluster's master key `file`, for the encrypted objects in a plain repository or a single backup")
	f.backupFlags.add(a, c)
}

// addChoice adds the flags of the commands that read one backup.
func (f *browseFlags) addChoice(c *cobra.Command) {
	c.Flags().StringVar(&f.listing.Snapshot, "snapshot", "", "read the snapshot with this `name` of a file system")
	f.addID(c)
	addAt(c)
}

// setPath parses BUCKET[/PREFIX]. A slash alone selects no bucket.
func (f *browseFlags) setPath(text string) error {
	if text == "/" {
		return nil
	}
	f.listing.Bucket, f.listing.Prefix, _ = strings.Cut(strings.TrimPrefix(command.WithoutScheme(text), "/"), "/")
	return command.Usage(foci.ValidateBucket(f.listing.Bucket))
}

// browsing holds the open location of a command that lists or reads the content of backups.
type browsing struct {
	location
	client  *client.Client
	options backup.Options
}

// browse returns a browser with all keys that the command has.
func (b *browsing) browse(ctx context.Context, from backup.Source) (_ *backup.Browser, err error) {
	o := b.options
	o.Masters, err = b.masters(ctx, from, o.Masters)
	return backup.Browse(from, b.client, o), err
}

// masters returns the given keys, which may be nil, together with the master keys that a recovery key unseals.
func (l location) masters(ctx context.Context, from backup.Source, given *keyring.Masters) (*keyring.Masters, error) {
	keys, err := l.keys(ctx, backup.Summarize(from).Backup)
	switch {
	case foci.KindOf(err) == foci.Corrupt: // Only encrypted objects need the keys, and their errors name the missing key.
		return given, nil
	case err != nil || keys == nil || keys.Masters == nil:
		return given, err
	case given == nil:
		return keys.Masters, nil
	}
	return given.Join(keys.Masters), nil
}

// withBrowsing opens a location for reading. It connects to a cluster only if the location needs one.
func (f *browseFlags) withBrowsing(a *command.App, c *cobra.Command, name string, do func(context.Context, *browsing) error) error {
	o, err := f.options(c)
	if err != nil {
		return err
	}
	for _, name := range []string{"snapshot", "master-key-file", "version", "sse-c-key"} {
		if c.Flags().Changed(name) && c.Flag(name).Value.String() == "" {
			return command.Usagef("--%s is empty: give it a value, or leave it out", name)
		}
	}
	if f.masterKeyFile != "" {
		text, err := a.ReadText(f.masterKeyFile, keyring.MaxFileSize)
		if err == nil {
			o.Masters, err = keyring.Parse(text)
		}
		if err != nil {
			return command.Usagef("--master-key-file: %v", err)
		}
	}
	return f.with(c.Context(), name, false, o.Patience, func(ctx context.Context, cl *client.Client, l location) error {
		return do(ctx, &browsing{l, cl, o})
	})
}

// withBrowser calls do with the chosen backup, and then prints the problems that the browser has met.
func (f *browseFlags) withBrowser(a *command.App, c *cobra.Command, name string, do func(context.Context, *backup.Browser) error) error {
	choice, err := f.choice(c, f.listing.Bucket)
	if err != nil {
		return err
	}
	return f.withBrowsing(a, c, name, func(ctx context.Context, l *browsing) error {
		choice.Own = l.client
		from, err := l.choose(ctx, choice)
		if err != nil {
			return err
		}
		announceBackup(a, "reading", from, choice.At)
		b, err := l.browse(ctx, from)
		if err != nil {
			return err
		}
		read := func() error { return reportProblems(a, b, do(ctx, b)) }
		if f.needsLease {
			return withLease(ctx, a, from, read)
		}
		return read()
	})
}

// reportProblems prints a browser's warnings and failures, and returns the command's error.
func reportProblems(a *command.App, b *backup.Browser, err error) error {
	r, incomplete := b.Report()
	for _, text := range slices.Concat(r.Warnings, slices.Compact(r.Failures)) {
		a.Message("%s", command.Printable(text))
	}
	return cmp.Or(err, incomplete)
}

const backupsListHelp = `List the backups of a repository, oldest first. SIZE is the size of all files that a backup needs, and
ADDED is the size of the files that it stored itself. An unfinished backup is running or was
interrupted. An incomplete backup has left something out, and a damaged backup needs a missing or
damaged file.

With a second argument, list the content of the newest backup, or of the backup that --backup or --at
selects.

The command needs no running cluster if you pass --recovery-key, and name an S3 store as
s3://BUCKET[/PREFIX] with --endpoint and --secret.

  # List the backups in an S3 store
  foci backups ls dest://offsite/backups/foci
  # List the buckets and file systems of the newest backup
  foci backups ls /mnt/backup/repo /
  # List a folder as it was a week ago
  foci backups ls /mnt/backup/repo photos/2026/ --at "7d ago"
  # List all versions of all objects in a bucket
  foci backups ls /mnt/backup/repo docs -r --versions`

func backupsListCommand(a *command.App) *cobra.Command {
	var f browseFlags
	c := &cobra.Command{
		Use: "ls LOCATION [BUCKET[/PREFIX]]", Aliases: []string{"list"}, Short: "List the backups of a repository, or the content of a backup",
		Long: backupsListHelp, Args: command.UsageArgs(cobra.RangeArgs(1, 2)),
		RunE: func(c *cobra.Command, args []string) error {
			if err := cmp.Or(checkLocation(args[0]), f.setPath(append(args, "/")[1])); err != nil {
				return err
			}
			for _, name := range []string{"recursive", "versions", "snapshot", "master-key-file"} {
				if c.Flags().Changed(name) && f.listing.Bucket == "" {
					return command.Usagef("--%s needs a BUCKET after the LOCATION", name)
				}
			}
			if len(args) == 1 && !c.Flags().Changed("backup") && !c.Flags().Changed("at") {
				return f.withBrowsing(a, c, args[0], func(ctx context.Context, l *browsing) error { return listBackups(ctx, a, l.location) })
			}
			return f.withBrowser(a, c, args[0], func(ctx context.Context, b *backup.Browser) error {
				if f.listing.Bucket != "" {
					return listItems(ctx, a, b, f.listing)
				}
				buckets, err := b.Buckets(ctx)
				if err != nil {
					return err
				}
				return printSavedBuckets(a, buckets)
			})
		},
	}
	c.Flags().BoolVarP(&f.listing.Recursive, "recursive", "r", false, "list every key instead of grouping keys into folders")
	c.Flags().BoolVar(&f.listing.Versions, "versions", false, "list all versions and delete markers")
	f.addChoice(c)
	f.add(a, c)
	return c
}

func printSavedBuckets(a *command.App, buckets []backup.BucketSummary) error {
	var rows [][]string
	for _, b := range buckets {
		row := []string{b.Name, b.Kind, "-", settings.Size(b.Stored).String()}
		if b.Kind == backup.KindBucket {
			row[2] = strconv.FormatInt(b.Objects, 10)
		}
		rows = a.List(rows, b, row)
	}
	if len(buckets) == 0 {
		a.Message("the backup has no buckets")
	}
	if len(rows) == 0 {
		return nil
	}
	return a.Table("BUCKET KIND OBJECTS STORED", rows)
}

func listItems(ctx context.Context, a *command.App, b *backup.Browser, l backup.Listing) error {
	err := b.List(ctx, l, func(item backup.Item) error {
		return a.Print(item, func() error { return a.Line("%s", itemLine(&item, l.Versions)) })
	})
	if err != nil || !b.IsFileSystem(l.Bucket) || l.Prefix != "" || l.Snapshot != "" {
		return err
	}
	snapshots, err := b.Snapshots(ctx, l.Bucket)
	var names []string
	for _, s := range snapshots {
		names = append(names, command.Printable(s.Name))
	}
	if len(names) > 0 {
		a.Message("--snapshot selects one of these snapshots: %s", strings.Join(names, ", "))
	}
	return err
}

// itemLine formats an item like foci ls.
func itemLine(item *backup.Item, versions bool) string {
	var when, size, latest string
	if !item.Modified.IsZero() {
		when = command.FormatTime(item.Modified)
	}
	switch item.Type {
	case backup.TypeObject, backup.TypeFile:
		size = strconv.FormatInt(item.Size, 10)
	case backup.TypeDeleteMarker:
		size = "deleted"
	case backup.TypeDamaged:
		size = "damaged"
	}
	if item.Latest {
		latest = "latest"
	}
	line := fmt.Sprintf("%19s  %10s  ", when, size)
	if versions {
		line += fmt.Sprintf("%-*s  %6s  ", foci.VersionLen, item.VersionID, latest)
	}
	if item.Mode != "" {
		line = fmt.Sprintf("%-11s %s", item.Mode, line)
	}
	if line += command.Printable(item.Key); item.Type == backup.TypeSymlink {
		line += " -> " + command.Printable(item.Target)
	}
	return line
}

// withLease calls read, and keeps the backup from expiring meanwhile.
func withLease(ctx context.Context, a *command.App, from backup.Source, read func() error) error {
	return backup.WithLease(ctx, from, func(err error) { a.Message("%s", command.EscapeText(err.Error())) }, read)
}
