package datadir

import (
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"

	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// RunsFile lists the runs of the log; see [diskgen.History].
const RunsFile = "runs"

const (
	runsMagic    = "FOCI RUN"
	runSize      = 24
	maxRunsBytes = int64(len(runsMagic)) + diskgen.MaxRuns*runSize + 4
)

// runs is the list of runs, including the run of this open.
type runs struct {
	list     []diskgen.Run
	isStored bool
}

// BeginRun durably records that a new run continues the log. The list of runs lets an observer distinguish this
// directory from a copy of it. It does nothing if an earlier call has succeeded, or if the log is damaged. After a
// failure, the directory stays usable.
func (d *Dir) BeginRun() error {
	d.fileMu.Lock()
	defer d.fileMu.Unlock()
	r, path := d.runs.Load(), d.opts.FS.PathJoin(d.opts.Dir, RunsFile)
	if r != nil && r.isStored || d.endAtOpen.Load() == nil {
		return nil
	}
	if r == nil {
		// Treat a missing or damaged list as empty, which only weakens the detection of copies. Using a wrong list
		// would exclude a healthy disk.
		text, _ := vfs.ReadFile(d.opts.FS, path, maxRunsBytes)
		h := diskgen.History{Runs: parseRuns(text), End: d.LogEndAtOpen()}
		r = &runs{list: h.Begin(rand.Uint64() | 1)}
		d.runs.Store(r)
	}
	if err := d.opts.WriteRefusal(); err != nil {
		return err
	}
	if err := vfs.WriteFile(d.opts.FS, path, formatRuns(r.list)); err != nil {
		return err
	}
	d.runs.Store(&runs{list: r.list, isStored: true})
	return nil
}

// History returns the history of the log at the time of Open. It lists no runs before the first call of [Dir.BeginRun].
func (d *Dir) History() diskgen.History {
	h := diskgen.History{End: d.LogEndAtOpen()}
	if r := d.runs.Load(); r != nil {
		h.Runs = r.list
	}
	return h
}

// SyncPoint returns [Dir.LogEnd], and the run that has reached that position. The run is zero until [Dir.BeginRun] has succeeded,
// because a crash could leave either the old or the new list of runs.
func (d *Dir) SyncPoint() (run uint64, end wire.LogPos) {
	end = d.LogEnd()
	if r := d.runs.Load(); r != nil && r.isStored {
		run = diskgen.History{Runs: r.list}.RunAt(end)
	}
	return run, end
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func formatRuns(list []diskgen.Run) []byte {
	b := []byte(runsMagic)
	for _, r := range list {
		b = binary.LittleEndian.AppendUint64(b, r.ID)
		b = binary.LittleEndian.AppendUint64(b, r.Began.Segment)
		b = binary.LittleEndian.AppendUint64(b, uint64(r.Began.Offset))
	}
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// parseRuns returns nil if the content is damaged.
func parseRuns(b []byte) (list []diskgen.Run) {
	end := len(b) - 4
	if end < len(runsMagic) || string(b[:len(runsMagic)]) != runsMagic || (end-len(runsMagic))%runSize != 0 {
		return nil
	}
	if crc32.Checksum(b[:end], castagnoli) != binary.LittleEndian.Uint32(b[end:]) {
		return nil
	}
	for b = b[len(runsMagic):end]; len(b) > 0; b = b[runSize:] {
		began := wire.LogPos{Segment: binary.LittleEndian.Uint64(b[8:]), Offset: int64(binary.LittleEndian.Uint64(b[16:]))}
		list = append(list, diskgen.Run{ID: binary.LittleEndian.Uint64(b), Began: began})
	}
	return list
}
