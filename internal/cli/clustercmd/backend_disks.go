package clustercmd

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
)

// diskFlags are the flags that describe a new disk, except for its directory.
type diskFlags struct {
	command *cobra.Command
	group   uint32
	weight  weightFlag
	limit   string
}

func (d *diskFlags) add(c *cobra.Command) {
	d.command = c
	c.Flags().Uint32Var(&d.group, "group", 0, "group that the backend joins; omit it for automatic placement")
	c.Flags().Var(&d.weight, "weight", "relative weight, which sets the backend's share of its group (default 100)")
	c.Flags().StringVar(&d.limit, "limit", "none", "with automatic placement, use at most this `size` of the disk, such as 2TB")
}

// disk validates the flags for a cluster.
func (d *diskFlags) disk(l *topology.LayoutStatus, dir string) (topology.Disk, error) {
	limit, err := layout.ParseLimit(d.limit)
	switch {
	case err != nil:
		err = command.Usagef("--limit: %w", err)
	case limit != 0 && (!l.Automatic || d.group != 0):
		err = command.Usagef("--limit needs automatic placement, and excludes --group: use --weight, or see foci help layout placement")
	case l.Automatic && d.group == 0 && d.command.Flags().Changed("group"):
		err = command.Usagef("group numbers start at 1: omit --group to let Foci place the data")
	case l.Automatic && d.group == 0 && d.weight != 0:
		err = command.Usagef("an automatically placed disk has no weight: omit --weight, or use --limit")
	}
	return topology.Disk{Group: foci.Group(d.group), Dir: dir, Weight: uint32(d.weight), Limit: limit}, err
}

func backendLimit(a *command.App) *cobra.Command {
	return changeBackend(a, &cobra.Command{
		Use:   "limit ID SIZE|none",
		Short: "Limit how much of a disk Foci uses",
		Long: `Set how much of a disk Foci may use, for example because other data shares the file system. Foci
treats the limit as the size of the disk, and moves data accordingly. The disk refuses writes while it
is at or above its limit. This command needs automatic placement.

  # Use at most 2 TB, and wait until the data has moved
  foci backend limit 3f1c 2TB --wait
  # Use the whole disk
  foci backend limit 3f1c none`,
	}, func(b *topology.LayoutBackend, q *topology.Request, args []string) error {
		limit, err := layout.ParseLimit(args[0])
		if err != nil {
			return command.Usagef("%w; to remove the limit, write none", err)
		}
		q.Limits = map[foci.BackendID]int64{b.ID: limit}
		return nil
	})
}

// shareOfDisk returns a planned disk's fraction of all planned slots.
func shareOfDisk(l *topology.LayoutStatus, disk foci.BackendID) float64 {
	var own, all float64
	for i := range l.Backends {
		b := &l.Backends[i]
		if !b.Disk.IsZero() {
			all += b.Share
		}
		if b.Disk == disk {
			own += b.Share
		}
	}
	return own / cmp.Or(all, 1)
}

// backendColumns returns the first columns of a table of backends or disks, and a function that fills them. The table
// has columns only for the kinds of placement that the cluster uses.
func backendColumns(l *topology.LayoutStatus) (header string, cells func(*topology.LayoutBackend) []string) {
	isManual := func(b topology.LayoutBackend) bool { return !l.Automatic || b.Disk.IsZero() }
	hasGroups := slices.ContainsFunc(l.Backends, isManual)
	hasSizes := l.Automatic || slices.ContainsFunc(l.Backends, func(b topology.LayoutBackend) bool { return b.Limit != 0 })
	header = "DISK NODE"
	if hasGroups {
		header = "BACKEND NODE GROUP WEIGHT"
	}
	if hasSizes {
		header += " SIZE LIMIT"
	}
	sizeText := func(bytes int64) string {
		if bytes == 0 {
			return "-"
		}
		return display.Size(bytes).String()
	}
	return header + " SHARE", func(b *topology.LayoutBackend) []string {
		group, weight, share := strconv.Itoa(int(b.Group)), strconv.Itoa(int(b.Weight)), b.Share
		if !isManual(*b) {
			group, weight, share = "auto", "-", shareOfDisk(l, b.ID)
		}
		row := []string{b.ID.Short(), b.Name}
		if hasGroups {
			row = append(row, group, weight)
		}
		if hasSizes {
			row = append(row, sizeText(b.Size), sizeText(b.Limit))
		}
		return append(row, percent(share))
	}
}
