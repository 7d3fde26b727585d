package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// A record is lost if no replica can serve it although all replicas respond. A backup continues without a lost record, and
// keeps these invariants:
//
//  1. An outage is not a loss. While any replica does not respond, the backup retries and finally fails. A record that
//     has been replaced is an exception; see replaced.go.
//  2. Older content never takes the place of lost content. The backup stores a deletion in place of the lost record.
//  3. The backup lists the object and the version as an omission, so that an earlier backup with the record is kept.
//  4. The next backup, and a resumed backup, read the object again.

// errLost reports a lost record.
var errLost error = &foci.Error{Kind: foci.Corrupt, Msg: "no replica has an intact copy"}

const (
	// lossChecks is the number of consecutive checks that must show a loss. One check is not enough, because a replica also
	// reports damage while it lacks file descriptors or memory.
	lossChecks = 3
	// maxListedLosses limits the lost records that a manifest names.
	maxListedLosses = 1000
)

// storedRecord locates a record or a chunk. The zero version selects the first record.
type storedRecord struct {
	bucket  string
	scope   wire.Scope
	id      foci.ID
	version foci.Version
}

// retryUnlessLost is like [cluster.retry] for a function that reads a record. It fails with errLost if the record is lost.
func (c *cluster) retryUnlessLost(ctx context.Context, describe func() string, r storedRecord, f func(attempt int) error) error {
	checks := 0
	return c.retry(ctx, describe, func(attempt int) error {
		err := f(attempt)
		if kind := foci.KindOf(err); kind != foci.Corrupt && kind != foci.NoQuorum || !c.isLost(ctx, r) {
			checks = 0
			return err
		}
		checks++
		if checks < lossChecks {
			return err
		}
		return errLost
	})
}

// isLost asks each group for its stored form of a record. It reports true if all groups have responded and, between
// them, have neither a full copy nor enough shards.
func (c *cluster) isLost(ctx context.Context, r storedRecord) bool {
	groups := c.peer.Layout().GroupsOf(r.bucket)
	f := wire.Fetch{ID: r.id, From: r.version, To: r.version, Limit: 1, MaxBytes: foci.MaxPayload, Mode: wire.FetchStored}
	shards, exists := map[record.Code]uint8{}, false
	for _, g := range groups {
		m, _, err := c.fetch(ctx, r.bucket, r.scope, f, []foci.Group{g})
		replicas, _ := errors.AsType[foci.Replicas](err)
		switch {
		case foci.KindOf(err) == foci.NotFound:
			continue
		case len(replicas) == 1 && foci.KindOf(replicas[0].Err) == foci.Corrupt:
		case err != nil, m.Entries[0].Shard.IsFull():
			return false
		case m.Entries[0].Shard.Form == record.FormShard:
			code := m.Entries[0].Shard.Code
			shards[code]++
			if shards[code] >= code.Data {
				return false
			}
		}
		exists = true
	}
	return exists && slices.Equal(groups, c.peer.Layout().GroupsOf(r.bucket))
}

// skipLost makes the backup continue without a lost record. The now argument is the object's present state.
func (s *saver) skipLost(ctx context.Context, id foci.ID, n foci.Name, e *outlineEntry, now *record.ReplicaState) error {
	isCurrent := !e.Version.Less(now.Base)
	if !isCurrent && !now.BaseOp.IsVersioned() {
		// Only warn, so that backups are complete again as soon as a lost object is overwritten or deleted, and not
		// just after its history expires.
		s.warn("the history of %v lacks the replaced version %v, because no replica has an intact copy", n, e.Version)
		return nil
	}
	s.losses.add(n, e.Version)
	s.out.markIncomplete()
	if !isCurrent || e.Op.IsFact() || rights.IsLocks(n.Bucket) {
		return nil
	}
	return s.out.add(ctx, deletionOf(id, n, e))
}

// deletionOf returns the record that stands in for an object's lost current content.
func deletionOf(id foci.ID, n foci.Name, lost *outlineEntry) *record.Record {
	r := &record.Record{Entry: record.Entry{Op: record.OpRemove, Version: lost.Version}, ID: id, Name: n}
	if lost.Op.IsVersioned() {
		// The marker gets an ID of its own, so that the lost version can still be restored from an earlier backup.
		r.Op, r.Version.Nonce = record.OpMarker, r.Version.Nonce-1
		was, _ := record.VersionHeaderOf(lost.meta) // If the header is damaged, NullID is unknown.
		h := record.VersionHeader{ID: r.Version, Written: r.Version, NullID: was.NullID, Older: true}
		r.Meta = h.Append(new(record.Lineage).Append(nil))
	}
	r.Seal()
	return r
}

// losses collects the lost records of a backup. It is safe for concurrent use.
type losses struct {
	mu    sync.Mutex
	texts map[string]foci.Name // texts maps each description to its object. It is guarded by mu.
}

// add notes a lost record. The version is zero for an object that has only one record.
func (l *losses) add(n foci.Name, v foci.Version) {
	text := fmt.Sprintf("object %v is not in the backup, because no replica has an intact copy", n)
	if !v.IsZero() {
		text += " of version " + v.String()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.texts == nil {
		l.texts = map[string]foci.Name{}
	}
	l.texts[text] = n
}

// omitLosses adds the lost records to the backup's omissions and failures. Call it once, after all objects have been read.
func (c *cluster) omitLosses() {
	unlisted := map[string][]string{}
	for i, text := range slices.Sorted(maps.Keys(c.losses.texts)) {
		if n := c.losses.texts[text]; i < maxListedLosses {
			c.omissions = append(c.omissions, archive.Omission{Bucket: n.Bucket, Key: n.Key, Text: text})
		} else {
			unlisted[n.Bucket] = append(unlisted[n.Bucket], text)
		}
		c.failures.add(errors.New(text))
	}
	for _, bucket := range slices.Sorted(maps.Keys(unlisted)) {
		rest := unlisted[bucket]
		sum := sha256.Sum256([]byte(strings.Join(rest, "\n"))) // With the hash, retention can tell apart two equally long lists of losses.
		text := fmt.Sprintf("bucket %s lacks %d unlisted versions, because no replica has an intact copy (list %x)", bucket, len(rest), sum[:8])
		c.omissions = append(c.omissions, archive.Omission{Bucket: bucket, Text: text})
	}
}

// describesLoss reports whether an omission concerns the selection. The omission either names a selected object, or
// gives a count of lost objects that may include selected ones.
func (s Selection) describesLoss(o archive.Omission) bool {
	switch n := o.Lost(); {
	case n.Bucket == "" || n.Bucket != s.Bucket:
		return false
	case n.Key == "":
		return true
	case s.Key != "":
		return n.Key == s.Key
	default:
		return strings.HasPrefix(n.Key, s.Prefix)
	}
}
