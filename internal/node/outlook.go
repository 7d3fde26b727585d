package node

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/growth"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// ExpirySource knows the certificates and credentials that the node's process uses outside the mesh.
type ExpirySource interface {
	// Served describes the certificates of the process's listeners.
	Served() []report.Expiry
	// Stored describes the credentials that the cluster keeps for other systems. It fails if their records cannot be read.
	Stored(context.Context, *peer.Peer) ([]report.Expiry, error)
}

const (
	growthFile    = "growth.json"
	maxGrowthFile = 16 << 20
	// writeTestFile is created anew for each test, because overwriting a file succeeds even without free blocks or
	// inodes.
	writeTestFile = "WRITABLE"
	// checksPerWrite is the number of checks of the node's directory from a successful test write to the next write.
	checksPerWrite = 15
	// storedExpiriesTimeout limits the reads of [ExpirySource.Stored].
	storedExpiriesTimeout = 5 * time.Second
)

// outlook collects the facts about credentials that expire and disks that fill up. Only [outlook.run] touches the disk,
// so a hung directory delays no status request.
type outlook struct {
	*env
	admin *adminService

	directory atomic.Pointer[report.DirectoryReport]
	rates     atomic.Pointer[map[foci.BackendID]int64] // rates has the known growth of the backends, in bytes per day.

	// The remaining fields belong to run.

	histories map[foci.Group]growth.History
	hour      int64      // hour is the time of the last reading.
	epoch     foci.Epoch // epoch is the layout that rates applies to, or zero if rates is outdated.
}

// run watches the node's directory and the growth of the backends until ctx ends.
func (o *outlook) run(ctx context.Context) {
	text, err := vfs.ReadFile(o.nodeDir.FS(), filepath.Join(o.cfg.Dir, growthFile), maxGrowthFile)
	if err != nil || json.Unmarshal(text, &o.histories) != nil || o.histories == nil { // A lost history only delays the forecast.
		o.histories = map[foci.Group]growth.History{}
	}
	var writeErr error
	for check := 1; ; check++ {
		o.measureDirectory(writeErr)
		o.updateRates()
		if !wait.For(ctx, o.checkInterval()) {
			return
		}
		if writeErr != nil || check%checksPerWrite == 0 {
			path := filepath.Join(o.cfg.Dir, writeTestFile)
			writeErr = cmp.Or(vfs.WriteFile(o.nodeDir.FS(), path, make([]byte, 4096)), o.nodeDir.FS().Remove(path))
		}
		o.recordGrowth()
	}
}

func (o *outlook) measureDirectory(writeErr error) {
	full, _ := filepath.Abs(o.cfg.Dir)
	d := report.DirectoryReport{Path: cmp.Or(full, o.cfg.Dir)}
	// This call bypasses o.nodeDir, where it would count as progress of a disk that is hung.
	if u, err := o.cfg.FS.GetDiskUsage(o.cfg.Dir); err == nil {
		d.Free, d.Total = u.AvailBytes, u.TotalBytes
	}
	if writeErr != nil {
		d.WriteError = vfs.Cause(writeErr).Error()
	}
	o.directory.Store(&d)
}

// recordGrowth takes one reading of each group in every hour.
func (o *outlook) recordGrowth() {
	l, hour := o.layout.Load(), o.cfg.Now()/int64(time.Hour)
	if l == nil || hour == o.hour {
		return
	}
	readings := o.readings(l, hour)
	if len(readings) == 0 {
		return
	}
	for g, r := range readings {
		h := o.histories[g]
		h.Add(r)
		o.histories[g] = h
	}
	maps.DeleteFunc(o.histories, func(g foci.Group, _ growth.History) bool {
		return !slices.ContainsFunc(l.DisksOf(o.self), func(b layout.Backend) bool { return b.Group == g })
	})
	o.hour, o.epoch = hour, 0
	text, err := json.Marshal(o.histories)
	if err == nil {
		err = vfs.WriteFile(o.nodeDir.FS(), filepath.Join(o.cfg.Dir, growthFile), text)
	}
	if err != nil {
		o.log.Warn("cannot save the history of the disks' growth", "err", err)
	}
}

