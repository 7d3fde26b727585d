package node

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/keeper"
)

// TestRecoveryWaitsForLinks checks that a recovery treats a node as lost only if the node stays unreachable.
func TestRecoveryWaitsForLinks(t *testing.T) {
	for _, c := range []struct {
		name      string
		linkAfter time.Duration // when the other node becomes reachable
		works     bool          // the keepers work without that node
		wantWait  time.Duration
		wantLost  int
	}{
		{name: "all nodes respond", wantWait: lostAfter},
		{name: "a link comes up late", linkAfter: time.Second, wantWait: lostAfter},
		{name: "a node is lost", linkAfter: time.Hour, wantWait: lostAfter, wantLost: 1},
		{name: "no recovery is needed", linkAfter: time.Hour, works: true, wantLost: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			o, err := settledOutlook(t.Context(), func(context.Context) (*keeper.Outlook, error) {
				if time.Since(began) < c.linkAfter {
					return &keeper.Outlook{Works: c.works, Unreachable: []foci.NodeID{{2}}}, nil
				}
				return &keeper.Outlook{}, nil
			})
			if waited := time.Since(began); err != nil || len(o.Unreachable) != c.wantLost || waited != c.wantWait {
				t.Errorf("%s: got %+v, %v after %v; want %d lost nodes after %v", c.name, o, err, waited, c.wantLost, c.wantWait)
			}
		})
	}
}

// TestRecoveryWaitsForKeepers checks that keepers that start to work during the check are not replaced.
func TestRecoveryWaitsForKeepers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		o, err := settledOutlook(t.Context(), func(context.Context) (*keeper.Outlook, error) {
			return &keeper.Outlook{Works: time.Since(began) >= time.Second}, nil
		})
		if err != nil || !o.Works {
			t.Errorf("got %+v, %v; want working keepers", o, err)
		}
	})
}

// TestCanceledRecoveryLosesNoNode checks that a recovery fails if its query is canceled, for example at shutdown.
func TestCanceledRecoveryLosesNoNode(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o, err := settledOutlook(ctx, func(context.Context) (*keeper.Outlook, error) {
		cancel()
		return &keeper.Outlook{Unreachable: []foci.NodeID{{2}}}, nil
	})
	if err == nil {
		t.Errorf("got %+v, want an error", o)
	}
}

// TestRecoveryRemembersResponses checks that a node that misses only the later queries does not count as lost.
func TestRecoveryRemembersResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost, flapping := foci.NodeID{2}, foci.NodeID{3}
		next := &keeper.Outlook{Up: []foci.NodeID{flapping}, Unreachable: []foci.NodeID{lost}}
		o, err := settledOutlook(t.Context(), func(context.Context) (*keeper.Outlook, error) {
			now := next
			next = &keeper.Outlook{Unreachable: []foci.NodeID{lost, flapping}}
			return now, nil
		})
		if foci.KindOf(err) != foci.Busy {
			t.Errorf("got %+v, %v; want Busy", o, err)
		}
	})
}
