package objectlock

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

var (
	errChunkInUse = lockedError("the bucket has object lock, and a version uses this content", "delete the version instead")
	errOtherName  = lockedError("the bucket has object lock, and the chunk's upload belongs to another object", "start a new upload")
)

// FreesChunk reports whether the admission of a record may ask replicas whether they still reference an upload. The
// machine must then run in the recovery traffic class.
func FreesChunk(r *record.Record) bool { return r.Op == record.OpChunk && r.Length == 0 }

// admitChunk admits a chunk that no replica holds yet.
func (m *Machine) admitChunk(now time.Duration, r *record.Record, found *comparison, next step) quorum.Out {
	if found.other != nil && (r.Length > 0 || *found.other != r.Name) {
		return m.Fail(errOtherContent)
	}
	var place record.ChunkMeta
	_ = codec.Unmarshal(r.Meta, &place) // the record is valid
	return m.checkOrigin(now, &place, func(now time.Duration) quorum.Out {
		if found.other == nil {
			return next(now)
		}
		u := claims.Upload{Bucket: m.name.Bucket, ID: place.Upload}
		release := claims.NewRelease(m.Config, u, claims.Release{Object: foci.ObjectID(m.name), Origin: true})
		return m.Begin(now, scoped{release, u.RecordName()}, func(now time.Duration) quorum.Out {
			switch outcome, err := release.Result(); {
			case err != nil: // Busy would make the sender wait for a group that is down
				return m.Fail(foci.Errorf(foci.Conflict, "the bucket has object lock, so every group must confirm that the content is unused: %v", err))
			case outcome != claims.Dead:
				return m.Fail(errChunkInUse)
			}
			return next(now)
		})
	})
}

// checkOrigin checks that a chunk names the same object as the first chunk of its upload. Otherwise one
// chunk could name an object that does not reference the upload, and garbage collection would free the whole
// upload.
func (m *Machine) checkOrigin(now time.Duration, place *record.ChunkMeta, next step) quorum.Out {
	if place.Index == 0 {
		return next(now)
	}
	first := wire.Fetch{ID: foci.ChunkID(m.name.Bucket, place.Upload, 0), Limit: 1}
	enough := func(replies []*wire.FetchReply, needs int) bool { return len(replies) >= needs }
	return m.fetchFromAll(now, first, enough, func(now time.Duration, replies []*wire.FetchReply) quorum.Out {
		for _, reply := range replies {
			if len(reply.Entries) > 0 && reply.Name != m.name {
				return m.Fail(errOtherName)
			}
		}
		return next(now)
	})
}
