package wire

import (
	"reflect"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// TestEarlierMessages: queries and listings of a build that did not know their last
// fields mean what they meant there, and that build understands those of this one.
func TestEarlierMessages(t *testing.T) {
	target := Target{Epoch: 3, Group: 2}
	replicaState := record.ReplicaState{Base: foci.Version{Time: 9, Nonce: 1}, BaseOp: record.OpPut, Count: 1, Newest: foci.Version{Time: 9, Nonce: 1}}
	earlier := []struct {
		now, want codec.Message
		encoded   []byte
	}{
		{
			&Query{Target: target, ID: foci.ID{1}, Inline: 7, For: ForRead}, &Query{Target: target, ID: foci.ID{1}, Inline: 7, Scope: Scope{[]byte{}}},
			codec.AppendBytes(codec.AppendU32(append(target.append(nil), (&foci.ID{1})[:]...), 7), nil),
		},
		{
			&QueryReply{Epoch: 3, Clock: 5, ReplicaState: replicaState, Entry: record.Entry{Op: record.OpPut}, Meta: []byte("m"), Stat: true},
			&QueryReply{Epoch: 3, Clock: 5, ReplicaState: replicaState},
			codec.AppendBool(replicaState.Append(codec.AppendU64(codec.AppendU64(nil, 3), 5)), false),
		},
		{
			&List{Target: target, Bucket: "bucket", Prefix: "p", After: "q", Limit: 1000, Delimiter: "/", Removed: true},
			&List{Target: target, Bucket: "bucket", Prefix: "p", After: "q", Limit: 1000},
			codec.AppendU32(codec.AppendString(codec.AppendString(codec.AppendString(target.append(nil), "bucket"), "p"), "q"), 1000),
		},
		{
			&ListReply{Epoch: 3, Keys: []Listed{{Key: "k", ReplicaState: replicaState, Skips: true, Tag: Tag{Content: Whole}}}, More: true, Until: "l"},
			&ListReply{Epoch: 3, Keys: []Listed{{Key: "k", ReplicaState: replicaState}}, More: true},
			replicaState.Append(codec.AppendString(codec.AppendU32(codec.AppendBool(codec.AppendU64(nil, 3), true), 1), "k")),
		},
		{
			&FetchReply{Epoch: 3, Entries: []FetchedEntry{}, Since: replicaState.Base}, &FetchReply{Epoch: 3, Entries: []FetchedEntry{}},
			codec.AppendU32(codec.AppendBool(codec.AppendString(codec.AppendString(codec.AppendU64(nil, 3), ""), ""), false), 0),
		},
	}
	for _, c := range earlier {
		if b := c.now.Append(nil); string(b[:len(c.encoded)]) != string(c.encoded) {
			t.Errorf("%T: an earlier build reads %x, want %x", c.now, b[:len(c.encoded)], c.encoded)
		}
		// A message is decoded into one that was used before.
		if err := codec.Unmarshal(c.encoded, c.now); err != nil {
			t.Errorf("%T: %v", c.now, err)
		}
		if q, ok := c.now.(*QueryReply); ok {
			q.Entry, q.Meta = record.Entry{}, nil // without Inline and Stat they mean nothing
		}
		if !reflect.DeepEqual(c.now, c.want) {
			t.Errorf("%T: %+v, want %+v", c.now, c.now, c.want)
		}
	}
}

// TestPurposes: what a query is for decides on the right that it needs.
func TestPurposes(t *testing.T) {
	for _, c := range []struct {
		q      Query
		writes bool // it is looked up as for a write
		writer bool // the right to write will do
	}{
		{Query{}, true, true},
		{Query{Inline: 1}, false, false},
		{Query{For: ForWrite}, true, true},
		{Query{For: ForWrite, Inline: 1}, true, false},
		{Query{For: ForRead}, false, false},
		{Query{For: ForRead, Inline: 1}, false, false},
		{Query{For: ForStat}, false, false},
		{Query{For: ForStat, Inline: 1}, false, false},
	} {
		n := NeedOf(&c.q)
		if c.q.Writes() != c.writes || n.Op != rights.Read || (n.Or == rights.Write) != c.writer {
			t.Errorf("%+v: writes %v, needs %+v", c.q, c.q.Writes(), n)
		}
	}
}

// TestListLimit: more keys than a page may have, or none, mean the limit of earlier
// builds, whose clients take no more.
func TestListLimit(t *testing.T) {
	for limit, want := range map[uint32]uint32{0: 1000, 1: 1, MaxListed: MaxListed, MaxListed + 1: 1000, 1<<32 - 1: 1000} {
		var got List
		if err := codec.Unmarshal((&List{Limit: limit}).Append(nil), &got); err != nil || got.Limit != want {
			t.Errorf("limit %d became %d, want %d: %v", limit, got.Limit, want, err)
		}
	}
}

// TestTagDescribes: a tag is of a vote that counts one record with its hash.
func TestTagDescribes(t *testing.T) {
	v := foci.Version{Time: 9, Nonce: 1}
	put := record.Entry{Version: v, Op: record.OpPut, Hash: record.Hash{1}}
	add := record.Entry{Version: v, Op: record.OpAppend, Hash: record.Hash{1}}
	of := record.ReplicaState{Base: v, BaseOp: record.OpPut, Count: 1, Sum: put.Sum(), Newest: v}
	lone := record.ReplicaState{Count: 1, Sum: add.Sum(), Newest: v}
	above := of
	above.Count, above.Sum = 2, put.Sum().Add(add.Sum())
	for _, c := range []struct {
		tag          Tag
		replicaState record.ReplicaState
		want         bool
	}{
		{Tag{Whole, record.Hash{1}}, of, true},
		{Tag{Chunked, record.Hash{1}}, of, true},
		{Tag{Whole, record.Hash{1}}, lone, true},
		{Tag{Whole, record.Hash{2}}, of, false},
		{Tag{Untagged, record.Hash{1}}, of, false},
		{Tag{Whole, record.Hash{1}}, above, false},
		{Tag{}, record.ReplicaState{}, false},
	} {
		if got := c.tag.Describes(&c.replicaState); got != c.want {
			t.Errorf("%+v of %+v: %v", c.tag, c.replicaState, got)
		}
	}
}
