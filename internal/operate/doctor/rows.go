package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/remote/backupplan"
)

// Row is one labeled line of a summary.
type Row struct{ Label, Text string }

// Rows returns the summary as text, without the health and the findings. The command and the console show the same rows.
// The number of rows is bounded, whatever the size of the cluster.
func (s *Summary) Rows() []Row {
	keepers := ""
	if s.showsInternals() {
		keepers = fmt.Sprintf("%d of %d keepers up, ", s.Keepers.Up, s.Keepers.Total)
	}
	rows := []Row{
		{"tolerates", s.toleranceText(&s.Tolerates)},
		{"nodes", fmt.Sprintf("%d of %d up, %s%d of %d disks in service", s.Nodes.Up, s.Nodes.Total, keepers, s.Disks.Up, s.Disks.Total)},
		{"data", s.dataText()},
		{"disk space", s.Capacity.diskText()},
	}
	if s.IsOneServer() && s.Nodes.Up == 1 {
		rows[1] = Row{"disks", fmt.Sprintf("%d of %d disks in service", s.Disks.Up, s.Disks.Total)}
	}
	if s.Placement != nil && s.Health != HealthCritical {
		rows = slices.Insert(rows, 1, Row{"keeps data", "through " + s.toleranceText(&s.KeepsData)})
	}
	rows = slices.Concat(s.trialRows(), rows, s.placementRows(), []Row{
		{"growth", growthText(s.Growth)},
		{"repairs", s.repairsText()},
		{"healing", healingText(s.Healing)},
		{"scrub", s.Scrub.text()},
		{"backup", s.backupText()},
	})
	if len(s.Skipped) > 0 {
		rows = append(rows, Row{"not checked", s.skippedText()})
	}
	return rows
}

// trialRows repeats the finding about a trial restore, because the list of findings is abridged.
func (s *Summary) trialRows() []Row {
	if s.Trial == nil {
		return nil
	}
	rows := []Row{{"trial", "if the original is gone, run " + string(DeclareGone)}}
	if jobs := s.Trial.JobsText(); jobs != "" {
		rows = append(rows, Row{"paused jobs", jobs})
	}
	if expiry := s.Trial.ExpiryText(); expiry != "" {
		rows = append(rows, Row{"credentials", "not renewed; the old ones expire " + expiry})
	}
	return rows
}

// Title returns the cluster's name, with the layout's epoch if the summary shows internals.
func (s *Summary) Title() string {
	if s.showsInternals() {
		return fmt.Sprintf("%s, layout epoch %d", s.Cluster, s.Epoch)
	}
	return s.Cluster
}

func (s *Summary) showsInternals() bool { return s.Verbose || s.Placement == nil }

// IsOneServer reports whether the cluster has a single node. Only disks can then fail without an outage.
func (s *Summary) IsOneServer() bool { return s.Nodes.Total == 1 }

func (s *Summary) toleranceText(t *Tolerance) string {
	weakest := ""
	if t.Bucket != "" {
		weakest = "; the weakest bucket is " + t.Bucket
	}
	switch {
	case s.Health == HealthCritical || t.Disks == 0 && t.Nodes == 0:
		return "no further failure" + weakest
	case s.IsOneServer():
		return "the failure of " + display.Plural(t.Disks, "disk") + weakest
	}
	parts := []string{display.Plural(t.Disks, "disk"), display.Plural(t.Nodes, "node")}
	if t.Machines != nil {
		parts = append(parts, display.Plural(*t.Machines, "machine"))
	}
	if t.Zones != nil {
		parts = append(parts, display.Plural(*t.Zones, "zone"))
	}
	last := len(parts) - 1
	text := "the failure of " + strings.Join(parts[:last], ", ") + " or " + parts[last]
	if t.Disks < t.Nodes {
		text += " (shared disks)"
	}
	return text + weakest
}

func (c *Capacity) diskText() string {
	if c.DiskBytes == 0 {
		return "unknown"
	}
	return fmt.Sprintf("%v of %v used, the fullest disk is %.0f%% full", display.Size(c.DiskBytes-c.DiskFree), display.Size(c.DiskBytes), 100*c.Fullest)
}

func (s *Summary) repairsText() string {
	var parts []string
	for _, r := range s.Repairs {
		parts = append(parts, r.String())
	}
	if len(parts) == 0 {
		return "none running"
	}
	return strings.Join(parts, "; ")
}

// String describes the work with its progress.
func (r Repair) String() string {
	text := r.What
	if r.Fraction > 0 && r.Kind == "conversion" { // The text ends with a code such as 4+2, so separate it from the percentage.
		text += ","
	}
	if r.Fraction > 0 {
		text += fmt.Sprintf(" %d%% done", int(100*r.Fraction))
	}
	switch {
	case r.Forbidden:
		text += ", waiting for the end of a compliance retention"
	case r.Stuck:
		text += ", stuck"
	case r.Paused:
		text += ", waiting for free space"
	case r.Remaining > 0:
		text += ", about " + roughly(r.Remaining) + " left"
	case r.Kind == "move" || r.Kind == "groups" || r.Kind == "shards":
		text += ", no estimate yet"
	}
	return text
}

