package console

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/operate/doctor"
)

// This file computes the cluster's diagnosis, which the header's badge and all pages share.

const (
	// detailsInterval is the time between two polls of the records and the capacity.
	detailsInterval = 4 * time.Second
	// verdictReuse is how long the badges of all tabs share one verdict.
	verdictReuse = liveGap / 2
)

// verdict is the result of foci status and foci doctor, made from the monitor's readings. It is immutable.
type verdict struct {
	*doctor.Summary
	At       time.Time
	Probed   time.Time // Probed is when the network was probed. It is zero if no current probe exists.
	Unprobed string    // Unprobed says why the network is not probed, or is empty.
	// Checking reports that the first results of some checks have not arrived yet, and that nothing else is wrong.
	Checking bool
	// Measuring reports that the capacity has not been read yet.
	Measuring bool

	seen *doctor.Observation
}

// judge returns a new verdict, or nil if no node has been asked yet. The sizes and rates are expensive to poll and do
// not affect the health, so judge polls them only if withFigures is set.
func (m *monitor) judge(ctx context.Context, withFigures bool) *verdict {
	mayObserve := m.viewer.mayObserve("the layout changes")
	m.records.demand() // All sources start polling now, so that the waits for them overlap.
	if withFigures {
		m.figures.demand()
	}
	if mayObserve == nil {
		m.layout.demand()
	}
	nodes := m.nodes.get(ctx)
	if nodes.Loading() {
		return nil
	}
	records, figures := current(m.records.get(ctx)), current(m.figures.peek())
	if withFigures {
		figures = current(m.figures.get(ctx))
	}
	v := &verdict{At: time.Now(), Measuring: figures.Loading(), Checking: records.Loading()}
	v.seen = &doctor.Observation{Time: v.At, Snapshot: m.peer.Layout(), Nodes: nodes.Value, Records: records.Value, Figures: figures.Value}
	switch up := upNodes(nodes.Value); {
	case mayObserve != nil:
		v.Unprobed, v.seen.LayoutErr = "Checking the network and the layout changes needs the right to read all buckets.", mayObserve
	case len(up) == 0:
		v.Unprobed = "The network cannot be checked while no node responds."
	default:
		m.addNetwork(ctx, v, up)
	}
	d := v.seen.Diagnose()
	v.Summary = v.seen.Summarize(&d)
	v.Checking = v.Checking && v.Health == doctor.HealthWarning && len(v.Findings) == 0 && v.Disks.Up == v.Disks.Total
	if !m.viewer.isAdmin() {
		v.HideClusterFindings()
	}
	m.judged.Store(v)
	return v
}

// addNetwork adds the layout's status and the network probe to a verdict's observation, unless they are outdated.
func (m *monitor) addNetwork(ctx context.Context, v *verdict, up []foci.NodeID) {
	m.network.demand() // A probe takes too long to wait for.
	l := current(m.layout.get(ctx))
	v.seen.Layout, v.seen.LayoutErr, v.Checking = l.Value, l.Err, v.Checking || l.Loading()
	if p := m.network.peek(); p.Value != nil && slices.Equal(p.Value.up, up) {
		v.seen.Network, v.Probed = p.Value.Network, p.Value.at
	} else if p.Err != nil {
		v.Unprobed = "The network check failed: " + p.Err.Error()
	}
}

// lastVerdict returns the last verdict if it is younger than maxAge, and nil otherwise. It causes no poll.
func (m *monitor) lastVerdict(maxAge time.Duration) *verdict {
	if v := m.judged.Load(); v != nil && time.Since(v.At) < maxAge {
		return v
	}
	return nil
}

// verdict returns the present verdict, or nil if no node has been asked yet.
func (m *monitor) verdict(ctx context.Context) *verdict {
	if v := m.lastVerdict(verdictReuse); v != nil {
		return v
	}
	return m.judge(ctx, false)
}

// Tone returns the style of the cluster's health.
func (v *verdict) Tone() string {
	return map[doctor.Health]string{doctor.HealthOK: "ok", doctor.HealthWarning: "warn", doctor.HealthCritical: "bad"}[v.Health]
}

// Problems counts the findings, including those that the viewer does not see.
func (v *verdict) Problems() int { return len(v.Findings) + v.Hidden }

// HiddenText explains why the viewer does not see some findings.
func (v *verdict) HiddenText() string { return doctor.HiddenText(v.Hidden) }

// Label returns the text of the header's badge.
func (v *verdict) Label() string {
	switch nodes, disks := v.Nodes, v.Disks; {
	case nodes.Up == 0:
		return "No node responds"
	case nodes.Up < nodes.Total:
		return fmt.Sprintf("%d of %d nodes up", nodes.Up, nodes.Total)
	case v.Health == doctor.HealthCritical:
		return "Requests fail"
	case disks.Up < disks.Total:
		return fmt.Sprintf("%d of %d disks in service", disks.Up, disks.Total)
	case v.Problems() > 0:
		return display.Plural(v.Problems(), "problem")
	case v.Health != doctor.HealthOK:
		return "Needs attention"
	case v.IsOneServer():
		return display.Plural(disks.Total, "disk") + " in service"
	}
	return display.Plural(v.Nodes.Total, "node") + " up"
}

// findingsOf returns the findings about a node and its disks.
func (v *verdict) findingsOf(node string) []doctor.Finding {
	if v == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(v.Findings), func(f doctor.Finding) bool { return f.Subject.Node != node })
}

func (m *monitor) pollRecords(ctx context.Context) (doctor.Records, error) {
	updated := m.nodes.updated.wait()
	if m.nodes.get(ctx).Loading() { // The check of the secrets needs the nodes' keys.
		pause(ctx, pollTimeout, updated)
	}
	return doctor.ReadRecords(ctx, m.client, m.peer.Layout(), m.nodes.peek().Value), nil
}

func (m *monitor) pollFigures(ctx context.Context) (doctor.Figures, error) {
	f := doctor.ReadFigures(ctx, m.client, bucketInDefaultGroups(m.peer.Layout(), m.viewer.rights))
	f.Rates = doctor.MeasureRates(ctx, m.client, m.nodes.get(ctx).Value)
	return f, nil
}
