package layout

import (
	"strings"
	"time"

	"github.com/foci-store/foci"
)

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
func (l *Layout) Record(now time.Time, why string) {
	why = strings.ToValidUTF8(why[:min(len(why), maxEventText)], "")
	l.History = append(l.History, Event{Epoch: l.Epoch, Time: now.UTC().Truncate(time.Second), Why: why})
	l.History = l.History[max(len(l.History)-MaxHistory, 0):]
}

func (l *Layout) checkHistory() error {
	if len(l.History) > MaxHistory {
		return foci.Errorf(foci.TooLarge, "the history has %d events, want at most %d", len(l.History), MaxHistory)
	}
	for _, e := range l.History {
		if e.Epoch > l.Epoch || len(e.Why) > maxEventText {
			return foci.Errorf(foci.Invalid, "invalid history event (epoch %d, %d bytes of text): the text is too long, or the event is newer than the layout's epoch %d", e.Epoch, len(e.Why), l.Epoch)
		}
	}
	return nil
}
