package console

import (
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/remote/backupplan"
)

// This file builds the texts for the parts of the overview that tell an owner what to do.

// setupStep is a suggestion with a link to its form.
type setupStep struct{ Title, Why, Path string }

// setupSteps returns the missing parts of the setup. It omits a part whose state is unknown.
func (o *overview) setupSteps(records *doctor.Records) (steps []setupStep) {
	if o.LacksBackup() {
		steps = append(steps, setupStep{"Schedule a backup", "Several disks do not protect against fire, theft or a mistaken deletion.", backupFormPath})
	}
	if records.LacksAlerts() {
		steps = append(steps, setupStep{"Add an alert", "Without an alert, Foci does not notify you when a disk fails.", alertFormPath})
	}
	return steps
}

// LacksBackup reports that the backups have been read, and that neither a schedule nor a timer makes them regularly.
func (o *overview) LacksBackup() bool {
	return o.Summary.Backups != nil && !slices.ContainsFunc(o.Summary.Backups, func(r backupplan.Report) bool { return r.Interval > 0 })
}

// Disks returns the disks of a single server, sorted by path. It returns nil for a cluster of several nodes.
func (o *overview) Disks() []doctor.Disk {
	if s := o.Summary; s.IsOneServer() && s.Nodes.Up == 1 && len(s.Machines) == 1 {
		return slices.SortedStableFunc(slices.Values(s.Machines[0].Disks), func(a, b doctor.Disk) int { return strings.Compare(a.Dir, b.Dir) })
	}
	return nil
}
