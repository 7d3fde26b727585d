package coded

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
)

// readBesideSilence reads the chunk while the groups with the form "down" never respond, like a node that has been killed. It returns
// the number of hedging delays that the read has waited for, and the number of bytes that it has received.
func (rs *replicas) readBesideSilence(t *testing.T, knownDown []foci.Group) (delays, received int) {
	t.Helper()
	w := Want{Subject: rs.subject(), Length: chunkSize}
	w.Down = knownDown
	r := NewRead(rs.config(0), w)
	var now time.Duration
	out := r.Start(now)
	open := slices.Clone(out.Asks)
	for !out.Done {
		if len(open) == 0 {
			now = out.Wake
			delays++
			out = r.Wake(now)
			open = append(open, out.Asks...)
			continue
		}
		q := open[0]
		open = open[1:]
		if rs.forms[q.Group-1] != "down" {
			a := rs.answer(q)
			received += len(a.Body)
			out = r.Answer(now, q.RequestID, a)
			open = append(open, out.Asks...)
		}
	}
	_, content, err := r.Content()
	if err != nil || !bytes.Equal(bytes.Join(content, nil), rs.full.Payload) {
		t.Fatalf("%v, known to be down %v: the read did not return the chunk: %v", rs.forms, knownDown, err)
	}
	return delays, received
}

// TestReadDuringAChangeOfGroups reads from a bucket that has only three of the six groups of its code.
func TestReadDuringAChangeOfGroups(t *testing.T) {
	for _, state := range []erasure.State{erasure.Growing, erasure.Leaving} {
		for down := range foci.Group(4) { // Group 0 stands for no outage.
			rs := newReplicas(record.Code{Data: 4, Parity: 2})
			rs.plan.Groups = []foci.Group{1, 2, 3}
			rs.plan.Erasure.State, rs.plan.Erasure.Keep = state, rs.plan.Groups
			rs.forms = strings.Fields("full full full none none none")
			if down != 0 {
				rs.forms[down-1] = "down"
			}
			if delays, received := rs.readBesideSilence(t, []foci.Group{down}); delays > 0 || received != chunkSize {
				t.Errorf("%s, group %d is known to be down: the read waited %d times and received %d bytes", state, down, delays, received)
			}
			if delays, received := rs.readBesideSilence(t, nil); delays > 1 || received != chunkSize {
				t.Errorf("%s, group %d is silent: the read waited %d times and received %d bytes", state, down, delays, received)
			}
		}
	}
}

// TestReadDoesNotWaitForGroupsThatAreDown covers every readable mix of forms, such as the full copies of a write during an earlier outage.
func TestReadDoesNotWaitForGroupsThatAreDown(t *testing.T) {
	rs := newReplicas(record.Code{Data: 3, Parity: 2})
	rs.eachMix([]string{"full", "shard", "none", "down"}, func(decodable bool) {
		if !decodable {
			return
		}
		down := slices.DeleteFunc(slices.Clone(rs.plan.Groups), func(g foci.Group) bool { return rs.forms[g-1] != "down" })
		if delays, _ := rs.readBesideSilence(t, down); delays > 0 {
			t.Errorf("%v: the read waited %d times for groups that are known to be down", rs.forms, delays)
		}
		if delays, _ := rs.readBesideSilence(t, nil); delays > len(down) {
			t.Errorf("%v: the read waited %d times for %d silent groups", rs.forms, delays, len(down))
		}
	})
}
