package node_test

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/record"
)

// An older client would not store the Keep fact that protects its version.
func TestOldClientCannotWriteToALockedBucket(t *testing.T) {
	t.Parallel()
	g := guard(t)
	next, err := g.layout.EditBuckets().SetBucket(&layout.BucketChange{Name: "photos", Versioning: record.VersioningEnabled, ObjectLock: &record.BucketLock{}})
	if err == nil {
		err = g.node.Adopt(next)
	}
	if err != nil {
		t.Fatal(err)
	}
	if next.ForProtocol(4).Buckets["photos"].ObjectLock.Enabled {
		t.Error("the layout for an older client has a field that the client cannot parse")
	}
	g.layout = next
	g.become(t, "*=rw,admin", 4)
	if _, err := call(t, g.link, g.store("photos", "new")); err == nil || foci.KindOf(err) != foci.Invalid || !strings.Contains(err.Error(), "upgrade the client") {
		t.Errorf("a write: %v", err)
	}
	g.allowed(t, g.query("photos", "key"))
	g.allowed(t, g.store("music", "new"))
}
