package keeper

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// TestRaftOwnsEntries: a request is answered when the server is cut off, and its memory is
// used again, while raft still stores what it has brought.
func TestRaftOwnsEntries(t *testing.T) {
	want := string((&change{epoch: 1, cluster: "c", text: []byte("a layout")}).Append(nil))
	servers := raft.Configuration{Servers: []raft.Server{serverID{}.voter()}}
	for kind, m := range map[byte]*rpc{
		kindAppend:   {entry: &raft.Log{Index: 1, Term: 1, Type: raft.LogCommand, Data: []byte(want)}},
		kindSnapshot: {snapshot: &snapshot{index: 1, term: 1, servers: servers, data: []byte(want)}},
	} {
		request := m.Append(nil)
		var got rpc
		if err := codec.Unmarshal(request, &got); err != nil {
			t.Fatal(err)
		}
		trans := newTransport(serverID{}, nil, time.Second)
		answered := make(chan error, 1)
		go func() {
			_, err := trans.receive(t.Context(), kind, foci.NodeID{}, &got, func() uint64 { return 0 })
			answered <- err
		}()
		q := <-trans.Consumer()
		if kind == kindSnapshot { // after a heartbeat
			q.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
			q = <-trans.Consumer()
		}
		trans.disconnect()
		if err := <-answered; !errors.Is(err, errStopped) {
			t.Fatal(err)
		}
		clear(request)
		var stored []byte
		if a, ok := q.Command.(*raft.AppendEntriesRequest); ok {
			stored = a.Entries[0].Data
		} else {
			stored, _ = io.ReadAll(q.Reader)
		}
		if string(stored) != want {
			t.Errorf("kind %d: raft stores %q, want %q", kind, stored, want)
		}
	}
}
