package client

import (
	"cmp"
	"context"
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
)

// ImportVersion adds a version with a given ID to an object, and reads its content from r. Nodes call
// it to migrate the versions that release 0.3.0 stored; applications do not need it. It fails with
// Invalid unless the bucket is migrating; see [Bucket].
//
// ImportVersion uses these fields of v: Cursor is the ID, ID is [NullVersion] for the null version, and DeleteMarker,
// Size, Meta and Encryption describe the content. If the object has no current version, the imported one becomes
// current, so import the newest version first. The call changes nothing if the object has ever had a version with that
// ID. It also changes nothing if the object has another null version.
func (s *Session) ImportVersion(ctx context.Context, n foci.Name, v ObjectVersion, r io.Reader) error {
	_, err := s.inOrder(ctx, "import a version of", n, func(s *Session) (ObjectVersion, error) {
		if v.Cursor.IsZero() || v.Size < 0 {
			return v, foci.Errorf(foci.Invalid, "the version needs an ID and a size")
		}
		s = s.encrypting(cmp.Or(v.Encryption, s.opts.Encryption))
		rec, manifests, err := s.importedRecord(ctx, n, &v, r)
		if err != nil {
			return v, err
		}
		used, err := editVersions(ctx, s, n, func(cfg quorum.Config) *versioning.Machine[bool] {
			return versioning.NewImport(cfg, n, versioning.Import{Record: rec, ID: v.Cursor, Written: v.Cursor, Null: v.ID == NullVersion})
		})
		if err == nil && !used {
			_ = s.free(ctx, n, manifests) // No record was sent. If this fails, garbage collection frees the chunks later.
		}
		return v, err
	})
	return err
}

// importedRecord reads the content of a version into a record. Large content is stored as chunks,
// and the returned manifests list them.
func (s *Session) importedRecord(ctx context.Context, n foci.Name, v *ObjectVersion, r io.Reader) (rec record.Record, manifests record.ManifestList, err error) {
	switch {
	case v.DeleteMarker:
		rec = record.Record{Entry: record.Entry{Op: record.OpRemove}, Name: n}
	case v.Size > foci.MaxPayload:
		manifests, err = s.storeChunks(ctx, n, r, v.Size)
		rec = manifestRecord(n, manifests, v.Meta)
	default:
		rec = record.Record{Entry: record.Entry{Op: record.OpPut, Size: uint64(v.Size)}, Name: n, Meta: v.Meta, Payload: make([]byte, v.Size)}
		if _, err = io.ReadFull(r, rec.Payload); err != nil {
			err = shortRead(err, v.Size)
		}
	}
	rec.Seal()
	if err == nil {
		err = s.labelContent(ctx, &rec)
	}
	return rec, manifests, err
}
