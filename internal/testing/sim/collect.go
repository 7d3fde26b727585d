package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// uploadState holds what a run records about uploads.
type uploadState struct {
	origins    []string                        // by upload: the key that it was uploaded to
	manifests  map[foci.Version]*record.Record // every manifest record that was sent to a replica
	candidates []candidate                     // the claims that collectors try to remove
	freedAt    map[string]time.Duration        // by name of the upload
	firsts     []firstChunk                    // by upload
	inParts    bool                            // inParts reports that the run's copies are multipart uploads.
	holds      []*hold                         // every hold that a multipart upload asked for
	err        error                           // the first freed upload that a replica would serve
}

// candidate is a claim that an object may have on an upload.
type candidate struct {
	upload int
	key    string
}

// suspect makes the collectors try to remove the claim on which a manifest record depends.
func (c *cluster) suspect(manifest *record.Record) {
	h, _ := record.DecodeManifestList(manifest.Payload) // the record is valid
	if claim := (candidate{int(h[0].Upload[0]) - 1, manifest.Name.Key}); !slices.Contains(c.uploads.candidates, claim) {
		c.uploads.candidates = append(c.uploads.candidates, claim)
	}
}

// admitManifest stores a record. For a manifest record, it first takes the steps that package claims lists.
func (n *node) admitManifest(m *wire.Store, reply func(quorum.Answer)) {
	if err := n.admitForm(m); err != nil {
		reply(quorum.Answer{Err: err})
		return
	}
	if m.Record.Manifest {
		n.uploads.manifests[m.Record.Version] = &m.Record
		n.suspect(&m.Record)
	}
	if !claims.NeedsAdmission(m) {
		n.queue(m, reply)
		return
	}
	manifests, _ := record.DecodeManifestList(m.Record.Payload) // the record is valid
	flights := n.flights
	flights.Begin(m.Record.ID, manifests)
	end := func(a quorum.Answer) {
		flights.End(m.Record.ID, manifests)
		reply(a)
	}
	a := claims.Admission{Object: m.Record.ID, Shared: m.Shared, Repair: m.Repair, Chunks: manifests[0].Version, Age: n.uploadAge()}
	n.admitUpload(m, manifests[0].Upload, a, end)
}

// admitUpload admits the upload of a manifest record, and stores the record. If the first attempt finds no proof that the
// chunks exist, the replica's own records of the object may be that proof.
func (n *node) admitUpload(m *wire.Store, upload foci.UploadID, a claims.Admission, end func(quorum.Answer)) {
	cl := n.hints.client
	cl.adopt(n.epoch)
	cfg := cl.config(foci.Quorum)
	admit, ended := claims.NewAdmit(cfg, claims.Upload{Bucket: bucket, ID: upload}, a), n.beginAdmission(upload)
	cl.runAmong(admit, cfg.Deadline, nil, func() {
		ended()
		switch admitted, err := admit.Result(); {
		case err != nil:
			end(quorum.Answer{Err: err})
		case !admitted && !a.Used && n.disk.keeps(a.Object, upload):
			n.Leftovers.AdmittedAsUsed++
			a.Used = true
			n.admitUpload(m, upload, a, end)
		case !admitted:
			end(quorum.Answer{Err: claims.ErrDead})
		case n.Chance(0.1) && !n.faultsEnded: // the write waits for the disk
			n.After(n.UpTo(500*time.Millisecond), n.proc.During(func() { n.queue(m, end) }))
		default:
			n.queue(m, end)
		}
	})
}

// referenced serves a Referenced request.
func (n *node) referenced(m *wire.Referenced) quorum.Answer {
	l := n.layouts[n.epoch]
	if m.Epoch != n.epoch || l.moving(rangeOf(m.Object)) || l.regroup != nil && n.mutant != FreeRegrouping || n.flights.Has(m.Object, m.Upload) {
		return quorum.Answer{Err: foci.Errorf(foci.NotReady, "the object's records may be about to change")}
	}
	return quorum.Answer{Msg: &wire.ReferencedReply{Epoch: m.Epoch, Base: n.disk.replicaState(m.Object).Base, Referenced: n.disk.keeps(m.Object, m.Upload)}}
}

// keeps reports whether one of an object's records would still name an upload, even after all of the object's history
// has expired.
func (s *store) keeps(id foci.ID, upload foci.UploadID) bool {
	name, base := uploadName(upload), s.log(id).ReplicaState().Base
	return slices.ContainsFunc(s.log(id).From(foci.Version{}), func(r record.Record) bool {
		switch {
		case !r.Manifest || contentOf(&r) != name:
			return false
		case !r.Op.IsVersioned():
			return !r.Version.Less(base)
		}
		need, _ := versionset.Classify(&r, s.versionSet(id)) // the records are valid
		return need < versionset.Superseded || r.Version == s.lastVersioned(id)
	})
}

// lastVersioned returns the version of an object's newest versioned record. That record is the
// content even below an unversioned base.
func (s *store) lastVersioned(id foci.ID) foci.Version {
	for _, r := range slices.Backward(s.log(id).From(foci.Version{})) {
		if r.Op.IsVersioned() {
			return r.Version
		}
	}
	return foci.Version{}
}

