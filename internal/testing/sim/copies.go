package sim

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/check"
)

// Copies is the first seed of the runs in which objects share uploads, and collectors free them.
const Copies = 5 * Swaps

const (
	copyKeys   = 3 // number of objects in a run with copies
	maxUploads = 6
	// uploadPrefix begins the name of an upload. That name is also the content of the upload, and the
	// key of its reference record.
	uploadPrefix = "upload "
)

// copies is the workload in which clients put, copy and remove large objects. The objects come
// first among its keys. Only the first chunk of each upload is simulated.
var copies = workload{swaps: true, versioned: true, shares: true, keys: func() []string {
	keys := []string{"left", "right", "fleeting"}
	for i := range maxUploads {
		keys = append(keys, uploadName(uploadOf(i).ID))
	}
	return keys
}()}

func uploadOf(i int) claims.Upload {
	return claims.Upload{Bucket: bucket, ID: foci.UploadID{byte(i + 1)}}
}

func uploadName(id foci.UploadID) string { return fmt.Sprintf("%s%d.", uploadPrefix, id[0]-1) }

// nameOf returns the name of the object or reference record that a key stands for.
func nameOf(key string) foci.Name {
	if number, ok := strings.CutPrefix(key, uploadPrefix); ok {
		i, _ := strconv.Atoi(strings.TrimSuffix(number, ".")) // see uploadName
		return uploadOf(i).RecordName()
	}
	return foci.Name{Bucket: bucket, Key: key}
}

// contentOf returns a record's payload, or the name of its upload if the record is a manifest record.
func contentOf(r *record.Record) string {
	if !r.Manifest {
		return string(r.Payload)
	}
	manifests, _ := record.DecodeManifestList(r.Payload) // the record is valid
	return uploadName(manifests[0].Upload)
}

// actOnCopies starts one operation of a run with copies.
func (c *client) actOnCopies() {
	key := c.keys[c.Rand.IntN(copyKeys)]
	if c.actOnVersions(key) {
		return
	}
	c.running = 1
	rec := c.record(record.OpRemove, &check.Op{Key: key})
	switch k := c.Rand.IntN(10); {
	case k < 3 && c.mayUpload():
		u := uploadOf(len(c.uploads.origins))
		manifests := record.ManifestList{{Upload: u.ID, Chunk: 1, Size: 1, Version: c.beginUpload(key)}}
		rec.Op, rec.Manifest, rec.Size, rec.Payload = record.OpPut, true, 1, manifests.Append(nil)
		c.writeManifest(rec, false)
	case k < 7:
		c.readManifest(c.keys[c.Rand.IntN(copyKeys)], func(from *record.Record) {
			if from == nil {
				c.ended()
				return
			}
			rec.Op, rec.Manifest, rec.Size, rec.Payload = record.OpPut, true, from.Size, from.Payload
			if c.uploads.inParts {
				c.copyInParts(rec)
				return
			}
			c.writeManifest(rec, true)
		})
	default:
		c.writeManifest(rec, false)
	}
}

// mayUpload reports whether a client may start another upload. It paces the uploads so that they are spread over the
// run.
func (c *cluster) mayUpload() bool {
	n := len(c.uploads.origins)
	return n < maxUploads && (n-len(c.uploads.freedAt) < 2 || len(c.versions.ops) > n*versionOps/maxUploads)
}

// readManifest reads an object's current record. It passes nil to the callback unless that record is a manifest record.
func (c *client) readManifest(key string, then func(*record.Record)) {
	end, cfg := c.beginVersionOp(check.VersionOp{Key: key, Action: check.ReadCurrent}), c.config(foci.Quorum)
	r := quorum.NewRead(cfg, objectID(key), wire.MaxInline)
	c.run(r, cfg.Deadline, func() {
		found, err := r.Result()
		base := found.ReplicaState.Base
		switch o := end(err); {
		case err != nil || !found.ReplicaState.Exists():
			then(nil)
		default:
			manifest := c.uploads.manifests[base]
			o.Seen = []check.Version{{Name: contentOf(manifest), ID: base}}
			then(manifest)
		}
	})
}

// writeManifest stores a manifest record or a remove, often after a pause in which the upload may be freed.
func (c *client) writeManifest(rec record.Record, shared bool) {
	rec.Seal()
	pause := time.Duration(0)
	if rec.Manifest && c.Chance(0.4) {
		pause = c.UpTo(300 * time.Millisecond)
		if c.reclaiming != nil {
			pause *= 4
		}
	}
	if rec.Manifest {
		c.suspect(&rec)
	}
	c.After(pause, c.proc.During(func() {
		end, cfg := c.beginVersionOp(check.VersionOp{Key: rec.Name.Key, Action: check.AddVersion}), c.config(foci.Quorum)
		cfg.Shared = shared
		done := func(_ foci.Version, err error) {
			if end(err); err == nil && shared {
				c.Copied++
			}
			c.ended()
		}
		propose := func(change paxos.Change) {
			p := c.propose(&cfg, change)
			c.run(p, cfg.Deadline, func() {
				if h := p.Header(); !h.ID.IsZero() {
					c.learn(rec.Name.Key, check.Version{Name: contentOf(&rec), ID: h.ID})
				}
				done(p.Result())
			})
		}
		if conditional := rec.Manifest && c.Chance(0.2); conditional || cfg.Plan.Versioning != record.VersioningOff {
			propose(paxos.Change{Record: rec, If: paxos.Condition{Absent: conditional}})
			return
		}
		w := quorum.NewWrite(cfg, rec)
		c.run(w, cfg.Deadline, func() {
			if w.Outbid() {
				propose(paxos.Change{Record: rec, Tried: w.Version()})
				return
			}
			done(w.Result())
		})
	}))
}
