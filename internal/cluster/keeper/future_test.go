package keeper

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// blockedFSM applies no entry until its channel is closed.
type blockedFSM struct {
	raft.MockFSM
	release chan struct{}
}

func (f *blockedFSM) Apply(*raft.Log) any {
	<-f.release
	return nil
}

// startLeader starts a Raft cluster of one server in memory.
func startLeader(t *testing.T, fsm raft.FSM) *raft.Raft {
	t.Helper()
	c := raft.DefaultConfig()
	c.LocalID, c.LogOutput, c.MaxAppendEntries = "only", io.Discard, 1
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = 10*time.Millisecond, 10*time.Millisecond, 10*time.Millisecond
	store := raft.NewInmemStore()
	addr, trans := raft.NewInmemTransport("")
	r, err := raft.NewRaft(c, fsm, store, store, raft.NewInmemSnapshotStore(), trans)
	if err == nil {
		err = r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: c.LocalID, Address: addr}}}).Error()
	}
	if err != nil {
		t.Fatal(err)
	}
	<-r.LeaderCh()
	return r
}

// When Raft shuts down, it never completes the futures of the committed entries that wait for the
// state machine. Waiting for such a future must leave no goroutine behind.
func TestAbandonedFuturesLeaveNoGoroutine(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	fsm := &blockedFSM{release: make(chan struct{})}
	r := startLeader(t, fsm)
	if err := awaitFuture(t.Context(), r.Barrier(0)); err != nil {
		t.Fatal(err)
	}
	first := r.LastIndex()
	futures := []raft.Future{r.Apply(nil, 0), r.AddNonvoter("other", "other", 0, 0)}
	for range 30 { // Raft applies each further entry with a probability of one half before it exits.
		futures = append(futures, r.Apply(nil, 0), r.Barrier(0))
	}
	testwait.Until(t, time.Minute, "all entries are committed", func() error {
		if r.AppliedIndex() < first+uint64(len(futures)) { // the index of the last entry that was queued for the state machine
			return errors.New("some entries are not queued")
		}
		return nil
	})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, f := range futures {
		if err := awaitFuture(ctx, f); !errors.Is(err, context.Canceled) {
			t.Errorf("%T: %v, want %v", f, err, context.Canceled)
		}
	}
	shutdown := r.Shutdown()
	close(fsm.release)
	_ = shutdown.Error()
	_ = awaitFuture(ctx, r.LeadershipTransfer()) // Raft may queue this request even after its shutdown.
	if err := awaitFuture(t.Context(), r.Barrier(0)); !errors.Is(err, raft.ErrRaftShutdown) {
		t.Errorf("a barrier after the shutdown: %v", err)
	}
}
