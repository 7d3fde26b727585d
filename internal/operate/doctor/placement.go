package doctor

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/capacity"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
)

// Placement describes the automatic placement of new buckets.
type Placement struct {
	// Replicas is the number of replicas of the users and settings, and of buckets without their own redundancy.
	Replicas       int `json:"replicas"`
	WantedReplicas int `json:"wanted_replicas"`
	// Final reports that no data is left to move. It is false if the state of healing is unknown.
	Final     bool  `json:"final"`
	BytesLeft int64 `json:"bytes_left"`
	// Limit says what limits the usable space, and Unusable is the disk space that this limit leaves empty. AddNext
	// names the hardware that helps most. The texts may be empty while data moves or a disk is out of service.
	Limit    string `json:"limit,omitempty"`
	Unusable int64  `json:"unusable_bytes"`
	AddNext  string `json:"add_next,omitempty"`
	// Advice names a default redundancy that suits the disks better, and also the command for the conversion if there
	// is room for it.
	Advice string `json:"advice,omitempty"`
	// SmallObjects says how much space the full copies of small objects take in erasure-coded buckets. It is set only
	// if that space is significant.
	SmallObjects string `json:"small_objects,omitempty"`
	// ManyReplicas names a bucket that has many replicas because a wide default code has raised the default number of
	// replicas. It also names the command that converts the bucket.
	ManyReplicas string `json:"many_replicas,omitempty"`
}

// newBuckets returns the placement of a bucket that is created without options.
func newBuckets(l *layout.Snapshot) layout.Placement {
	return *cmp.Or(l.DefaultErasure, &layout.Placement{Groups: l.GroupsOf("")})
}

// placement returns nil for a manual cluster.
func (o *Observation) placement(disks Count) *Placement {
	l := o.Snapshot
	if !l.IsAutomatic() {
		return nil
	}
	p := &Placement{Replicas: len(l.GroupsOf("")), WantedReplicas: l.Automatic.Replicas}
	if h := o.Records.healing; h != nil && h.Placement != nil {
		p.Final, p.BytesLeft = h.Placement.Final && h.Placement.Epoch >= l.Epoch && len(l.Moves) == 0, int64(h.Placement.BytesLeft)
	}
	p.SmallObjects, p.ManyReplicas = topology.SmallObjects(l, o.Figures.Buckets), topology.ManyReplicas(l, o.Figures.Buckets)
	if c := topology.Capacity(l, o.Nodes, o.Figures.Buckets); p.Final && disks.Up == disks.Total && c.IsMeasured() && l.Regroup == nil {
		p.advise(c)
	}
	return p
}

func (p *Placement) advise(c *capacity.Cluster) {
	if advice := c.Advise(); advice != nil {
		p.Advice = advice.String()
	}
	limit := c.Limit()
	p.Limit, p.Unusable, p.AddNext = limit.Text, limit.Unusable, limit.Remedy
	if more := c.MoreReplicas(); more != nil {
		p.AddNext = more.Text
		return
	}
	if more := c.MoreSpace(); more != nil && p.AddNext == "" {
		p.AddNext = fmt.Sprintf("%s, for %v usable", more.Text, display.Size(more.Usable))
	}
	if more := c.MoreMachines(); more != nil {
		p.AddNext = strings.TrimPrefix(p.AddNext+"; "+more.Text, "; ")
	}
}

// placementRows returns the rows that only an automatic cluster has.
func (s *Summary) placementRows() []Row {
	p := s.Placement
	if p == nil {
		return nil
	}
	state := "not final yet"
	switch {
	case p.Final:
		state = cmp.Or(p.Limit, "no data is moving")
	case p.BytesLeft > 0:
		state = fmt.Sprintf("about %v left to move", display.Size(p.BytesLeft))
	case s.Healing == nil || s.Healing.Placement == nil:
		state = "the progress is unknown"
	}
	rows := []Row{{"machines", s.machinesText()}, {"placement", "automatic; " + state}}
	if p.Advice != "" {
		rows = append(rows, Row{"redundancy", p.Advice})
	}
	if p.SmallObjects != "" {
		rows = append(rows, Row{"small files", p.SmallObjects})
	}
	if p.ManyReplicas != "" {
		rows = append(rows, Row{"replicas", p.ManyReplicas})
	}
	if p.AddNext != "" {
		rows = append(rows, Row{"add next", p.AddNext})
	}
	return rows
}

// healingByDisk rewrites the healing status of an automatic cluster so that its backends and waits refer to disks. It
// keeps one entry of each kind per disk.
func healingByDisk(h *topology.HealingStatus, l *layout.Snapshot) {
	type entry struct {
		disk foci.BackendID
		kind string
	}
	seen := map[entry]bool{}
	isFirst := func(id *foci.BackendID, kind string) bool {
		b := l.Backend(*id)
		if b == nil || !l.IsPlanned(b) {
			return true
		}
		*id = b.Disk
		known := seen[entry{b.Disk, kind}]
		seen[entry{b.Disk, kind}] = true
		return !known
	}
	backends, waits := h.Backends[:0], h.Waits[:0]
	for _, b := range h.Backends {
		if isFirst(&b.ID, b.State) {
			backends = append(backends, b)
		}
	}
	for _, w := range h.Waits {
		if isFirst(&w.Backend, w.Reason) {
			waits = append(waits, w)
		}
	}
	h.Backends, h.Waits = backends, waits
}
