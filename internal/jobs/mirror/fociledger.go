package mirror

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// A copy in another Foci cluster has exactly the source's ID and metadata, so it has no room for a stamp. The
// mirror therefore keeps a ledger in the source's cluster, and deletes or replaces only what the ledger lists. An
// entry is written before its copy. A source that is restored from a backup has the ledger of that backup, and so
// leaves the later copies alone.

// LedgerBucket is the reserved bucket of all ledgers.
const LedgerBucket = rights.Reserved + "copies"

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
	// Source is the Written of the copied content. It is not set for a version with the source's ID.
	Source foci.Version `json:"source,omitzero"`
	// The remaining fields identify a copy in an unversioned bucket. Written is set once the put has returned.
	Written foci.Version `json:"written,omitzero"`
	Size    int64        `json:"size,omitempty"`
	MetaSum []byte       `json:"meta_sum,omitempty"`
	Sum     []byte       `json:"sum,omitempty"`
}

// page is one record of the ledger.
type page struct {
	name    foci.Name
	version foci.Version // version is zero if the record is missing.
	entries []entry
}

// name returns the name of a version's record, or of the key's own record if id is zero.
func (l ledger) name(key string, id foci.Version) foci.Name {
	sum := sha256.Sum256([]byte(key))
	n := foci.Name{Bucket: LedgerBucket, Key: fmt.Sprintf("%s/%x", l.mirror, sum[:20])}
	if !id.IsZero() {
		n.Key += "/" + id.String()
	}
	return n
}

// maxEntries limits the entries of a record. A record has several only after unfinished puts.
const maxEntries = 16

func (l ledger) read(ctx context.Context, key string, id foci.Version) (*page, error) {
	p := &page{name: l.name(key, id)}
	r, err := l.session.Get(ctx, p.name, client.GetOptions{})
	if isKind(foci.NotFound, err) {
		return p, nil
	}
	if err != nil {
		return nil, err
	}
	defer r.Close()
	data, err := io.ReadAll(io.LimitReader(r, maxEntries<<10))
	if p.version = r.Version; err == nil && json.Unmarshal(data, &p.entries) != nil {
		p.entries = nil // A damaged record proves nothing.
	}
	return p, err
}

// write replaces the entries of a record by compare-and-set. It fails with [errMoved] if the record has changed.
func (l ledger) write(ctx context.Context, p *page, e client.Encryption, entries ...entry) error {
	data, err := json.Marshal(entries)
	if err != nil {
		return err
	}
	res, err := l.session.Put(ctx, p.name, bytes.NewReader(data), int64(len(data)), client.PutOptions{IfAbsent: p.version.IsZero(), IfVersion: p.version, Encryption: e})
	if err == nil {
		p.version, p.entries = res.Version, entries
	}
	return orMoved(err)
}

// remove removes a record unless it has changed.
func (l ledger) remove(ctx context.Context, p *page) error {
	if p.version.IsZero() {
		return nil
	}
	if _, err := l.session.Delete(ctx, p.name, client.Condition{IfVersion: p.version}); !isKind(foci.PreconditionFailed, err) {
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

// RemoveLedger removes the records of a mirror to another Foci cluster. Call it after the mirror has been removed.
func RemoveLedger(ctx context.Context, s *client.Session, spec Spec) error {
	eg, removing := errgroup.WithContext(ctx)
	eg.SetLimit(64)
	var listed error
	for item, err := range s.List(removing, LedgerBucket, client.ListOptions{Prefix: spec.ID + "/"}) {
		if listed = cmp.Or(err, context.Cause(removing)); listed != nil {
			break
		}
		eg.Go(func() error {
			_, err := s.Remove(removing, foci.Name{Bucket: LedgerBucket, Key: item.Key})
			return err
		})
	}
	return cmp.Or(eg.Wait(), listed)
}

// owner returns the ledger's entry for a version of the destination, or nil if the mirror did not write the version.
// It also returns the record that holds the entry, or would hold it in an unversioned bucket.
func (k *fociKey) owner(ctx context.Context, v *client.ObjectVersion) (*entry, *page, error) {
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
