package doctor

import (
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/remote/backupplan"
)

// Health is the overall state of a cluster.
type Health string

// The values of [Health].
const (
	HealthOK       Health = "ok"       // HealthOK means that all data is available, and that no check has found a problem.
	HealthWarning  Health = "warning"  // HealthWarning means that a problem needs attention, or that a check has failed.
	HealthCritical Health = "critical" // HealthCritical means that some reads or writes fail.
)

// Summary answers whether the data is safe. Its JSON form is the output of foci status.
type Summary struct {
	Cluster string     `json:"cluster"`
	Epoch   foci.Epoch `json:"epoch"`
	Health  Health     `json:"health"`
	Reason  string     `json:"reason"`
	// Tolerates holds lower bounds on the number of further failures that leave all data available.
	Tolerates Tolerance `json:"tolerates"`
	// KeepsData counts the further failures after which the remaining disks still hold every repaired object.
	KeepsData Tolerance `json:"keeps_data"`
	Nodes     Count     `json:"nodes"`
	Keepers   Count     `json:"keepers"`
	Disks     Count     `json:"disks"`
	Capacity  Capacity  `json:"capacity"`
	Repairs   []Repair  `json:"repairs"`
	Scrub     Scrub     `json:"scrub"`
	Machines  []Machine `json:"machines"`
	// Placement is nil unless the cluster places its data automatically.
	Placement *Placement `json:"placement,omitempty"`
	// Growth describes the disk that will be full first. It is nil until a node has observed its disks for a day.
	Growth *Forecast `json:"growth"`
	// Healing is nil if the state of healing could not be read.
	Healing *topology.HealingStatus `json:"healing"`
	// Backups has an entry for each backup schedule and for each series of manual backups. It is nil if the schedules could not be read.
	Backups []backupplan.Report `json:"backups"`
	// Trial is nil unless the cluster was restored, and nobody has declared that the original is gone.
	Trial    *Trial    `json:"trial,omitempty"`
	Findings []Finding `json:"findings"`
	Notes    []Finding `json:"notes"`
	Skipped  []Skipped `json:"skipped"`

	// Hidden counts the findings that [Summary.HideClusterFindings] has removed.
	Hidden int `json:"-"`
	// Verbose makes the texts of an automatic cluster show keepers and epochs too.
	Verbose bool `json:"-"`
}

// Count says how many of some things work.
type Count struct {
	Up    int `json:"up"`
	Total int `json:"total"`
}

// Tolerance counts the further failures of each kind. Machines and Zones are nil unless every node names its machine or
// zone, respectively.
type Tolerance struct {
	Disks    int  `json:"disks"`
	Nodes    int  `json:"nodes"`
	Machines *int `json:"machines,omitempty"`
	Zones    *int `json:"zones,omitempty"`
	// Bucket names the weakest bucket. It is empty if no bucket is weaker than the default groups.
	Bucket string `json:"bucket,omitempty"`
}

// Capacity describes the disks that respond.
type Capacity struct {
	// UserData and Room are nil if they are unknown.
	UserData *status.Content `json:"user_data,omitempty"`
	Room     *Room           `json:"room,omitempty"`
	// OldVersionBytes is the size of the old versions in versioned buckets. It is zero if it is unknown.
	OldVersionBytes int64 `json:"old_version_bytes"`
	// Objects and ContentBytes describe the current objects and Foci's own records, counted in the group that has the most.
	Objects      int64 `json:"objects"`
	ContentBytes int64 `json:"content_bytes"`
	// Space is the capacity of the default groups in bytes of content, or nil if it is unknown.
	Space *client.Space `json:"space,omitempty"`
	// DiskBytes and DiskFree sum all disks, and Fullest is the used part of the fullest disk. All are zero if unknown.
	DiskBytes uint64  `json:"disk_bytes"`
	DiskFree  uint64  `json:"disk_free_bytes"`
	Fullest   float64 `json:"fullest"`
}

// Scrub describes the scrubs of the disks that are served.
type Scrub struct {
	// Age is the longest time since any disk's last scrub. It ignores the disks that have not finished a scrub.
	Age   time.Duration `json:"age_ns"`
	Disks int           `json:"disks"`
	Never int           `json:"never"` // Never counts the disks that have not finished a scrub.
	Late  int           `json:"late"`
}

