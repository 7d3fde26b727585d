package coded

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// wideResult lists the groups that have stored a full copy, and the groups for which a hint was requested.
type wideResult struct {
	copies, hinted []foci.Group
	err            error
}

// writeWide runs a write with the code 8+4. A group is "up", "down" (it fails at once), "silent", or "cramped" (it refuses
// only a full copy).
func writeWide(groups string, s Situation) (r wideResult) {
	rs := newReplicas(record.Code{Data: 8, Parity: 4})
	rs.forms = strings.Fields(groups)
	w := NewWrite(rs.config(0), rs.full, rs.shards, s)
	out := w.Start(0)
	open, done, now := slices.Clone(out.Asks), false, rs.config(0).Hedge
	for !done || len(open) > 0 {
		if len(open) == 0 {
			now = out.Wake
			out = w.Wake(now)
		} else {
			q := open[0]
			open = open[1:]
			if rs.forms[q.Group-1] == "silent" {
				continue
			}
			out = w.Answer(now, q.RequestID, r.note(rs, q))
		}
		open, done = append(open, out.Asks...), done || out.Done
	}
	_, r.err = w.Result()
	return r
}

// note answers a request, and records its effect.
func (r *wideResult) note(rs *replicas, q quorum.Ask) quorum.Answer {
	a := rs.answer(q)
	switch m := q.Msg.(type) {
	case *wire.Hint:
		r.hinted = append(r.hinted, m.Missed)
	case *wire.Store:
		if m.Record.Shard.IsFull() && rs.forms[q.Group-1] == "cramped" {
			return quorum.Answer{Err: foci.Errorf(foci.ReadOnly, "the disk is full")}
		}
		if m.Record.Shard.IsFull() && a.Err == nil && !slices.Contains(r.copies, q.Group) {
			r.copies = append(r.copies, q.Group)
		}
	}
	return a
}

func TestWideWriteKeepsFiveCopies(t *testing.T) {
	for _, test := range []struct {
		groups    string
		knownDown []foci.Group
		copies    int
		hinted    []foci.Group
	}{
		{"up up up up up up up up up up up up", nil, 0, nil},
		{"down up up up up up up up up up up up", nil, 5, []foci.Group{1}},
		{"up up silent up up up up up up up up up", nil, 5, []foci.Group{3}},
		{"up up silent up up up up up up up up up", []foci.Group{3}, 5, []foci.Group{3}},
		{"down up up silent up up silent up up silent up up", nil, 5, []foci.Group{1, 4, 7, 10}},
		{"down down down down down up up up up up up up", nil, 5, []foci.Group{1, 2, 3, 4, 5}},
		{"down cramped up cramped up cramped up cramped up cramped up cramped", nil, 5, []foci.Group{1}},
	} {
		r := writeWide(test.groups, Situation{Down: test.knownDown})
		lacksHint := func(g foci.Group) bool { return !slices.Contains(r.hinted, g) } // A group that is merely slow gets a hint too.
		if r.err != nil || len(r.copies) != test.copies || slices.ContainsFunc(test.hinted, lacksHint) {
			t.Errorf("%s: got %+v, want %d copies and hints for %d", test.groups, r, test.copies, test.hinted)
		}
	}
}

func TestWideWriteNeedsCopiesAndAQuorum(t *testing.T) {
	for _, groups := range []string{
		"down down down down down down up up up up up up",
		"silent silent silent silent silent silent up up up up up up",
		"down cramped cramped cramped cramped cramped cramped cramped up up up up",
	} {
		if r := writeWide(groups, Situation{}); r.err == nil {
			t.Errorf("%s: the write has succeeded with %+v", groups, r)
		}
	}
}

func TestWideWriteSpreadsItsCopies(t *testing.T) {
	machineOf := func(g foci.Group) string { return fmt.Sprint((g - 1) / 2) }
	r := writeWide("silent silent up up up up up up up up up up", Situation{Down: []foci.Group{1, 2}, MachineOf: machineOf})
	machines := map[string]bool{}
	for _, g := range r.copies {
		machines[machineOf(g)] = true
	}
	if r.err != nil || len(r.copies) != 5 || len(machines) != 5 {
		t.Errorf("got %+v, want one copy on each of the five working machines", r)
	}
}

// TestQuorumOfAWideCodeCannotDecode shows why the simulator reads a wide bucket through k groups, and not through a quorum.
func TestQuorumOfAWideCodeCannotDecode(t *testing.T) {
	rs := newReplicas(record.Code{Data: 5, Parity: 2})
	for forms, isReadable := range map[string]bool{"down down shard shard shard shard shard": true, "down down down shard shard shard shard": false} {
		rs.forms = strings.Fields(forms)
		r := NewRead(rs.config(0), Want{Subject: rs.subject(), Length: chunkSize})
		rs.run(r)
		if _, _, err := r.Content(); (err == nil) != isReadable {
			t.Errorf("%s: the read returns %v", forms, err)
		}
	}
}
