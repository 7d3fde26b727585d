package layout

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
)

// Timeline is the part of a layout that records its position in the cluster's sequence of layouts.
type Timeline struct {
	Epoch foci.Epoch // Epoch starts at 1.
	// Lineage is a random ID, generated when the cluster is created and whenever
	// its keepers are recovered. Within a lineage, each epoch has exactly one
	// layout.
	Lineage foci.Birth
	Ended   []Ended
	History []Event // History lists the latest changes, oldest first.
}

func (t *Timeline) clone() Timeline {
	c := *t
	c.Ended, c.History = slices.Clone(t.Ended), slices.Clone(t.History)
	return c
}

// Span is the number of epochs reserved for each lineage. After n recoveries,
// the new lineage starts at epoch n × Span + 1. That is higher than every
// earlier epoch, so code that compares epochs can ignore lineages.
const Span = 1_000_000_000

// MaxEnded is the number of recoveries that a cluster can have.
const MaxEnded = 1000

// Ended identifies a lineage (a sequence of layouts) that was replaced when the keepers were
// recovered.
type Ended struct {
	Lineage foci.Birth `json:"lineage"`
	Epoch   foci.Epoch `json:"epoch"` // the last epoch known to the recovery
}

// StartsLineage reports whether the layout is the first of a new cluster, or the first after a
// recovery of the keepers. Such a layout was not committed through Raft.
func (t *Timeline) StartsLineage() bool { return t.Epoch%Span == 1 }

// Ends returns the last epoch of a lineage that a recovery has ended, or 0 if
// the lineage has not ended.
func (t *Timeline) Ends(lineage foci.Birth) foci.Epoch {
	for _, e := range t.Ended {
		if e.Lineage == lineage {
			return e.Epoch
		}
	}
	return 0
}

// CheckNotDiscarded returns an error if a recovery of the keepers has discarded the layout of epoch e,
// which happens when the recovery starts from an older layout. A directory that has used epoch
// e must not continue with this layout in that case, because the discarded layout may have moved objects
// to backends on which this layout does not expect them.
func (t *Timeline) CheckNotDiscarded(e foci.Epoch) error {
	last := t.lastBefore(e).Epoch
	if e/Span >= t.Epoch/Span || e <= last {
		return nil
	}
	return divergedError(fmt.Sprintf("the keepers were recovered from the layout of epoch %d, but a backend on this node has used the layout of epoch %d", last, e))
}

// lastBefore returns the ended lineage that used the same block of [Span] epochs as e. If
// several did, it returns the lineage that reached the highest epoch.
func (t *Timeline) lastBefore(e foci.Epoch) (last Ended) {
	for _, old := range t.Ended {
		if old.Epoch/Span == e/Span && old.Epoch > last.Epoch {
			last = old
		}
	}
	return last
}

// Unknown returns the [Ended] entry for a lost layout of which only the epoch e is known. It
// infers the lineage from the epoch. Pass the result to [KeeperEditor.Recover].
func (t *Timeline) Unknown(e foci.Epoch) Ended {
	if e/Span == t.Epoch/Span {
		return Ended{Lineage: t.Lineage, Epoch: e}
	}
	return Ended{Lineage: t.lastBefore(e).Lineage, Epoch: e}
}

// startLineage ends the current lineage and the lineages of the other layouts, and moves to the first epoch of a new lineage.
func (t *Timeline) startLineage(lineage foci.Birth, otherLayouts []Ended) {
	for _, e := range append([]Ended{{t.Lineage, t.Epoch}}, otherLayouts...) {
		t.Epoch = max(t.Epoch, e.Epoch)
		if i := slices.IndexFunc(t.Ended, func(old Ended) bool { return old.Lineage == e.Lineage }); i >= 0 {
			t.Ended[i].Epoch = max(t.Ended[i].Epoch, e.Epoch)
		} else {
			t.Ended = append(t.Ended, e)
		}
	}
	t.Lineage, t.Epoch = lineage, (t.Epoch/Span+1)*Span+1
}

// These constants limit the size of a layout's history. The oldest events are dropped first.
const (
	MaxHistory   = 50
	maxEventText = 200 // bytes
)

// Event records a change that an administrator requested or that a node had to
// make. The individual steps of a move are not events.
type Event struct {
	Epoch foci.Epoch `json:"epoch"` // the epoch of the layout that contains the change
	Time  time.Time  `json:"time"`  // according to the clock of the node that made the change
	Why   string     `json:"why"`   // the command or the cause
}

// Record appends the reason for the change that produced this layout to the layout's history. The
// layout must not be in use yet.
func (t *Timeline) Record(now time.Time, why string) {
	why = strings.ToValidUTF8(why[:min(len(why), maxEventText)], "")
	t.History = append(t.History, Event{Epoch: t.Epoch, Time: now.UTC().Truncate(time.Second), Why: why})
	t.History = t.History[max(len(t.History)-MaxHistory, 0):]
}

// historyStart returns the highest epoch whose events may be missing from the history.
func (t *Timeline) historyStart() foci.Epoch {
	if len(t.History) < MaxHistory {
		return 0
	}
	return t.History[0].Epoch
}
