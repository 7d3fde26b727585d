package node

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/serve"
	"github.com/foci-store/foci/internal/core/access"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// visible is the id with which a request is looked up in a backend: its own, or,
// for a blind request about an object of a reserved bucket, an id that does not
// exist, so that the answer is the same as for any absent object.
func visible(in *mesh.Incoming, b *store.Backend, s *wire.Scope, id foci.ID) foci.ID {
	if !access.Blind(serve.Asker(in), s) {
		return id
	}
	log, _, err := b.Fetch(&wire.Fetch{ID: id, Limit: 1}, nil)
	if err == nil && !rights.IsReserved(log.Name.Bucket) {
		return id
	}
	id[len(id)-1] ^= 1
	return id
}

// livesIn reports whether a bucket's objects belong in a group. It does not allocate.
func livesIn(s *layout.Snapshot, bucket string, g foci.Group) bool {
	return slices.Contains(s.GroupsOf(bucket), g)
}

// misplaced returns why a record is not stored in a group: its bucket is being created, or
// does not live there. A sender with a newer layout may know better; keep refuses what it
// must not store.
func (n *Node) misplaced(m *wire.Store) error {
	s, bucket := n.layout.Load(), m.Record.Name.Bucket
	if _, created := s.PlannedBy(bucket); !created {
		return &foci.Error{Kind: foci.Busy, Msg: "bucket " + foci.Clip(bucket) + " is being created", RetryAfter: 100 * time.Millisecond}
	}
	if m.Epoch <= s.Epoch && !livesIn(s, bucket, m.Group) {
		return stray(bucket, m.Group)
	}
	return nil
}

// foreign returns why an object must not name the upload that it names: the bucket was
// created while the upload ran, and some chunks are on groups that the bucket had before.
func (n *Node) foreign(m *wire.Store) error {
	r := &m.Record
	if !r.Manifest || m.Repair {
		return nil
	}
	head, err := record.DecodeHead(r.Payload)
	if err != nil {
		return err
	}
	s := n.layout.Load()
	for i := range head {
		if !s.HasUpload(r.Name.Bucket, head[i].Upload) {
			return &foci.Error{
				Kind: foci.Gone, Msg: "bucket " + foci.Clip(r.Name.Bucket) + " was created after the upload had begun, and its content is on other groups", Fix: "upload the object again",
			}
		}
	}
	return nil
}

// stray is the error for an object that is sent to a group of another bucket.
func stray(bucket string, g foci.Group) error {
	return &foci.Error{
		Kind: foci.Invalid, Msg: "bucket " + foci.Clip(bucket) + " does not live in group " + groupText(g),
		Fix: "send to the groups that the layout has for the bucket",
	}
}

// isStray reports whether an object that a backend may hold does not belong in a
// group. An object that is not there, and whose bucket is not known, does not count.
func (n *Node) isStray(b *store.Backend, s *wire.Scope, id foci.ID, g foci.Group) (bucket string, is bool) {
	bucket = bucketOf(b, s, id)
	return bucket, bucket != "" && !livesIn(n.layout.Load(), bucket, g)
}

// bucketOf is the bucket of an object: the one that the request names, or, when
// it names none, that of the record that a backend holds; "" when there is none.
func bucketOf(b *store.Backend, s *wire.Scope, id foci.ID) string {
	if bucket, ok := s.Within(id); ok {
		return bucket
	}
	log, _, err := b.Fetch(&wire.Fetch{ID: id, Limit: 1}, nil)
	if err != nil {
		return ""
	}
	return log.Name.Bucket
}
