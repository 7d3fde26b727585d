package accesslog

import (
	"crypto/md5"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func TestDeliveryNeitherRepeatsNorReplacesNorRecreates(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		nodes := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1)})
		ctx, s := t.Context(), client.Hosted(nodes.Nodes[0].Peer()).Session(client.SessionOptions{})
		c := cluster{session: s}
		wantObjects := func(want int) {
			t.Helper()
			page, err := s.ListPage(ctx, "target", client.ListOptions{})
			if err != nil || len(page.Items) != want {
				t.Fatalf("the target has %v, %v; want %d objects", page.Items, err, want)
			}
		}
		must(s.RegisterBucket(ctx, "source"))
		must(s.RegisterBucket(ctx, "target"))
		r := &record{Setting: Setting{TargetBucket: "target"}, Owner: job.Owner{Name: "ann", Rights: rights.Data().String()}}
		must(nil, c.write(ctx, "source", r))

		// A compare-and-set that only confirms the marker does not make the target another bucket.
		marker := reserved.Name(reserved.Marker, "target")
		if _, err := s.Put(ctx, marker, strings.NewReader(""), 0, client.PutOptions{IfAbsent: true}); foci.KindOf(err) != foci.PreconditionFailed {
			t.Fatal(err)
		}
		first := &batch{bucket: "source", record: r, day: dayOf(time.Now()), text: []byte("first\n")}
		must(nil, c.deliver(ctx, first))
		must(nil, c.deliver(ctx, first))
		must(nil, c.withdraw(ctx, r, first.name, md5.Sum(first.text)))
		wantObjects(1)

		second := &batch{bucket: "source", record: r, text: []byte("second\n"), name: first.name}
		if err := c.deliver(ctx, second); foci.KindOf(err) != foci.Conflict {
			t.Fatalf("a delivery to an existing key gives %v", err)
		}
		must(nil, c.deliver(ctx, second))
		wantObjects(2)

		// A removal by release 0.5.0 that has found the bucket empty ends after the deliveries.
		must(s.Remove(ctx, marker))
		must(nil, c.withdraw(ctx, r, first.name, md5.Sum(first.text)))
		must(nil, c.withdraw(ctx, r, second.name, md5.Sum(second.text)))
		if exists, err := s.BucketExists(ctx, "target"); err != nil || exists {
			t.Errorf("the removed target exists: %v, %v", exists, err)
		}

		// A user's object in a new bucket of the same name stays, even if it has the key of a log.
		must(s.RegisterBucket(ctx, "target"))
		must(s.Put(ctx, first.name, strings.NewReader("mine"), 4, client.PutOptions{}))
		must(nil, c.withdraw(ctx, r, first.name, md5.Sum(first.text)))
		wantObjects(1)
	})
}
