package client

import (
	"context"

	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
)

// RemoveIfUnchanged removes the object if its current content is still the content that o opened.
// Unlike [Condition.IfVersion], it also works for an object with appends. Together with
// [Object.CopyTo], it moves an object without losing a concurrent write. It fails as
// [Session.RemoveIf] does.
func (o *Object) RemoveIfUnchanged(ctx context.Context) (Result, error) {
	unchanged, err := o.unchanged()
	if err != nil {
		return Result{}, annotate("remove", o.info.Name, err)
	}
	return o.s.write(ctx, &change{op: record.OpRemove, name: o.info.Name, condition: unchanged})
}

// unchanged returns a condition that holds while the opened content is the object's current content.
func (o *Object) unchanged() (paxos.Condition, error) {
	if o.info.Appends == 0 {
		return paxos.Condition{Version: o.info.Version}, nil
	}
	var base *record.Entry
	var meta []byte
	if o.snapshot != nil && o.snapshot.Base() != nil {
		base, meta = &o.snapshot.Base().Entry, o.snapshot.Base().Meta
	}
	is, err := paxos.StateOf(&o.found.ReplicaState, base, meta)
	return paxos.Condition{Is: &is}, err
}
