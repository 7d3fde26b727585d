package node

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

// usesGroup reports whether a bucket's objects belong in a group. It does not allocate.
func usesGroup(s *layout.Snapshot, bucket string, g foci.Group) bool {
	return slices.Contains(s.GroupsOf(bucket), g)
}

// errReferenceRecord refuses an unconditional write to a reference record. If an upload lost its reference record, its
// chunks would be freed together with the object that created it, even though copies still use them.
var errReferenceRecord = &foci.Error{
	Kind: foci.Denied, Msg: "this bucket records which objects share content, and only the cluster may change it", Fix: "leave the bucket as it is",
}

// checkPlacement returns an error if a record's bucket is being created, does not use the target
// group or does not allow the operation. It skips the group check for a sender with a newer or stale layout;
// storeRecord validates the epoch later.
func (rs *replicaService) checkPlacement(m *wire.Store) error {
	s, bucket := rs.layout.Load(), m.Record.Name.Bucket
	if _, created := s.PlannedBy(bucket); !created {
		return &foci.Error{Kind: foci.Busy, Msg: "bucket " + foci.Clip(bucket) + " is being created", RetryAfter: 100 * time.Millisecond}
	}
	if rights.IsReferences(bucket) && !m.Repair && !m.Record.Op.IsBallot() {
		return errReferenceRecord
	}
	if m.Epoch <= s.Epoch && !usesGroup(s, bucket, m.Group) && m.Epoch >= s.OwnedSince(m.Record.ID.Prefix()) {
		return wrongGroupError(bucket, m.Group)
	}
	return checkAccess(s, m)
}

// checkUploads returns an error if a manifest references an upload that began before its bucket was
// created. Some of that upload's chunks are in the groups that the bucket used earlier.
//
// An upload that was restored from a backup lacks the bucket's stamp too, but its chunks are in the right groups. The
// bucket was empty when it was created. If the object's content or one of its versions already uses the upload, the
// upload must therefore have been restored.
func (rs *replicaService) checkUploads(b *store.Backend, m *wire.Store) error {
	r := &m.Record
	if !r.Manifest || m.Repair {
		return nil
	}
	manifests, err := record.DecodeManifestList(r.Payload)
	if err != nil {
		return err
	}
	s := rs.layout.Load()
	for i := range manifests {
		if s.HasUpload(r.Name.Bucket, manifests[i].Upload) {
			continue
		}
		restored, err := b.Garbage().UsesUpload(r.ID, manifests[i].Upload)
		if err != nil {
			return err
		}
		if !restored {
			return &foci.Error{
				Kind: foci.Gone, Msg: "bucket " + foci.Clip(r.Name.Bucket) + " was created after the upload had begun, so the uploaded chunks are in groups that the bucket does not use", Fix: "upload the object again",
			}
		}
	}
	return nil
}

// wrongGroupError returns the error for an object sent to a group that its bucket does not use.
func wrongGroupError(bucket string, g foci.Group) error {
	return &foci.Error{
		Kind: foci.Invalid, Msg: "bucket " + foci.Clip(bucket) + " does not live in group " + groupText(g),
		Fix: "send the request to the groups that the layout assigns to the bucket",
	}
}

// isStray reports whether an object's bucket does not use group g. It returns false if neither the
// request nor the backend knows the bucket.
func (e *env) isStray(b *store.Backend, s *wire.Scope, id foci.ID, g foci.Group) (bucket string, is bool) {
	bucket = bucketOf(b, s, id)
	return bucket, bucket != "" && !usesGroup(e.layout.Load(), bucket, g)
}

// bucketOf returns an object's bucket, from the request's scope or else from the backend's record.
// It returns "" if neither has it.
func bucketOf(b *store.Backend, s *wire.Scope, id foci.ID) string {
	if bucket, ok := s.Within(id); ok {
		return bucket
	}
	name, err := b.NameOf(id)
	if err != nil {
		return ""
	}
	return name.Bucket
}
