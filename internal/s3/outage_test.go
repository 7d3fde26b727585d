package s3

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/core/witness"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// outageTimeout is the timeout of the gateway in an outage. The test must wait for that long.
const outageTimeout = 10 * time.Second

// longOutage is a cluster of three groups with three nodes each. While two nodes of different groups are stopped, about a
// ninth of the ring has no quorum.
type longOutage struct {
	*door
	stopped []foci.NodeID
	last    int // last is the index of the second stopped node. The first is node 7.
}

func newLongOutage(t *testing.T) longOutage {
	c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(9), Groups: 3})
	d := newDoorOn(t, c, func(cfg *Config) {
		own := client.HostedWith(c.Nodes[0].Peer(), client.SessionOptions{FailFast: true, Timeout: outageTimeout})
		cfg.Session = own.Session(client.SessionOptions{})
		cfg.Clients = account.NewDirectory(nil, account.Users{Session: cfg.Session})
	})
	// Do not stop the witness's owner in group 3. If both the user's record and its witness lost quorum, every request would fail.
	last := 8
	w, _ := witness.Of(reserved.Name(reserved.Users, "tester"))
	if _, owner, _ := c.Nodes[0].Layout().Owner(3, foci.ObjectID(w)); owner == c.Nodes[last].ID() {
		last = 5
	}
	return longOutage{d, []foci.NodeID{c.Nodes[7].ID(), c.Nodes[last].ID()}, last}
}

// lostKey returns a key of the bucket whose range has no quorum during the outage.
func (o longOutage) lostKey(bucket string) string {
	l := o.cluster.Nodes[0].Layout()
	for i := 0; ; i++ {
		id := foci.ObjectID(foci.Name{Bucket: bucket, Key: fmt.Sprint(i)})
		_, second, _ := l.Owner(2, id)
		_, third, _ := l.Owner(3, id)
		if second == o.stopped[0] && third == o.stopped[1] {
			return fmt.Sprint(i)
		}
	}
}

// begin stops the two nodes, and waits until the gateway has given up on both.
func (o longOutage) begin() {
	o.check(errors.Join(o.cluster.Stop(7), o.cluster.Stop(o.last)))
	paths := o.cluster.Nodes[0].Peer().Paths()
	testwait.True(o.t, time.Minute, "the outage exceeds the timeout", func() bool {
		return min(paths.Outage(o.stopped[0]), paths.Outage(o.stopped[1])) >= outageTimeout
	})
}

// wantFast fails unless err shows that an operation has not waited, and has stored nothing.
func (o longOutage) wantFast(what string, err error) {
	o.t.Helper()
	if foci.KindOf(err) != foci.NoQuorum || !strings.Contains(fmt.Sprintf("%+v", err), "has been unreachable for more than") {
		o.t.Errorf("%s: %+v, want NoQuorum because of a long outage", what, err)
	}
}

// countingZeros supplies zeros, and counts them.
type countingZeros struct{ read int }

func (z *countingZeros) Read(b []byte) (int, error) {
	clear(b)
	z.read += len(b)
	return len(b), nil
}

// uploadParts sends one part for each target and upload ID. It returns the XML of the stored parts, by target.
func (o longOutage) uploadParts(uploads map[string]string) map[string]string {
	t := o.t
	stored, refusal := map[string]string{}, ""
	for target, id := range uploads {
		if a := o.do("PUT", target+"?partNumber=1&uploadId="+id, "part"); a.status == 200 {
			stored[target] = "<Part><PartNumber>1</PartNumber><ETag>" + a.header.Get("ETag") + "</ETag></Part>"
		} else {
			o.want(a, 503, "ServiceUnavailable")
			refusal = a.body
			testwait.True(t, time.Minute, "the refused part leaves no content", func() bool {
				u, err := o.s.s.Usage(t.Context(), strings.Split(target, "/")[1])
				return err == nil && u.ChunkBytes == 0
			})
		}
	}
	t.Logf("%d of %d parts were stored", len(stored), len(uploads))
	if len(stored) == 0 {
		t.Error("no part was stored:", refusal)
	}
	return stored
}

