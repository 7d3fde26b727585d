package store

import (
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// What happens to the newest segment while the node is stopped.
const (
	noDamage = iota
	cutShort
	zeroed
	deleted
	undamaged // of a kill
)

// damaged damages the end of the log that a kill has left, in a copy of the files. The
// backend must notice that, unless everything promised is there all the same.
func (p *crashPoint) damaged() error {
	if p.damage == noDamage || p.damage == undamaged {
		return nil
	}
	fs := p.fs.Clone(vfs.Crash{Keep: 100, Unit: vfs.Page})
	dir := fs.PathJoin("/backend", datadir.SegmentsDir)
	names, _ := fs.List(dir) // none: the backend was not made yet
	names = slices.DeleteFunc(names, func(n string) bool { return !strings.HasSuffix(n, ".seg") })
	if len(names) == 0 {
		return nil
	}
	newest := fs.PathJoin(dir, slices.Max(names))
	if err := p.harm(fs, newest); err != nil {
		return err
	}
	b, err := Open(testOptions(fs))
	if err != nil {
		return fmt.Errorf("open a damaged log: %w", err)
	}
	if b.reader.NotReady() == nil {
		if err := p.promise.kept(b); err != nil && foci.KindOf(err) != foci.Corrupt {
			return fmt.Errorf("damage %d of %s was not noticed: %w", p.damage, newest, err)
		}
	}
	return b.Close()
}

func (p *crashPoint) harm(fs vfs.FS, name string) error {
	b, err := vfs.ReadFile(fs, name, maxSegmentBytes)
	if err != nil {
		return err
	}
	at := p.at % uint64(len(b)+1)
	switch p.damage {
	case deleted:
		return fs.Remove(name)
	case zeroed:
		clear(b[at:])
	case cutShort:
		b = b[:at]
	}
	return vfs.WriteFile(fs, name, b)
}

const maxSegmentBytes = 1 << 20 // of a workload
