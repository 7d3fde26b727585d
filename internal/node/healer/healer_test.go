package healer

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/cluster/healplan"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/core/route"
)

// fakeHost is a cluster of four nodes. The first and the last node share group 1.
type fakeHost struct {
	t      *testing.T
	healer *Healer
	events event.Ring
	holder layout.Holder
	nodes  []foci.NodeID

	mu        sync.Mutex
	leader    foci.NodeID
	down      foci.NodeID
	commitErr error
	requests  int
}

// startHealer runs a healer on the node with the given index until the test ends.
func startHealer(t *testing.T, index int) *fakeHost {
	plan := &layout.Plan{Cluster: "test", DefaultGroups: []foci.Group{1, 2, 3}}
	for i := range 4 {
		addr, err := route.ParseAddress(fmt.Sprintf("127.0.0.1:%d:2-0", 1000+i))
		if err != nil {
			t.Fatal(err)
		}
		backends := []layout.PlanBackend{{Group: foci.Group(i%3 + 1)}}
		plan.Nodes = append(plan.Nodes, layout.PlanNode{Name: fmt.Sprint("n", i+1), Addrs: []route.Address{addr}, Backends: backends})
	}
	h := &fakeHost{t: t}
	h.healer = New(hostAt{h, index}, event.Of(slog.New(h.events.Keep(slog.DiscardHandler, nil)), event.Layout))
	h.adopt(layout.Init(plan, rand.Reader))
	h.nodes = h.Layout().NodeIDs()
	h.leader = h.nodes[index]
	go h.healer.Run(t.Context())
	synctest.Wait() // The healer must see the first layout before the test changes it.
	return h
}

type hostAt struct {
	*fakeHost
	index int
}

func (h hostAt) ID() foci.NodeID { return h.nodes[h.index] }

func (h *fakeHost) adopt(l *layout.Layout, err error) {
	var s *layout.Snapshot
	if err == nil {
		s, err = layout.NewSnapshot(l)
	}
	if err != nil {
		h.t.Error(err)
		return
	}
	h.holder.Adopt(s)
	h.healer.Wake()
}

// after changes the host, and lets the given time pass.
func (h *fakeHost) after(d time.Duration, change func()) {
	h.mu.Lock()
	change()
	h.mu.Unlock()
	time.Sleep(d)
	synctest.Wait()
}

func (h *fakeHost) Layout() *layout.Snapshot { return h.holder.Load() }

func (h *fakeHost) Leader() foci.NodeID {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.leader
}

func (h *fakeHost) Disks(_ context.Context, node foci.NodeID) (*status.Disks, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.requests++
	if node == h.down {
		return nil, foci.Errorf(foci.Unreachable, "the node is down")
	}
	all := &status.Disks{Backends: map[foci.BackendID]status.Disk{}}
	for _, b := range h.Layout().BackendsOf(node) {
		all.Backends[b.ID] = status.Disk{State: status.DiskServing, Stored: 1 << 20, Free: 1 << 30, Total: 2 << 30}
	}
	return all, nil
}

func (h *fakeHost) SpeaksOtherProtocol(foci.NodeID) bool { return false }

func (h *fakeHost) Commit(_ context.Context, _ *layout.Snapshot, next *layout.Layout, why string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.commitErr == nil {
		next.Record(time.Now(), why)
		h.adopt(next, nil)
	}
	return h.commitErr
}

// wantEvents compares the events so far, each in the form "message: reason or action".
func (h *fakeHost) wantEvents(want ...string) {
	h.t.Helper()
	var got []string
	for _, e := range h.events.Since(time.Time{}) {
		got = append(got, e.What+": "+e.About["reason"]+e.About["action"])
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		h.t.Errorf("the events are %q, want %q", got, want)
	}
}

func TestHealthyClusterStaysIdle(t *testing.T) {
	for index, want := range map[int]int{1: 4 * int(time.Hour/idlePause), 3: 0} { // Only the first three nodes are keepers.
		synctest.Test(t, func(t *testing.T) {
			h := startHealer(t, index)
			h.after(time.Hour, func() {})
			if h.requests != want || h.Layout().Epoch != 1 {
				t.Errorf("node %d has sent %d requests and has epoch %d, want %d requests and epoch 1", index, h.requests, h.Layout().Epoch, want)
			}
			h.wantEvents()
		})
	}
}

func TestEachWaitAndActionIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startHealer(t, 1)
		h.after(layout.DefaultNodeDelay/2, func() { h.down = h.nodes[3] })
		h.wantEvents("healing waits: delay")
		if got := h.healer.Counts().Waits[healing.Delay]; got != 1 {
			t.Errorf("the metric counts %d delays, want 1", got)
		}

		const refusal = "healing cannot change the layout, and will try again: rebuild"
		h.after(layout.DefaultNodeDelay, func() { h.commitErr = foci.Errorf(foci.Unreachable, "no majority") })
		h.wantEvents("healing waits: delay", refusal)
		if s, err := h.healer.Status(t.Context()); err != nil || !strings.Contains(s.Error, "no majority") {
			t.Errorf("the status is %+v, %v; want the keepers' error", s, err)
		}

		h.after(layout.DefaultNodeDelay, func() { h.commitErr = nil })
		h.wantEvents("healing waits: delay", refusal, "healing acts: rebuild")
		history := h.Layout().History
		if why := history[len(history)-1].Why; !strings.HasPrefix(why, status.HealingPrefix) || h.healer.Counts().Actions[healing.Rebuild] != 1 {
			t.Errorf("the history ends with %q, and the counts are %+v; want one rebuild", why, h.healer.Counts())
		}
	})
}

func TestDelaySurvivesAChangeOfLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startHealer(t, 1)
		h.after(2*layout.DefaultNodeDelay, func() { h.leader, h.down = h.nodes[2], h.nodes[3] })
		h.wantEvents()
		h.after(idlePause, func() { h.leader = h.nodes[1] })
		h.wantEvents("healing acts: rebuild")
	})
}

func TestStatusIsFresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startHealer(t, 1)
		h.after(idlePause, func() {})
		h.after(0, func() { h.down = h.nodes[3] })
		s, err := h.healer.Status(t.Context())
		if err != nil || !s.IsLeader || len(s.Waits) != 1 || s.Waits[0].Remaining != layout.DefaultNodeDelay {
			t.Errorf("the status is %+v, %v; want the leader's wait with the full delay", s, err)
		}
	})
}

func TestMaintenanceExpiresOnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startHealer(t, 1)
		h.after(3*time.Second, func() { h.adopt(h.Layout().EditHealing().BeginMaintenance(foci.NodeID{}, 3*time.Second)) })
		h.wantEvents()
		h.after(time.Second, func() {})
		h.wantEvents("healing acts: end-maintenance")
	})
}

func TestObservationKeepsWhatDeadNodesReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startHealer(t, 3)
		l, host := h.Layout(), hostAt{h, 3}
		former := Observe(t.Context(), host, l, &healplan.Observation{})
		node, backend := l.Backends[0].Node, l.Backends[0].ID
		former.Places[node], former.Disks[backend] = layout.Place{Machine: "rack1-07"}, healing.Disk{State: healing.Serving, Device: 7}
		h.after(0, func() { h.down = node })
		o := Observe(t.Context(), host, l, former)
		if o.Up[node] || o.Places[node].Machine != "rack1-07" || o.Disks[backend] != (healing.Disk{Device: 7}) {
			t.Errorf("the observation is %+v, want a node that is down with its former place and device", o)
		}
	})
}
