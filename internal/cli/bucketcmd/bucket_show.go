package bucketcmd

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
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/server/settings"
)

func bucketList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the buckets with their settings and sizes",
		Long: `List the buckets that have objects or were created, also by an S3 client. OBJECTS and SIZE describe
the current objects. They come from counters, and are "-" if you have no right to the bucket or its
nodes do not respond. foci bucket stat also shows older versions and unfinished uploads. KIND is
"file system" for a bucket that foci fs create made, "export" for one that foci fs export add made,
and otherwise "objects".

ENCRYPTION names the master key that encrypts new objects by default. LOCK is the state of object
lock: off, enabled, or the default retention. COMPRESSION appears if a bucket compresses new objects.

  # Print a table
  foci bucket ls
  # Print one JSON object per bucket
  foci bucket ls --json`,
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, _ []string) error {
		return r.Session(c.Context(), a, func(s *client.Session) error { return PrintBuckets(c.Context(), a, s) })
	})
}

// bucketInfo is the JSON output of foci bucket ls and stat. Usage is nil if it is not known.
type bucketInfo struct {
	client.Bucket
	*client.Usage
	GroupChange *bucketlayout.GroupChange `json:"group_change,omitempty"` // Only stat sets GroupChange.
	Redundancy  *bucketlayout.Redundancy  `json:"redundancy,omitempty"`   // Only stat sets Redundancy.
	Public      bool                      `json:"public,omitempty"`       // Only ls sets Public.
}

// PrintBuckets prints all buckets.
func PrintBuckets(ctx context.Context, a *command.App, s *client.Session) error {
	usages, usageErr := s.Usages(ctx)
	public, err := catalog.New(s, time.Now).PublicBuckets(ctx)
	if err != nil && foci.KindOf(err) != foci.Denied { // Only administrators can list the settings.
		a.Message("cannot determine which buckets are public: %v", err)
	}
	var rows [][]string
	isAutomatic := s.Client().Bucket("").Automatic
	for b, err := range s.Buckets(ctx) {
		if err != nil {
			return err
		}
		info := bucketInfo{Bucket: b, Public: public[b.Name]}
		switch u, known := usages[b.Name]; {
		case b.Export != nil: // An export shows no usage, because counting its files would read the whole tree.
		case known:
			info.Usage = &u
		case usageErr == nil:
			info.Usage = omittedUsage(ctx, s, &b)
		}
		if a.PrintItem(info) {
			continue
		}
		if b.Unknown != "" {
			a.Message("cannot determine whether bucket %s has objects or keeps versions: %s", b.Name, b.Unknown)
		}
		objects, size := "-", "-"
		if u := info.Usage; u != nil {
			objects, size = strconv.FormatInt(u.Objects, 10), settings.Size(u.Bytes).String()
		}
		placement := layout.GroupList(b.Groups)
		if isAutomatic {
			placement = redundancyText(&b)
		}
		access := "-"
		if info.Public {
			access = "public"
		}
		rows = append(rows, []string{
			b.Name, placement, bucketadmin.HistoryText(&b), bucketState(&b), versioningText(&b), objects, size, QuotaText(b.Quota), kindText(&b),
			cmp.Or(b.Encryption.Key, "-"), bucketadmin.LockText(b.ObjectLock), codeText(b.Erasure), cmp.Or(string(b.Compression), "-"), access,
		})
	}
	if usageErr != nil {
		a.Message("cannot determine the sizes of the buckets: %v", usageErr)
	}
	header := "BUCKET GROUPS HISTORY STATE VERSIONING OBJECTS SIZE QUOTA KIND ENCRYPTION LOCK"
	if isAutomatic {
		header = strings.Replace(header, "GROUPS", "REDUNDANCY", 1)
	}
	return PrintTable(a, header, rows, "CODE", "COMPRESSION", "ACCESS")
}

// PrintTable prints rows that end with optional columns. It omits an optional column in which every row has "-".
func PrintTable(a *command.App, header string, rows [][]string, optional ...string) error {
	for _, name := range optional {
		column := len(strings.Fields(header))
		if slices.ContainsFunc(rows, func(row []string) bool { return row[column] != "-" }) {
			header += " " + name
			continue
		}
		for i, row := range rows {
			rows[i] = slices.Delete(row, column, column+1)
		}
	}
	return a.Table(header, rows)
}

func codeText(e *client.BucketErasure) string {
	if e == nil {
		return "-"
	}
	return topology.CodeText(&bucketlayout.Redundancy{Code: e.Code, State: e.State})
}

// omittedUsage returns the usage of a bucket that [client.Session.Usages] has omitted. An omitted bucket is normally
// empty. If the layout lists the bucket and the client has no right to it, the usage is unknown and the result is nil.
func omittedUsage(ctx context.Context, s *client.Session, b *client.Bucket) *client.Usage {
	if !b.Creating && s.Client().HasBucket(b.Name) {
		if _, err := s.ListPage(ctx, b.Name, client.ListOptions{Limit: 1, Removed: true}); foci.KindOf(err) == foci.Denied {
			return nil
		}
	}
	return new(client.Usage)
}

func bucketState(b *client.Bucket) string {
	switch {
	case b.Creating:
		return "creating"
	case b.Unknown != "":
		return "unknown"
	case b.Migrating:
		return "migrating"
	}
	return "ready"
}

