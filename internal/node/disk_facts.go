package node

import (
	"crypto/rand"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/disklife"
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/datadir"
)

// This file gathers the facts for package disklife.

// listingOf returns what a layout says about a backend.
func listingOf(s *layout.Snapshot, id foci.BackendID) disklife.Listing {
	policy, move := s.HealingPolicy(), s.MoveTo(id)
	l := disklife.Listing{
		Epoch: s.Epoch, Recoveries: uint64(s.Epoch / layout.Span), RecoveredAt: s.Epoch - s.Epoch%layout.Span,
		IsFilling: move != nil, IsRefilling: isRefill(move), IsVacant: s.IsVacant(id),
		IsHealingOn: policy.Enabled, Delay: policy.DiskDelay,
	}
	if move != nil {
		l.MoveBegan = move.Began
	}
	l.Predecessor, l.AdmitsReturn = s.PredecessorOf(id)
	if lb := s.Backend(id); lb != nil {
		l.Birth, l.HasRanges = lb.Birth, len(lb.Points) > 0
		l.IsExtra, l.SparedAt = lb.IsExtra(), s.Node(lb.Node).SparedAt
		l.IsSpared = slices.ContainsFunc(s.Moves, func(m layout.Move) bool {
			return m.Accepted && !m.AwaitAll && m.To != id &&
				slices.ContainsFunc(m.TokenRanges, func(a layout.TokenRange) bool { return a.Owner == id })
		})
	}
	if v := s.VacancyOf(id); v != nil {
		l.HasVacancy, l.IsRetired, l.InMaintenance = true, v.Retired, s.InMaintenance(v.Node)
		l.IsDraining, l.SparedAt = v.State == layout.Draining, s.Node(v.Node).SparedAt
	}
	return l
}

func newBirth() foci.Birth {
	birth, _ := foci.NewUUID(rand.Reader) // The system's random source does not fail.
	return birth
}

// siteOf returns what the node knows about a backend's directory. The caller holds mu.
func (bs *backendSet) siteOf(id foci.BackendID, dir string) diskwatch.Site {
	disk, holder := bs.id.Disks[id], bs.id.Backends[bs.cfg.storedPath(dir)]
	if holder != id { // A new backend also must not write into the empty mount point of its predecessor's disk.
		disk.Mount = bs.id.Disks[holder].Mount
	}
	if datadir.IsExtra(dir) { // The main backend knows the mount.
		return diskwatch.Site{Backend: id, IsKnown: bs.isRecorded(id)}
	}
	site := diskwatch.Site{Backend: id, IsKnown: holder == id, Recorded: disk.Mount}
	for stored, other := range bs.id.Backends {
		if other == id || datadir.IsExtra(stored) || disk.Mount.Point == "" || bs.id.Disks[other].Mount.Point != disk.Mount.Point {
			continue
		}
		if sibling, err := filepath.Abs(bs.cfg.resolveStoredPath(stored)); err == nil {
			site.Siblings = append(site.Siblings, sibling)
		}
	}
	return site
}

// inspect examines a backend's path. It may block forever.
func (o *opening) inspect() {
	o.site.IsNodeDirGone = o.env.cfg.storedPath(o.dir) != o.dir && o.env.nodeDir.IsDisplaced()
	o.view = o.disk.Inspect(&o.site)
	o.facts.Sight = o.view.Sight
	o.inspectPlace()
	if o.main != nil {
		o.inspectMain()
	}
	if o.life.NeedsWriteTest(&o.facts) {
		if err := o.disk.TestWrite(); err != nil {
			o.facts.Sight.FailsTest, o.view.Err = true, err
		}
	}
}

// statusPollCache holds the latest status poll of the nodes, which all disks of this node share.
type statusPollCache struct {
	asking wait.Mutex // asking is held during a status poll.
	latest atomic.Pointer[timedStatusPoll]
}

type timedStatusPoll struct {
	disklife.StatusPoll
	ended time.Time
}

func (c *statusPollCache) load() (s disklife.StatusPoll) {
	if latest := c.latest.Load(); latest != nil {
		s = latest.StatusPoll
		s.Age = time.Since(latest.ended)
	}
	return s
}

// refresh asks every node of layout l for its status, or waits for the status poll that is running.
func (c *statusPollCache) refresh(e *env, l *layout.Snapshot) {
	before := c.latest.Load()
	c.asking.Lock()
	defer c.asking.Unlock()
	if c.latest.Load() != before {
		return
	}
	p, reports := e.peer.Load(), make([]report.NodeReport, len(l.Nodes))
	var requests sync.WaitGroup
	for i := range l.Nodes {
		requests.Go(func() {
			if id := l.Nodes[i].ID; id == e.self {
				reports[i] = p.Status()
			} else if p.Ask(e.running, id, status.AskNode, &reports[i]) != nil {
				reports[i] = report.NodeReport{}
			}
		})
	}
	requests.Wait()
	s := disklife.StatusPoll{Epoch: l.Epoch, IsCurrent: isNewest(l, reports), IsReadable: isAllReadable(l, reports)}
	c.latest.Store(&timedStatusPoll{s, time.Now()})
}

// isNewest reports whether a majority of the keepers has responded, and no node has a newer layout than l.
func isNewest(l *layout.Snapshot, reports []report.NodeReport) bool {
	keepers, agreeing := l.KeeperIDs(), 0
	for i := range reports {
		switch r := &reports[i]; {
		case r.Epoch > l.Epoch:
			return false
		case slices.Contains(keepers, r.ID):
			agreeing++
		}
	}
	return 2*agreeing > len(keepers)
}

// isAllReadable reports whether the reports show that every object can be read. A backend counts only if it is complete.
// Any damaged record makes the result false, because a report does not say whether another replica has that record.
func isAllReadable(l *layout.Snapshot, reports []report.NodeReport) bool {
	h := layout.Health{Failed: map[foci.BackendID]bool{}}
	for i := range l.Backends {
		h.Failed[l.Backends[i].ID] = true
	}
	for i := range reports {
		n := &reports[i]
		for j := range n.Backends {
			b := &n.Backends[j]
			if b.Damaged > 0 || b.LostRecords > 0 || b.Unconfirmed > 0 {
				return false
			}
			m := l.MoveTo(b.ID)
			isMerging := m != nil && m.Switched != 0
			h.Failed[b.ID] = n.NotVoting != "" || n.KeyError != "" || b.NotReady != "" || b.MissingShards > 0 || isMerging
		}
	}
	checked := map[string]bool{} // Many buckets share a placement, and each check walks the ring.
	for _, bucket := range append(slices.Collect(maps.Keys(l.Buckets)), "") {
		placement := fmt.Sprint(l.GroupsOf(bucket), l.ContentHolders(bucket))
		if !checked[placement] && l.BucketTolerance(bucket, h, nil).Disks < 0 {
			return false
		}
		checked[placement] = true
	}
	return true
}