// Summarize condenses the observation and its diagnosis.
func (o *Observation) Summarize(d *Diagnosis) *Summary {
	safety := d.safety
	if safety == nil {
		safety = new(o.state().Safety(o.FailureDomains()))
	}
	t := safety.Tolerance
	s := &Summary{
		Cluster: o.Snapshot.Cluster, Epoch: o.Snapshot.Epoch, Tolerates: Tolerance{Disks: t.Disks, Nodes: t.Nodes, Bucket: safety.Bucket},
		Nodes: o.countUp(o.Snapshot.NodeIDs()), Keepers: o.countUp(o.Snapshot.KeeperIDs()), Disks: Count{safety.Working, safety.Disks},
		Capacity: o.capacity(), Repairs: o.repairs(), Scrub: o.scrub(), Healing: o.Records.healing, Trial: o.Records.trial,
		Findings: append([]Finding{}, d.Findings...), Notes: append([]Finding{}, d.Notes...), Skipped: append([]Skipped{}, d.Skipped...),
	}
	s.Capacity.UserData, s.Capacity.Room = o.content(), o.room(s.Disks)
	s.Growth, s.Machines = o.firstForecast(), o.machines()
	s.Placement = o.placement(s.Disks)
	if o.Records.errOf(jobsCheck) == nil {
		s.Backups = append([]backupplan.Report{}, backupplan.Reports(o.Records.jobs, o.Time)...)
		s.Backups = append(s.Backups, o.Records.repositories.Reports(o.Time)...)
	}
	s.KeepsData = Tolerance{Disks: t.DataDisks, Nodes: t.DataNodes}
	if t.MachinesKnown {
		s.Tolerates.Machines, s.KeepsData.Machines = &t.Machines, &t.DataMachines
	}
	if t.ZonesKnown {
		s.Tolerates.Zones, s.KeepsData.Zones = &t.Zones, &t.DataZones
	}
	s.Health, s.Reason = o.verdict(s, d.Outage, safety)
	return s
}

// FailureDomains returns the same value for the backends that share a physical disk or the SSD of their indexes, because a failed
// SSD takes all its backends out of service. The value is 0 for an unknown disk.
func (o *Observation) FailureDomains() map[foci.BackendID]uint64 {
	hardware := topology.DevicesOf(o.Nodes)
	for id, b := range o.Figures.Inventory {
		if b.Disk.ID != 0 {
			hardware[id] = append(hardware[id], b.Disk.ID, b.IndexDevice)
		}
	}
	return layout.JoinDisks(hardware)
}

// verdict returns the health with its most serious reason.
func (o *Observation) verdict(s *Summary, outage string, safety *topology.Safety) (Health, string) {
	doubt := o.doubt(s, safety)
	failed := slices.IndexFunc(s.Skipped, func(c Skipped) bool { return !c.Denied })
	switch {
	case s.Nodes.Up == 0:
		return HealthCritical, "no node responds"
	case outage != "":
		s.Tolerates.clear()
		s.KeepsData.clear()
		return HealthCritical, outage
	case doubt != "":
		return HealthWarning, doubt
	case safety.Reduced:
		return HealthWarning, "all data is available, but redundancy is reduced"
	case len(s.Findings) > 0:
		return HealthWarning, "all data is available, but the checks have found " + display.Plural(len(s.Findings), "problem")
	case failed >= 0:
		return HealthWarning, "all disks respond, but the check of " + s.Skipped[failed].Check + " has not finished"
	}
	return HealthOK, "all data is available, and no check has found a problem"
}

func (t *Tolerance) clear() {
	t.Disks, t.Nodes = 0, 0
	for _, count := range []*int{t.Machines, t.Zones} {
		if count != nil {
			*count = 0
		}
	}
}

// Headline returns the reason as a sentence without its period.
func (s *Summary) Headline() string { return strings.ToUpper(s.Reason[:1]) + s.Reason[1:] }

func (o *Observation) countUp(ids []foci.NodeID) Count {
	c := Count{Total: len(ids)}
	for i := range o.Nodes {
		if n := &o.Nodes[i]; n.Node != nil && slices.Contains(ids, n.ID) {
			c.Up++
		}
	}
	return c
}

func (o *Observation) capacity() Capacity {
	c := Capacity{Space: o.Figures.Space}
	objects, bytes := map[foci.Group]int64{}, map[foci.Group]int64{}
	for _, b := range topology.BackendReports(o.Nodes) {
		objects[b.Group] += b.CurrentObjects
		bytes[b.Group] += b.ObjectBytes
		c.Objects, c.ContentBytes = max(c.Objects, objects[b.Group]), max(c.ContentBytes, bytes[b.Group])
	}
	for _, u := range o.Records.usage {
		c.OldVersionBytes += u.VersionBytes
	}
	counted := map[uint64]bool{}
	for _, b := range o.Figures.Inventory {
		if d := b.Disk; d.Total > 0 && !counted[b.Pool()] {
			counted[b.Pool()] = true
			c.DiskBytes, c.DiskFree = c.DiskBytes+d.Total, c.DiskFree+min(d.Free, d.Total)
			c.Fullest = max(c.Fullest, 1-float64(d.Free)/float64(d.Total))
		}
	}
	return c
}

func (o *Observation) scrub() (s Scrub) {
	for _, b := range topology.BackendReports(o.disks()) {
		if b.NotReady != "" || b.Disk != "" {
			continue
		}
		s.Disks++
		if b.ScrubLate {
			s.Late++
		}
		if b.Scrubbed == 0 {
			s.Never++
		} else {
			s.Age = max(s.Age, o.Time.Sub(time.Unix(0, b.Scrubbed)))
		}
	}
	return s
}
