package witness

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

func TestConfirms(t *testing.T) {
	state := func(op record.Op, base, newest int64) *record.ReplicaState {
		return &record.ReplicaState{BaseOp: op, Base: foci.Version{Time: base}, Newest: foci.Version{Time: newest}, Count: uint32(1 + newest - base)}
	}
	put := func(v int64) *record.ReplicaState { return state(record.OpPut, v, v) }
	removed, none := state(record.OpRemove, 2, 2), new(record.ReplicaState)
	for _, c := range []struct {
		name             string
		witness, replica *record.ReplicaState
		want             bool
	}{
		{"never written", none, none, true},
		{"current", put(2), put(2), true},
		{"removed", put(2), removed, true},
		{"removed with its witness", removed, none, true},
		{"missed the first write", put(2), none, false},
		{"missed a later write", put(2), put(1), false},
		{"missed a write after a remove", put(3), removed, false},
		{"no witness", none, put(1), false},
		{"newer than the witness", put(1), put(2), false},
		{"may have missed an append", put(3), state(record.OpPut, 1, 3), false},
	} {
		if got := Confirms(c.witness, c.replica); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
