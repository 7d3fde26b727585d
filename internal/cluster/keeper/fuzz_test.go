package keeper

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// FuzzServe sends any message to a keeper that waits for its leader, and to one that leads.
func FuzzServe(f *testing.F) {
	three, one := planned(f, 3), planned(f, 1)
	waits, leads := fuzzed(f, three, 1), fuzzed(f, one, 0)
	testwait.True(f, long, "a leader", func() bool { return leads.server.Load() != nil && leads.server.Load().leads() })
	testwait.True(f, long, "a raft server", func() bool { return waits.server.Load() != nil && waits.server.Load().raft.Load() != nil })

	next := one.Clone()
	next.Epoch++
	c, err := newChange(one.Epoch, next)
	if err != nil {
		f.Fatal(err)
	}
	servers := raft.Configuration{Servers: []raft.Server{serverID{node: three.Nodes[0].ID}.voter()}}
	f.Add(append([]byte{kindView}, make([]byte, 16)...))
	f.Add(c.Append([]byte{kindPropose}))
	f.Add((&rpc{term: 3}).Append([]byte{kindVote}))
	f.Add((&rpc{term: 4, entry: &raft.Log{Term: 4, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(servers)}}).Append([]byte{kindAppend}))
	f.Add((&rpc{term: 4, commit: 2, index: 1, logTerm: 4, entry: &raft.Log{Term: 4, Data: c.Append(nil)}}).Append([]byte{kindAppend}))
	f.Add((&rpc{term: 5, snapshot: &snapshot{index: 9, term: 4, servers: servers, serversIndex: 1, data: c.Append(nil)}}).Append([]byte{kindSnapshot}))
	f.Fuzz(func(t *testing.T, q []byte) {
		for _, k := range []*Keeper{waits, leads} {
			if len(q) >= 33 && q[0] >= kindAppend {
				self := k.server.Load().self.generation
				copy(q[17:33], self[:]) // else it would be refused at once
			}
			a, err := k.Serve(context.Background(), k.c.Host.Layout().Nodes[0].ID, q)
			if (a == nil) == (err == nil) {
				t.Errorf("answer %x and error %v", a, err)
			}
		}
	})
}

// fuzzed starts the keeper of one node of a layout; the others do not answer.
func fuzzed(f *testing.F, l *layout.Layout, node int) *Keeper {
	now := snapshotOf(f, l)
	k := Start(Config{
		FS: vfs.NewCrashable(), Dir: "/data", Node: l.Nodes[node].ID, Log: slog.New(slog.DiscardHandler), Heartbeat: beat,
		Host: fakeHost{
			layout: func() *layout.Snapshot { return now },
			call:   func(context.Context, foci.NodeID, []byte) ([]byte, error) { return nil, errors.New("down") },
			adopt:  func(*layout.Layout) {},
		},
	})
	f.Cleanup(func() { _ = k.Close() })
	return k
}
