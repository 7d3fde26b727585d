package mirror

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/remote/table"
)

// A copy in another Foci cluster has exactly the source's ID and metadata, so it has no room for a stamp. The mirror
// therefore keeps a ledger in the source's cluster, and deletes or replaces only what the ledger lists. An entry is
// written before its copy. A source that is restored from a backup has the ledger of that backup, so the mirror leaves
// alone the copies that it made after the backup.

// ledger lists the copies of one mirror. It has one record for each version, and one for each key of an
// unversioned destination.
type ledger struct {
	session *client.Session
	mirror  string
}

// entry describes one copy.
type entry struct {
	// Substitute marks a version that the source never had. It makes the destination's current state match the
	// source's without deleting anything.
	Substitute bool `json:"substitute,omitempty"`
	// Source is the Written field of the copied content. It is not set for a version with the source's ID.
	Source foci.Version `json:"source,omitzero"`
	// The next four fields identify a copy in an unversioned bucket. The Written field is set once the put has
	// returned. A version that was copied from unversioned content can have a Sum too.
	Written foci.Version `json:"written,omitzero"`
	Size    int64        `json:"size,omitempty"`
	MetaSum []byte       `json:"meta_sum,omitempty"`
	Sum     []byte       `json:"sum,omitempty"`
	// Rewrite identifies a later write to the unversioned source object. This version has the content and the attributes of
	// that write.
	Rewrite foci.Version `json:"rewrite,omitzero"`
	// Fetched is the start time of the failback that found the copy at the destination.
	Fetched time.Time `json:"fetched,omitzero"`
	// Adopted reports that the destination already had the data when the mirror was added.
	Adopted bool `json:"adopted,omitempty"`
}

// page is one record of the ledger.
type page struct {
	key     string
	version foci.Version // version is zero if the record is missing.
	entries []entry
}

// maxEntries limits the entries of a record. A record has several entries only after unfinished puts.
const maxEntries = 16

func (l ledger) table() table.Table[[]entry] {
	t := table.New[[]entry](l.session, job.LedgerBucket, l.mirror+"/")
	t.Decode, t.MaxSize = decodeEntries, maxEntries<<10
	return t
}

func decodeEntries(_ string, data []byte) (entries []entry, _ error) {
	if json.Unmarshal(data, &entries) != nil {
		return nil, nil // A damaged record proves nothing.
	}
	return entries, nil
}

func (l ledger) read(ctx context.Context, key string, id foci.Version) (p *page, err error) {
	p = &page{key: job.LedgerKey(key, id)}
	p.entries, p.version, err = l.table().Get(ctx, p.key)
	return p, err
}

// write replaces the entries of a record by compare-and-set. It fails with [errMoved] if the record has changed.
func (l ledger) write(ctx context.Context, p *page, e client.Encryption, entries ...entry) error {
	t := l.table()
	t.Encryption = e
	version, err := t.Put(ctx, p.key, entries, p.version)
	if err == nil {
		p.version, p.entries = version, entries
	}
	return orMoved(err)
}

// remove removes a record unless it has changed.
func (l ledger) remove(ctx context.Context, p *page) error {
	if err := l.table().DeleteIf(ctx, p.key, p.version); !isKind(foci.PreconditionFailed, err) {
		return err
	}
	return nil
}

func orMoved(err error) error {
	if isKind(foci.PreconditionFailed, err) {
		return errMoved
	}
	return err
}

// RemoveLedger removes the records of a mirror. Call it after the mirror has been removed.
func RemoveLedger(ctx context.Context, s *client.Session, spec Spec) error {
	return ledger{s, spec.ID}.table().Clear(ctx)
}

// recorded returns the ledger's entry for a version of the destination, or nil if the mirror did not write the version.
// It also returns the record that holds the entry, or would hold it in an unversioned bucket.
func (k *fociKey) recorded(ctx context.Context, v *client.ObjectVersion) (*entry, *page, error) {
	if k.isVersioned() {
		if p, err := k.ledger.read(ctx, k.to.Key, v.Cursor); err != nil {
			return nil, nil, err
		} else if len(p.entries) > 0 {
			return &p.entries[0], p, nil
		}
	}
	p, err := k.ledger.read(ctx, k.to.Key, foci.Version{})
	if err != nil || v.DeleteMarker {
		return nil, p, err
	}
	if i := slices.IndexFunc(p.entries, func(e entry) bool { return e.Written == v.Written && e.Size == v.Size }); i >= 0 {
		return &p.entries[i], p, nil
	}
	// The runner stopped right after the put, or a read has stored the copy again. Only the content shows whether the mirror wrote
	// the copy.
	var sum []byte
	for i, e := range slices.Backward(p.entries) {
		if e.Size != v.Size || !bytes.Equal(e.MetaSum, sumOf(v.Meta)) {
			continue
		}
		if sum == nil {
			if sum, err = k.contentSum(ctx, k.session, k.to, v); err != nil {
				return nil, nil, err
			}
		}
		if bytes.Equal(e.Sum, sum) {
			return &p.entries[i], p, nil
		}
	}
	return nil, p, nil
}

func sumOf(b []byte) []byte {
	sum := sha256.Sum256(b)
	return sum[:]
}