func kindText(b *client.Bucket) string {
	switch {
	case b.FileSystem:
		return "file system"
	case b.Export != nil:
		return "export"
	}
	return "objects"
}

// ExportText describes the definition of an export.
func ExportText(e *client.Export) string {
	return fmt.Sprintf("%s:%s as user %d and group %d", e.FileSystem, command.Printable(e.Directory), e.UID, e.GID)
}

func versioningText(b *client.Bucket) string { return cmp.Or(string(b.Versioning), "off") }

// QuotaText formats the limits of a quota. It returns "none" for nil.
func QuotaText(q *client.Quota) string {
	if q == nil {
		return "none"
	}
	var limits []string
	if q.Bytes > 0 {
		limits = append(limits, settings.Size(q.Bytes).String())
	}
	if q.Objects > 0 {
		limits = append(limits, strconv.FormatInt(q.Objects, 10)+" objects")
	}
	return strings.Join(limits, ", ")
}

func bucketStat(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "stat BUCKET",
		Short: "Print a bucket's settings and size",
		Long: `Print a bucket's replicas, history limit, versioning state and quota, and the number and size of
its objects, older versions and unfinished uploads. The figures come from counters, so the command
is fast for a bucket of any size. They may lack the latest writes.

The last lines show the erasure code, the size of all copies and shards, the content that waits for
conversion, the shards that have to be rebuilt, and how many more disks or nodes may fail before an
object cannot be read. That number includes the default groups, which store the users and settings
that S3 needs. Backends on the same physical disk count as one disk.

  # Print the figures as JSON
  foci bucket stat photos --json`,
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		name, err := ParseName(args[0])
		if err != nil {
			return err
		}
		return r.Session(c.Context(), a, func(s *client.Session) error { return statBucket(c.Context(), a, s, name) })
	})
}

func statBucket(ctx context.Context, a *command.App, s *client.Session, name string) error {
	b, err := s.StatBucket(ctx, name)
	if err == nil && b.Export != nil {
		return a.Print(bucketInfo{Bucket: b}, func() error {
			return a.Columns([][]string{{"bucket", b.Name}, {"state", bucketState(&b)}, {"kind", kindText(&b)}, {"shows", ExportText(b.Export)}})
		})
	}
	var u client.Usage
	if err == nil && !b.Creating {
		u, err = s.Usage(ctx, name)
	}
	if err != nil {
		return err
	}
	change := bucketlayout.BucketGroupChange(ctx, s.Client(), name)
	var redundancy *bucketlayout.Redundancy
	if !b.Creating {
		if r, err := bucketlayout.RedundancyOf(ctx, s, name); err != nil {
			a.Message("cannot determine the redundancy: %v", err)
		} else {
			redundancy = &r
		}
	}
	return a.Print(bucketInfo{b, &u, change, redundancy, false}, func() error {
		if u.Estimated {
			a.Message("the figures are estimates, because some disks are down or are receiving data")
		}
		ExplainCompression(a, &b)
		err := a.Columns(append([][]string{
			{"bucket", b.Name},
			placementRow(&b),
			{"history", bucketadmin.HistoryText(&b)},
			{"state", bucketState(&b)},
			{"objects", strconv.FormatInt(u.Objects, 10)},
			{"size", sizeText(u.Bytes)},
			{"versioning", versioningText(&b)},
			{"old versions", strconv.FormatInt(u.Versions, 10)},
			{"size of old versions", sizeText(u.VersionBytes)},
			{"size of uploads", sizeText(u.UploadBytes)},
			{"quota", QuotaText(b.Quota)},
			{"kind", kindText(&b)},
			{"encryption", b.Encryption.String()},
			{"compression", CompressionText(b.Compression)},
			{"object lock", bucketadmin.LockText(b.ObjectLock)},
		}, redundancyRows(a, &b, redundancy)...))
		if err != nil || change == nil {
			return err
		}
		return cmp.Or(a.Line(""), PrintGroupChange(a, change))
	})
}

func sizeText(n int64) string { return fmt.Sprintf("%d (%v)", n, settings.Size(n)) }

// redundancyRows returns the last rows of foci bucket stat, and prints the bucket's problems. The redundancy may be nil.
func redundancyRows(a *command.App, b *client.Bucket, r *bucketlayout.Redundancy) [][]string {
	if r == nil {
		return nil
	}
	for _, problem := range topology.RedundancyProblems(b.Name, r) {
		a.Message("%s", problem)
	}
	if limit := topology.DefaultGroupsLimit(b.Automatic, r.Tolerance, r.ObjectTolerance); limit != "" {
		a.Message("%s", limit)
	}
	if why, remedy := topology.SpaceAdvice(b, r); why != "" {
		a.Message("%s: %s", why, remedy)
	}
	rows := [][]string{{"code", topology.CodeText(r)}}
	if b.Erasure != nil {
		rows = append(rows, []string{"coded above", sizeText(b.Erasure.MinSize)})
	}
	return append(rows, [][]string{
		{"size on disk", sizeText(r.DiskBytes)},
		{"disk per byte", topology.RatioText(r)},
		{"waits for conversion", sizeText(r.WaitingBytes)},
		{"missing shards", strconv.FormatInt(r.MissingShards, 10)},
		{"may still fail", topology.ToleranceText(r.Tolerance)},
	}...)
}
