package bucketusage

import (
	"context"
	"crypto/rand"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// codedLayout returns a layout with one node for each word in nodes. The digits of a word are the node's groups, and all groups are
// default groups. If code is not empty, the bucket "media" has that code and the given state, with groups 1 to 3 as its Keep list.
func codedLayout(t *testing.T, nodes, code string, state erasure.State) *layout.Snapshot {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	text := "cluster = 'test'\n"
	for i, word := range strings.Fields(nodes) {
		text += fmt.Sprintf("[[node]]\nname = 'n%d'\naddr = ['127.0.0.1:%d:2-0']\n", i, 1025+i)
		for _, g := range word {
			text += fmt.Sprintf("[[node.backend]]\ngroup = %c\n", g)
		}
	}
	plan, err := layout.ParsePlan([]byte(text))
	check(err)
	l, err := layout.Init(plan, rand.Reader)
	check(err)
	l.DefaultGroups = nil
	for g := range strings.Count(text, "group =") {
		l.DefaultGroups = append(l.DefaultGroups, foci.Group(g+1))
	}
	s, err := layout.NewSnapshot(l)
	check(err)
	if code != "" {
		scheme := erasure.Scheme{Groups: s.GroupsOf(""), State: state}
		if scheme.Code, err = record.ParseCode(code); state != erasure.Coding {
			scheme.Keep = []foci.Group{1, 2, 3}
		}
		check(err)
		s.Buckets = map[string]layout.Bucket{"media": {Groups: scheme.Groups, Erasure: &layout.Erasure{Scheme: scheme}}}
	}
	return s
}

// respond returns a Call that fakes the backends' responses. Each backend has its own disk. The letters select the
// counters of the backends, one letter for each backend in the order of the layout.
func respond(l *layout.Snapshot, letters string) Call {
	return func(_ context.Context, q *wire.Usage) (codec.Message, error) {
		i := 0
		for l.Backends[i].ID != q.Backend {
			i++
		}
		reply := &wire.UsageReply{Disk: wire.DiskSpace{ID: uint64(i + 1), Total: 1 << 30, Free: 1 << 30}}
		u := wire.BucketUsage{Bucket: "media", Usage: record.Usage{Bytes: 4000, HeadBytes: 4000, ChunkBytes: 4000}}
		switch letters[i] {
		case '-': // down
			return nil, foci.Errorf(foci.Unreachable, "down")
		case 's': // shards
			u.Forms = wire.Forms{CodedSize: 4000, ShardBytes: 1000}
		case 'm': // missing shards
			u.Forms = wire.Forms{CodedSize: 4000, ShardBytes: 400, Missing: 3}
		case 'l': // lost records
			u.Forms = wire.Forms{CodedSize: 4000, ShardBytes: 400, Missing: 3, Lost: 2}
		case 'w': // full copies that wait for conversion
			u.Forms = wire.Forms{WaitingBytes: 4000}
		case 'd': // full copies, and a damaged record
			reply.Damaged = true
		}
		if !q.Forms {
			u.Forms = wire.Forms{}
		}
		reply.Buckets = append(reply.Buckets, u)
		return reply, nil
	}
}

func TestRedundancy(t *testing.T) {
	const six, pairs = "1 2 3 4 5 6", "14 25 36"
	for _, c := range []struct {
		nodes, code string
		state       erasure.State
		backends    string
		// want has the bytes on disk, waiting bytes, missing shards, and the tolerance.
		want string
	}{
		{"1 2 3", "", "", "fff", "12000 0 0 {1 1 2 2}"},
		{"1 2 3", "", "", "ff-", "12000 0 0 {0 0 1 1}"},
		{"1 2 3", "", "", "fdd", "12000 0 0 {0 0 0 0}"},
		{six, "4+2", erasure.Coding, "ssssss", "6000 0 0 {2 2 2 2}"},
		{six, "4+2", erasure.Coding, "sssss-", "6000 0 0 {1 1 1 1}"},
		{six, "4+2", erasure.Coding, "sss---", "6000 0 0 {-1 -1 -1 -1}"},
		{six, "4+2", erasure.Coding, "sssssm", "5400 0 3 {1 1 1 1}"},
		{six, "4+2", erasure.Coding, "ssss-m", "5280 0 3 {0 0 0 0}"},
		{six, "4+2", erasure.Coding, "sssmmm", "4200 0 9 {0 0 0 0}"},
		{six, "4+2", erasure.Coding, "ssslll", "4200 0 9 {-1 -1 -1 -1}"},
		{six, "4+2", erasure.Coding, "ssswww", "15000 4000 0 {2 2 2 2}"},
		{six, "3+3", erasure.Coding, "ssssss", "6000 0 0 {2 2 3 3}"}, // Small objects need four of the six groups.
		{six, "3+3", erasure.Coding, "sssssm", "5400 0 3 {2 2 2 2}"},
		{pairs, "4+2", erasure.Coding, "ssssss", "6000 0 0 {1 2 1 2}"},
		{pairs, "4+2", erasure.Coding, "-sssss", "6000 0 0 {0 1 0 1}"},
		{"123 4 5 6", "4+2", erasure.Coding, "ssssss", "6000 0 0 {0 2 0 2}"},
		{six, "4+2", erasure.Growing, "fffsss", "15000 4000 0 {2 2 2 2}"},
		{six, "4+2", erasure.Leaving, "-ffsss", "13200 0 0 {1 1 1 1}"},
		{six, "4+2", erasure.Expanding, "ffmsss", "11400 0 3 {1 1 1 1}"},
	} {
		l := codedLayout(t, c.nodes, c.code, c.state)
		r, err := TakeInventory(t.Context(), Request{Layout: l, Call: respond(l, c.backends)}, noPlaces).Of("media")
		got := fmt.Sprintf("%d %d %d %s", r.DiskBytes, r.WaitingBytes, r.MissingShards, nodesAndDisks(r.Tolerance))
		if err != nil || got != c.want || r.ContentBytes != 4000 || r.Unavailable != strings.Count(c.backends, "-") {
			t.Errorf("%+v: got %s in %+v, %v", c, got, r, err)
		}
	}
	l := codedLayout(t, "1 2 3", "", "")
	if _, err := TakeInventory(t.Context(), Request{Layout: l, Call: respond(l, "---")}, noPlaces).Of("media"); foci.KindOf(err) != foci.NoQuorum {
		t.Errorf("without any backend: %v, want NoQuorum", err)
	}
}

func TestToleranceIncludesTheDefaultGroups(t *testing.T) {
	for _, c := range []struct {
		backends   string
		fileSystem bool
		want       string // want has the stated tolerance and the tolerance of the objects.
	}{
		{"ssssss", false, "{1 1 2 2} {2 2 2 2}"},
		{"sssss-", false, "{1 1 1 1} {1 1 1 1}"},
		{"--ssss", false, "{-1 -1 0 0} {0 0 0 0}"},
		{"ssssss", true, "{2 2 2 2} {2 2 2 2}"},
	} {
		l := codedLayout(t, "1 2 3 4 5 6", "4+2", erasure.Coding)
		b := l.Buckets["media"]
		b.FileSystem = c.fileSystem
		l.DefaultGroups, l.Buckets["media"] = []foci.Group{1, 2, 3}, b
		r, err := TakeInventory(t.Context(), Request{Layout: l, Call: respond(l, c.backends)}, noPlaces).Of("media")
		if got := nodesAndDisks(r.Tolerance) + " " + nodesAndDisks(r.ObjectTolerance); err != nil || got != c.want {
			t.Errorf("%+v: got %s, %v", c, got, err)
		}
	}
}

func TestFreeSpaceFollowsTheCode(t *testing.T) {
	l := codedLayout(t, "1 2 3 4 5 6", "4+2", erasure.Coding)
	for bucket, factor := range map[string]float64{"media": 4, "replicated": 1} {
		space, err := Measure(t.Context(), l, bucket, respond(l, "ssssss"))
		if want := factor * contentShare * (1 << 30); err != nil || math.Abs(float64(space.Free)-want) > 10 {
			t.Errorf("bucket %s: %+v, %v, want %v free bytes", bucket, space, err, want)
		}
	}
	smallObjects := []wire.BucketUsage{{Usage: record.Usage{Bytes: 1 << 40}}}
	if got := codedShare(record.Code{Data: 4, Parity: 2}, smallObjects); got < 0.99 {
		t.Errorf("a bucket of small objects stores %v bytes per byte in each group, want about 1", got)
	}
}

func nodesAndDisks(t layout.Tolerance) string {
	return fmt.Sprintf("{%d %d %d %d}", t.Nodes, t.Disks, t.DataNodes, t.DataDisks)
}

func noPlaces() (layout.Places, map[foci.BackendID][]uint64) { return nil, nil }
