package path

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Status returns the health of the path to the peer in each route table.
func (a *Addresses) Status(now time.Duration) []report.TableStatus {
	var all []report.TableStatus
	for i := range a.tables {
		t := &a.tables[i]
		if !t.present {
			continue
		}
		s := report.TableStatus{Table: t.id, State: "healthy", RTT: t.rtt, Loss: max(t.loss, t.slow)}
		if t.heard > 0 {
			s.Heard = max(now-t.heard, 1)
		}
		switch {
		case t.up && (!t.failed || a.returned(t, now)):
		case t.up:
			s.State = "returning"
			s.Why = fmt.Sprintf("%s; healthy for %v of %v", t.why, (now - t.since).Round(time.Second), a.returnDelay)
		case t.failed:
			s.State, s.Why, s.Loss = "failed", t.why, 1
		default:
			s.State, s.Why = "unknown", "no ping was answered yet"
		}
		all = append(all, s)
	}
	return all
}

// Explain returns the reason why a class uses a route table.
func (a *Addresses) Explain(class foci.Class, taken foci.Table, now time.Duration) report.ClassTable {
	s := report.ClassTable{Class: class, Table: taken, Why: "the only table that both ends share"}
	rank := a.classes[class].Rank(taken)
	all := a.Status(now)
	if !slices.ContainsFunc(all, func(t report.TableStatus) bool { return t.State != "failed" }) {
		s.Why = "no table is healthy; this table is tried next"
		return s
	}
	if lanes := a.Lanes(class, a.classes.alike(class, taken), now); len(lanes) > 1 {
		s.Why = "used together:" + lanesText(lanes)
		return s
	}
	for _, t := range all {
		if t.Table == taken {
			continue
		}
		first := len(a.list) > 0 && a.list[0].Table == t.Table
		switch other := a.classes[class].Rank(t.Table); {
		case t.State != "healthy" && (other < rank || other == rank && first):
			s.Why = fmt.Sprintf("table %d is not healthy: %s", t.Table, t.Why)
			s.Failover = t.State != "unknown" // A table that has not been probed yet has not failed.
			return s
		case other < rank:
			s.Why = fmt.Sprintf("moving to table %d", t.Table)
			return s
		case other == rank && first:
			s.Why = fmt.Sprintf("table %d was not healthy when the channels of this class were opened", t.Table)
			s.Failover = true
			return s
		case rank < len(a.classes[class]):
			s.Why = "preferred table of the class"
		default:
			s.Why = "first address"
		}
	}
	return s
}

// lanesText formats the tables and their throughput for output.
func lanesText(lanes []Lane) string {
	var b strings.Builder
	for i, l := range lanes {
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, " table %d", l.Table)
		if l.Rate > 0 {
			fmt.Fprintf(&b, " at %.3g MB/s", l.Rate/1e6)
		}
	}
	return b.String()
}

// RTT returns the smoothed ping round-trip time in a route table, or 0 if it is unknown.
func (a *Addresses) RTT(id foci.Table) time.Duration {
	if t := a.table(id); t != nil {
		return t.rtt
	}
	return 0
}
