package clustercmd

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/server/settings"
)

func usageCommand(a *command.App) *cobra.Command {
	var byBackend, bySpace bool
	c := a.QueryCommand(&cobra.Command{
		Use:   "usage",
		Short: "Show the space used by objects, old versions, uploads and garbage",
		Long: `Show the space that each bucket uses, and what fills the disks.

  OBJECTS, LIVE  number and size of the current objects
  VERSIONS, OLD  number and size of the noncurrent versions and delete markers
  UPLOADS        chunks of unfinished uploads
  CHUNKS         all chunks, including garbage
  STORED         size after compression
  DISK, RATIO    size of all copies and shards, in total and per byte of content
  WAITING        content that has yet to be converted
  MISSING        shards that have to be rebuilt
  TOLERATES      further disks or nodes that may fail

LIVE, OLD and UPLOADS are the sizes of one replica, and count towards the quota. With --backends, LOG is
the size of a backend's log, and GARBAGE is the part that is replaced or deleted.

  # Show the usage of each bucket
  foci usage
  # Show the garbage and the free space of each disk
  foci usage --backends`,
	}, func(ctx context.Context, cl *client.Client) error {
		if byBackend {
			return backendUsage(ctx, a, cl)
		}
		return showUsage(ctx, a, cl, bySpace)
	})
	c.Flags().BoolVar(&byBackend, "backends", false, "show one row for each backend instead of each bucket")
	c.Flags().BoolVar(&bySpace, "space", false, "show only what fills the disks, and when the space returns")
	c.MarkFlagsMutuallyExclusive("backends", "space")
	return c
}

func sizeCell[T int64 | uint64](n T) string { return settings.Size(n).String() }

func showUsage(ctx context.Context, a *command.App, cl *client.Client, onlySpace bool) error {
	s := cl.Session(client.SessionOptions{})
	all, err := s.Usages(ctx)
	if err != nil {
		return err
	}
	redundancies, err := bucketlayout.Redundancies(ctx, s)
	if err != nil {
		a.Message("cannot determine the redundancy of the buckets: %v", err)
	}
	if !onlySpace {
		if err := bucketUsages(a, all, redundancies); err != nil || a.JSON {
			return err
		}
	}
	nodes, err := peer.Nodes(ctx, cl)
	mayNotSee := errors.Is(err, foci.Denied) || !slices.ContainsFunc(nodes, func(n peer.NodeStatus) bool { return n.Node != nil })
	switch {
	case mayNotSee && !onlySpace:
		return nil
	case err != nil:
		return err
	case !onlySpace:
		if err := a.Line(""); err != nil {
			return err
		}
	}
	return spaceUsage(ctx, a, cl, nodes, all, redundancies)
}

func bucketUsages(a *command.App, all map[string]client.Usage, redundancies map[string]bucketlayout.Redundancy) error {
	isCompressed := slices.ContainsFunc(slices.Collect(maps.Values(all)), func(u client.Usage) bool { return u.StoredBytes < u.TotalBytes() })
	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		u := all[name]
		var r *bucketlayout.Redundancy
		if known, ok := redundancies[name]; ok {
			r = &known
		}
		if a.JSON {
			line := struct {
				Bucket string `json:"bucket"`
				client.Usage
				Redundancy *bucketlayout.Redundancy `json:"redundancy,omitempty"`
			}{name, u, r}
			a.PrintItem(line)
			continue
		}
		if u.Estimated {
			a.Message("bucket %s: the numbers are estimates, because some disks are down or are receiving data", name)
		}
		row := []string{
			name, strconv.FormatInt(u.Objects, 10), sizeCell(u.Bytes), strconv.FormatInt(u.Versions, 10), sizeCell(u.VersionBytes),
			sizeCell(u.UploadBytes), sizeCell(u.ChunkBytes),
		}
		if isCompressed {
			row = append(row, sizeCell(u.StoredBytes))
		}
		rows = append(rows, append(row, redundancyCells(a, name, r)...))
	}
	header := "BUCKET OBJECTS LIVE VERSIONS OLD UPLOADS CHUNKS"
	if isCompressed {
		header += " STORED"
	}
	return a.Table(header+" CODE DISK RATIO WAITING MISSING TOLERATES", rows)
}

// redundancyCells returns the last cells of a bucket's row, and prints the bucket's problems. The redundancy may be nil.
func redundancyCells(a *command.App, bucket string, r *bucketlayout.Redundancy) []string {
	if r == nil {
		return slices.Repeat([]string{"-"}, 6)
	}
	for _, problem := range topology.RedundancyProblems(bucket, r) {
		a.Message("bucket %s: %s", bucket, problem)
	}
	return []string{
		topology.CodeText(r), sizeCell(r.DiskBytes), topology.RatioText(r), sizeCell(r.WaitingBytes), strconv.FormatInt(r.MissingShards, 10),
		topology.ToleranceText(r.Tolerance),
	}
}

func backendUsage(ctx context.Context, a *command.App, cl *client.Client) error {
	nodes, err := peer.Nodes(ctx, cl)
	if err != nil {
		return err
	}
	isCompressed := slices.ContainsFunc(nodes, func(n peer.NodeStatus) bool {
		return n.Node != nil && slices.ContainsFunc(n.Node.Backends, func(b report.BackendReport) bool { return b.SavedBytes > 0 })
	})
	var rows [][]string
	for _, n := range nodes {
		if n.Node == nil {
			a.Message("node %s does not respond: %s", n.Name, n.Error)
			continue
		}
		for _, b := range n.Node.Backends {
			if a.JSON {
				line := struct {
					Node string `json:"node"`
					report.BackendReport
				}{n.Name, b}
				a.PrintItem(line)
			}
			row := []string{
				b.ID.Short(), n.Name, strconv.Itoa(int(b.Group)), sizeCell(b.ObjectBytes), sizeCell(b.VersionBytes), sizeCell(b.ChunkBytes),
				sizeCell(b.LogBytes), sizeCell(b.GarbageBytes), sizeCell(b.Free), sizeCell(b.ShardBytes), strconv.FormatInt(b.MissingShards, 10),
			}
			if isCompressed {
				row = append(row, sizeCell(b.StoredBytes), sizeCell(b.SavedBytes))
			}
			rows = append(rows, row)
		}
	}
	header := "BACKEND NODE GROUP LIVE OLD CHUNKS LOG GARBAGE FREE SHARDS MISSING"
	if isCompressed {
		header += " STORED SAVED"
	}
	return a.Table(header, rows)
}