// healingText describes healing's settings, the maintenance that ends last, the running work, and the delay that ends
// first.
func healingText(h *topology.HealingStatus) string {
	if h == nil {
		return "unknown"
	}
	parts := []string{"off"}
	if h.Enabled && h.Error != "" {
		parts[0] = "on, but unable to act (see foci healing)"
	} else if h.Enabled {
		parts[0] = "on"
	}
	if len(h.Maintenance) > 0 {
		m := slices.MaxFunc(h.Maintenance, func(a, b topology.Maintenance) int { return cmp.Compare(a.Remaining, b.Remaining) })
		parts = append(parts, "maintenance of "+cmp.Or(m.Node, "the cluster")+" for "+roughly(m.Remaining))
		if others := len(h.Maintenance) - 1; others > 0 {
			parts[len(parts)-1] += fmt.Sprintf(", and %d more", others)
		}
	}
	for _, state := range []string{topology.BackendDraining, topology.BackendReturning, topology.BackendVacant} {
		if n := len(slices.DeleteFunc(slices.Clone(h.Backends), func(b topology.HealingBackend) bool { return b.State != state })); n > 0 {
			parts = append(parts, display.Plural(n, "disk")+" "+state)
		}
	}
	delays := slices.DeleteFunc(slices.Clone(h.Waits), func(w topology.HealingWait) bool { return healing.Reason(w.Reason) != healing.Delay })
	if len(delays) > 0 {
		w := slices.MinFunc(delays, func(a, b topology.HealingWait) int { return cmp.Compare(a.Remaining, b.Remaining) })
		awaited := w.Node
		if !w.Backend.IsZero() {
			awaited = "a disk of " + w.Node
		}
		parts = append(parts, "waits "+roughly(w.Remaining)+" for "+awaited)
	}
	if others := len(h.Waits) - len(delays); others > 0 {
		parts = append(parts, display.Plural(others, "problem")+" on hold (see foci healing)")
	}
	return strings.Join(parts, "; ")
}

func (s *Scrub) text() string {
	var text string
	switch {
	case s.Disks == 0:
		return "unknown"
	case s.Never == s.Disks:
		text = "no disk has finished a scrub yet"
	case s.Never > 0:
		text = fmt.Sprintf("%s not scrubbed yet, the others within the last %s", display.Plural(s.Never, "disk"), roughly(s.Age))
	default:
		text = "every disk in service verified within the last " + roughly(s.Age)
	}
	if s.Late > 0 {
		text += "; late on " + display.Plural(s.Late, "disk")
	}
	return text
}

// WorstBackup returns an entry of Backups that needs attention. If there is none, it returns the oldest regular backup,
// or else the newest occasional backup. It returns nil if there are no entries.
func (s *Summary) WorstBackup() *backupplan.Report {
	if len(s.Backups) == 0 {
		return nil
	}
	rank := func(b *backupplan.Report) (int, time.Duration) {
		switch {
		case b.State.IsProblem():
			return 2, b.Age
		case !b.Manual || b.Interval > 0:
			return 1, b.Age
		}
		return 0, -b.Age
	}
	return new(slices.MaxFunc(s.Backups, func(a, b backupplan.Report) int {
		aRank, aAge := rank(&a)
		bRank, bAge := rank(&b)
		return cmp.Or(cmp.Compare(aRank, bRank), cmp.Compare(aAge, bAge))
	}))
}

func (s *Summary) backupText() string {
	worst := s.WorstBackup()
	switch {
	case s.Backups == nil:
		return "unknown"
	case worst == nil:
		return "none scheduled"
	}
	text := "the last complete backup began " + roughly(worst.Age) + " ago"
	if worst.Last.IsZero() {
		text = "no complete backup yet"
	}
	text += fmt.Sprintf(" (%s: %s", display.Text(worst.Name), worst.State)
	if len(s.Backups) > 1 {
		text += fmt.Sprintf(", the worst of %d; see foci backups status", len(s.Backups))
	}
	text += ")"
	if protection := worst.Protection(); protection != "" {
		text += "; " + protection
	}
	if slices.ContainsFunc(s.Backups, func(b backupplan.Report) bool { return b.IsPlain() }) {
		text += "; foci doctor shows how to encrypt the plain backups"
	}
	return text
}

func (s *Summary) skippedText() string {
	var names []string
	denied := true
	for _, c := range s.Skipped {
		names, denied = append(names, c.Check), denied && c.Denied
	}
	if denied {
		return strings.Join(names, ", ") + " (the credential lacks the rights)"
	}
	return strings.Join(names, ", ")
}

// roughly rounds a duration up to a whole number of a single unit, so that an age never seems lower than it is.
func roughly(d time.Duration) string {
	unit, name := 24*time.Hour, "day"
	switch {
	case d < 2*time.Minute:
		unit, name = time.Second, "second"
	case d < 2*time.Hour:
		unit, name = time.Minute, "minute"
	case d < 72*time.Hour:
		unit, name = time.Hour, "hour"
	}
	return display.Plural(int((max(d, 1)+unit-1)/unit), name)
}
