package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// firstChunk is the first chunk of an upload. All replicas share this state.
type firstChunk struct {
	version                foci.Version
	isEmptied, isDestroyed bool
	admissions             []*admissionRun
	isRemoved              bool // isRemoved reports that a collector has removed the upload's reference record.
}

// admissionRun is one run of [claims.NewAdmit].
type admissionRun struct{ endsBy time.Duration }

// beginUpload adds an upload to a key, and returns the version of its chunks.
func (c *client) beginUpload(key string) foci.Version {
	v := foci.Version{Time: 1, Nonce: 1}
	if c.reclaiming != nil {
		v.Time = c.wall()
	}
	c.uploads.origins, c.uploads.firsts = append(c.uploads.origins, key), append(c.uploads.firsts, firstChunk{version: v})
	return v
}

func (c *cluster) firstChunkOf(id foci.UploadID) *firstChunk { return &c.uploads.firsts[id[0]-1] }

// beginAdmission notes that a replica has begun the checks that precede storing a manifest record, which are called an
// admission. The caller must call the returned function when the admission ends.
func (c *cluster) beginAdmission(id foci.UploadID) (ended func()) {
	run, first := &admissionRun{c.Now + 3*time.Second}, c.firstChunkOf(id)
	first.admissions = append(first.admissions, run)
	return func() { run.endsBy = c.Now }
}

// emptyFirstChunk frees the first chunk of a dead upload. It often does so after a long delay, because otherwise the
// check of the first chunk would hide bugs in the other rules.
func (c *cluster) emptyFirstChunk(u claims.Upload) {
	empty := func() { c.firstChunkOf(u.ID).isEmptied = true }
	if c.reclaiming != nil && c.Chance(0.7) {
		empty()
		return
	}
	c.After(c.UpTo(time.Second), empty)
}

// serveFirstChunk responds to a request for the first chunk of an upload, and reports whether m is such a request.
func (n *node) serveFirstChunk(m wire.Aimed, reply func(quorum.Answer)) bool {
	i := slices.Index(firstChunkIDs[:len(n.uploads.firsts)], m.About())
	if i < 0 {
		return false
	}
	first := &n.uploads.firsts[i]
	e := record.Entry{Op: record.OpChunk, Version: first.version, Size: 1}
	if first.isEmptied {
		e.Version.Time, e.Size = e.Version.Time+1, 0
	}
	query := &wire.QueryReply{Epoch: m.Aim().Epoch, Clock: n.wall()}
	fetch := &wire.FetchReply{Epoch: m.Aim().Epoch}
	if !first.isDestroyed {
		query.ReplicaState = record.ReplicaState{Base: e.Version, BaseOp: e.Op, Newest: e.Version, Count: 1, Size: e.Size}
		fetch.Name, fetch.Entries = nameOf(n.uploads.origins[i]), []wire.FetchedEntry{{Entry: e}}
	}
	if _, isFetch := m.(*wire.Fetch); isFetch {
		reply(quorum.Answer{Msg: fetch})
	} else {
		reply(quorum.Answer{Msg: query})
	}
	return true
}

var firstChunkIDs = func() (all []foci.ID) {
	for i := range maxUploads {
		all = append(all, foci.ChunkID(bucket, uploadOf(i).ID, 0))
	}
	return all
}()