// readings measures the backends that are served.
func (o *outlook) readings(l *layout.Snapshot, hour int64) map[foci.Group]growth.Reading {
	var s report.NodeReport
	o.admin.describeBackends(&s)
	all, keepsHistory := map[foci.Group]growth.Reading{}, o.keepsHistory(l, s.Backends)
	for i := range s.Backends {
		b, lb := &s.Backends[i], l.Backend(s.Backends[i].ID)
		if lb == nil || b.NotReady != "" || lb.Group == layout.SpareGroup {
			continue
		}
		r := all[lb.Group]
		r.Hour, r.Share, r.Bytes = hour, r.Share+ringShare(l, lb), r.Bytes+int64(b.LiveBytes)
		if keepsHistory {
			r.Bytes += int64(b.GarbageBytes)
		}
		r.Basis += fmt.Sprintf("%s %v %t;", lb.ID.Short(), lb.Birth, keepsHistory)
		r.Moving = l.Regroup != nil || slices.ContainsFunc(l.Moves, func(m layout.Move) bool { return m.Group == lb.Group })
		all[lb.Group] = r
	}
	return all
}

// keepsHistory reports whether replaced content may stay on the disks. Otherwise only live content counts as data, so
// that the timing of compaction has no effect on the forecast.
func (o *outlook) keepsHistory(l *layout.Snapshot, backends []report.BackendReport) bool {
	for _, r := range l.HistoryLimits() {
		if r.Versions > 0 || r.Age > time.Hour {
			return true
		}
	}
	return o.cfg.NoCompaction || o.cfg.HistoryVersions > 0 || o.cfg.HistoryAge > time.Hour ||
		slices.ContainsFunc(backends, func(b report.BackendReport) bool { return b.KeepsHistory })
}

// ringShare returns a backend's part of its group's ring.
func ringShare(l *layout.Snapshot, b *layout.Backend) float64 {
	for owner, share := range l.Ring.Shares(b.Group) {
		if owner.Backend == b.ID {
			return share
		}
	}
	return 0
}

// updateRates divides each group's growth by the present shares, so that a new disk changes the forecast at once.
func (o *outlook) updateRates() {
	l := o.layout.Load()
	if l == nil || l.Epoch == o.epoch {
		return
	}
	rates := map[foci.BackendID]int64{}
	for _, b := range l.BackendsOf(o.self) {
		if perDay, known := o.growthOf(l, b); known {
			rates[b.ID] = int64(perDay * ringShare(l, b))
		}
	}
	o.epoch = l.Epoch
	o.rates.Store(&rates)
}

// growthOf returns the daily growth of a backend's group. The planner can give the node a group that it has never
// observed. The growth of a group with the same buckets is then used instead, so that the disk's forecast does not omit
// the new backend.
func (o *outlook) growthOf(l *layout.Snapshot, b *layout.Backend) (perDay float64, known bool) {
	own := o.histories[b.Group]
	if perDay, known = own.PerDay(); known || !l.IsPlanned(b) {
		return perDay, known
	}
	for g, h := range o.histories {
		if rate, ok := h.PerDay(); ok && slices.Equal(l.SharedSets(g, g), l.SharedSets(b.Group, b.Group)) {
			perDay, known = max(perDay, rate), true
		}
	}
	return perDay, known
}

// addTo completes a report that already lists the backends.
func (o *outlook) addTo(s *report.NodeReport) {
	if o.cfg.Expiries != nil {
		s.Expiries = append(s.Expiries, o.cfg.Expiries.Served()...)
	}
	if d := o.directory.Load(); d != nil {
		s.Directory = *d
	}
	l, rates := o.layout.Load(), cmp.Or(o.rates.Load(), new(map[foci.BackendID]int64))
	if l == nil {
		return
	}
	keepsHistory := o.keepsHistory(l, s.Backends)
	for i := range s.Backends {
		b := &s.Backends[i]
		if lb := l.Backend(b.ID); lb != nil {
			b.DiskID = lb.Disk
		}
		served := o.admin.backends.find(b.ID)
		space := served.space()
		if b.NotReady != "" || space.Total == 0 {
			continue
		}
		b.Growth = report.GrowthReport{Device: served.spaceID(space.ID), Free: space.Free, Total: space.Total}
		b.Growth.Limited = !b.DiskID.IsZero() && l.Backend(b.DiskID).Limit > 0
		b.Growth.PerDay, b.Growth.Known = (*rates)[b.ID]
		if !keepsHistory {
			b.Growth.Reclaimable = b.GarbageBytes
		}
	}
}

// storedExpiries responds to [wire.AskExpiries].
func (o *outlook) storedExpiries() ([]report.Expiry, error) {
	p := o.peer.Load()
	if p == nil {
		return nil, errStarting
	}
	if o.cfg.Expiries == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(o.running, storedExpiriesTimeout)
	defer cancel()
	return o.cfg.Expiries.Stored(ctx, p)
}