func TestLongOutage(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		o, ctx := newLongOutage(t), t.Context()
		// The records of any bucket or upload may lie in the lost ranges, so the test has many of each.
		uploads := map[string]string{}
		for i := range testmain.Size(24, 60) {
			bucket := fmt.Sprint("outage-", i)
			o.bucket(bucket)
			uploads["/"+bucket+"/large"] = o.begun("/" + bucket + "/large")
		}
		s, lost := o.s.s, foci.Name{Bucket: "outage-0", Key: o.lostKey("outage-0")}
		res, err := s.Put(ctx, lost, strings.NewReader("old"), 3, client.PutOptions{IfAbsent: true})
		o.check(err)
		res, err = s.Put(ctx, lost, strings.NewReader("old"), 3, client.PutOptions{IfVersion: res.Version})
		o.check(err)
		o.begin()

		_, err = s.Put(ctx, lost, strings.NewReader("new"), 3, client.PutOptions{IfVersion: res.Version})
		o.wantFast("a repeated compare-and-set", err)
		_, err = s.Put(ctx, lost, strings.NewReader("new"), 3, client.PutOptions{})
		o.wantFast("a put", err)
		_, err = s.Stat(ctx, lost)
		o.wantFast("a stat", err)
		_, err = s.ListPage(ctx, lost.Bucket, client.ListOptions{})
		o.wantFast("a listing", err)
		for i := range 5 {
			for b, err := range s.MatchingBuckets(ctx, []string{fmt.Sprint("absent-", i)}, "") {
				if err == nil {
					t.Errorf("the bucket %s is listed, but does not exist", b.Name)
				}
			}
		}
		for _, method := range []string{"GET", "PUT", "DELETE"} {
			o.want(o.do(method, "/"+lost.String(), ""), 503, "ServiceUnavailable")
		}
		for i := range 5 {
			var huge countingZeros
			_, err = s.Put(ctx, foci.Name{Bucket: lost.Bucket, Key: fmt.Sprint("huge", i)}, &huge, 10<<30, client.PutOptions{})
			o.wantFast("a put whose chunks need every range", err)
			if huge.read > foci.MaxPayload {
				t.Errorf("the put read %d bytes before it failed", huge.read)
			}
		}
		stored := o.uploadParts(uploads)

		o.check(o.cluster.Start(o.last))
		testwait.True(t, time.Minute, "the gateway recovers", func() bool { return o.do("GET", "/"+lost.Bucket, "").status == 200 })
		o.want(o.do("GET", "/"+lost.String(), ""), 200, "old")
		for target, part := range stored {
			o.want(o.do("POST", target+"?uploadId="+uploads[target], complete(part)), 200, "")
			o.want(o.do("GET", target, ""), 200, "part")
		}
	})
}

// An older gateway writes part records without pointers. The last upload must win, whatever the records' timestamps are.
func TestPartsOfOldAndNewGateways(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, ctx := newDoor(t), t.Context()
		d.bucket("alternate")
		const target = "/alternate/key"
		id := d.begun(target)
		records := func(prefix string) (names []foci.Name) {
			for item, err := range d.s.s.List(ctx, upload.Reserved, client.ListOptions{Prefix: prefix}) {
				d.check(err)
				names = append(names, foci.Name{Bucket: upload.Reserved, Key: item.Key})
			}
			return names
		}
		wantSize := func(size int64) {
			t.Helper()
			listed := parsed[s3xml.Parts](d, d.want(d.do("GET", target+"?uploadId="+id, ""), 200, ""))
			if len(listed.Parts) != 1 || listed.Parts[0].Size != size {
				t.Fatalf("the parts are %+v, want one part of %d bytes", listed.Parts, size)
			}
		}
		remove := func(n foci.Name) {
			_, err := d.s.s.Remove(ctx, n)
			d.check(err)
		}
		old := d.part(target, id, 1, "a")
		oldPart := d.storedPart(id, 1)
		oldRecord := records("part/" + id + "/")[0]
		remove(records("part/" + id + ".")[0])
		d.part(target, id, 1, "bb")
		d.plant(oldRecord.Key, "") // The old gateway's record gets the later timestamp, as if a clock were ahead.
		wantSize(2)
		d.want(d.do("POST", target+"?uploadId="+id, complete(old)), 400, "InvalidPart")

		for _, n := range records("part/" + id + "/") { // The old gateway uploads its part again.
			if n != oldRecord {
				remove(n)
			}
		}
		wantSize(1)

		last := d.part(target, id, 1, "ccc")
		d.want(d.do("POST", target+"?uploadId="+id, complete(last)), 200, "")
		d.awaitCleanup()
		d.want(d.do("GET", target, ""), 200, "ccc")
		if err := d.completeWith(foci.Name{Bucket: "alternate", Key: "key"}, oldPart); foci.KindOf(err) != foci.Gone {
			t.Errorf("using the old gateway's replaced part: %v, want Gone", err)
		}
		if left := records("part/"); len(left) > 0 {
			t.Errorf("records remain after the completion: %v", left)
		}
	})
}