// collect repeatedly lets an owner try to remove a claim that its own records do not need.
func (c *cluster) collect() {
	if c.faultsEnded {
		return
	}
	c.After(c.UpTo(60*time.Millisecond), c.collect)
	for _, i := range c.Rand.Perm(len(c.uploads.candidates)) {
		claim := c.uploads.candidates[i]
		id := objectID(claim.key)
		if n := c.owners(rangeOf(id))[c.Rand.IntN(len(c.members()))]; n.up && !n.collecting && !n.disk.keeps(id, uploadOf(claim.upload).ID) {
			n.releaseClaim(claim)
			return
		}
	}
}

// releaseClaim tries to remove a claim, and frees the upload if it is then dead.
func (n *node) releaseClaim(claim candidate) {
	cl, u := n.hints.client, uploadOf(claim.upload)
	cl.adoptNewest()
	cfg := cl.config(foci.Quorum)
	m := claims.NewRelease(cfg, u, claims.Release{Object: objectID(claim.key), Origin: n.uploads.origins[claim.upload] == claim.key})
	n.collecting = true
	cl.runAmong(m, cfg.Deadline, nil, func() {
		n.collecting = false
		outcome, err := m.Result()
		if err != nil || outcome == claims.Kept {
			return
		}
		n.Released++
		n.uploads.candidates = slices.DeleteFunc(n.uploads.candidates, func(have candidate) bool { return have == claim })
		n.freeIfDead(u, outcome)
	})
}

// freeIfDead frees an upload whose last claim was removed, and checks that nothing needs its chunks.
func (c *cluster) freeIfDead(u claims.Upload, outcome claims.Outcome) {
	if _, freed := c.uploads.freedAt[uploadName(u.ID)]; outcome != claims.Dead || freed {
		return
	}
	c.uploads.freedAt[uploadName(u.ID)] = c.Now
	c.emptyFirstChunk(u)
	for _, owner := range c.nodes {
		owner.checkFreed()
	}
	c.checkHolds(u)
}

// checkFreed checks that the current content of no object on a serving replica was freed.
func (n *node) checkFreed() {
	if len(n.uploads.freedAt) == 0 || n.uploads.err != nil || n.directoryLost() {
		return
	}
	l := n.layouts[n.cluster.epoch]
	for _, key := range n.keys[:copyKeys] {
		id := objectID(key)
		r, _ := n.disk.log(id).Get(n.disk.log(id).ReplicaState().Base)
		if _, freed := n.uploads.freedAt[contentOf(&r)]; freed && n.inSync[rangeOf(id)] && l.isMember(n, rangeOf(id)) && !l.isMerging(n.at, rangeOf(id)) {
			n.uploads.err = &check.Broken{Promise: "Uf", Key: key, What: fmt.Sprintf("at %v, the current record %v on node %d names the freed %s", n.Now, r.Version, n.at, contentOf(&r))}
		}
	}
}

// verifyUploads removes all claims that can be removed after the faults are healed. An upload must then be freed
// exactly if no replica has a record that names it, and no reader may have seen a freed upload.
func (c *cluster) verifyUploads() error {
	if err := c.expireHolds(); err != nil {
		return err
	}
	for i := range c.uploads.origins {
		u, named := uploadOf(i), false
		for _, key := range c.keys[:copyKeys] {
			owners := c.owners(rangeOf(objectID(key)))
			if slices.ContainsFunc(owners, func(n *node) bool { return n.disk.keeps(objectID(key), u.ID) }) {
				named = true
			} else if _, freed := c.uploads.freedAt[uploadName(u.ID)]; !freed {
				owners[0].releaseClaim(candidate{i, key})
			}
			if err := c.drain(); err != nil {
				return err
			}
		}
		if _, freed := c.uploads.freedAt[uploadName(u.ID)]; !freed && !named {
			return &check.Broken{Promise: "Uf", Key: uploadName(u.ID), What: "no replica names the upload, but it was not freed"}
		}
	}
	c.Freed = len(c.uploads.freedAt)
	for _, key := range c.keys[:copyKeys] {
		c.clients[0].listVersions(key, func() {})
	}
	if err := c.drain(); err != nil {
		return err
	}
	for i := range c.versions.ops {
		o := &c.versions.ops[i]
		for _, v := range o.Seen {
			if at, freed := c.uploads.freedAt[v.Name]; freed && int64(at) < o.Call {
				return &check.Broken{Promise: "Uf", Key: o.Key, What: fmt.Sprintf("a reader saw %s, which was freed at %v: %v", v.Name, at, o)}
			}
		}
	}
	return c.uploads.err
}

// unversioned runs a machine on a reference record, which has no versions in any layout.
type unversioned struct{ quorum.Machine }

// Replan implements [quorum.Machine].
func (u unversioned) Replan(now time.Duration, p quorum.Plan) quorum.Out {
	return u.Machine.Replan(now, quorum.Plan{Epoch: p.Epoch, Groups: p.Groups, Merging: p.Merging, Unsettled: p.Unsettled})
}
