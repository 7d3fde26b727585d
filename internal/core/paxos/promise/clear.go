package promise

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Transfers returns a counter that changes whenever a range transfer may have put some content in doubt.
func (t *Table) Transfers() uint64 { return t.transfers }

// ClearDoubt records that an object's content is not in doubt any more, because a repair has confirmed the content in
// place; see package repair. The transfers argument is the result of [Table.Transfers] from before that repair.
// ClearDoubt fails with Busy if a transfer has run since, because the repair may have missed that transfer's records.
//
// Doubts are tracked per token, not per object, so the caller must make sure that the backend holds no other object
// with the same ID prefix.
func (t *Table) ClearDoubt(id foci.ID, transfers uint64) (n Update, err error) {
	if t.Inherited(id).IsZero() {
		return n, nil
	}
	if transfers != t.transfers {
		return n, foci.Errorf(foci.Busy, "the backend has received records from other owners during the confirmation")
	}
	if a := t.ahead[id]; !a.Taken.IsZero() {
		t.Taken = foci.Later(t.Taken, a.Taken) // The backend must still not acknowledge the object's inherited history.
		n = t.addAhead(map[foci.ID]Ahead{id: {Ballot: a.Ballot}})
	}
	t.Doubts = join(without(t.Doubts, id.Prefix()), wire.MaxUnconfirmed)
	n.Inheritance, n.Cleared = new(t.Inheritance), &id
	return n, nil
}

// without returns a copy of sorted token ranges that omits one token.
func without(all []wire.UnconfirmedRange, token uint64) []wire.UnconfirmedRange {
	i := slices.IndexFunc(all, func(d wire.UnconfirmedRange) bool { return d.First <= token && token <= d.Last })
	if i < 0 {
		return slices.Clone(all)
	}
	var parts []wire.UnconfirmedRange
	if below := all[i]; below.First < token {
		below.Last = token - 1
		parts = append(parts, below)
	}
	if above := all[i]; token < above.Last {
		above.First = token + 1
		parts = append(parts, above)
	}
	return slices.Concat(all[:i], parts, all[i+1:])
}
