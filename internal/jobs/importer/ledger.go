package importer

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// Foci forgets a deletion when its tombstone expires. The key then looks as if it had never been imported, and the
// source's modification time cannot tell a deleted copy from a new object, because a new object may have an old time.
// The ledger decides:
//
//  1. A run adds a fact for each version that it has copied, has found in Foci, or has left out for a newer write.
//  2. If the ledger lists a version but Foci lacks it, a client has deleted or replaced the copy.
//
// A fact is stored only after the event, so an interrupted run never makes a later run skip a version. The next run
// adds the facts that were lost.
//
// The ledger is a set of immutable pages in the reserved bucket. A page holds sorted facts of 8 bytes, and its metadata
// holds the range of their keys. A run visits the keys in order, so it keeps only a few pages in memory.

const (
	// ledgerPrefix is followed by the bucket, a hash of the origin and a random name, with slashes between them.
	ledgerPrefix = "import-ledger/"
	// removedPrefix is followed by the name of a removed bucket. The empty record replaces that bucket's ledgers.
	removedPrefix = "import-removed/"
	// A page is stored when it has pageFacts facts, or when a fact is added and the page is older than pageAge.
	pageFacts = 1 << 15
	pageAge   = time.Minute
)

// fact is a hash that stands for one event.
type fact uint64

func factOf(fields ...any) fact {
	sum := sha256.Sum256(fmt.Appendln(nil, fields...))
	return fact(binary.BigEndian.Uint64(sum[:]))
}

// handled is the fact that a run has dealt with a version of the source.
func handled(key string, e *entry) fact { return factOf(key, e.id, e.time, e.etag, e.size, e.marker) }

// removedByImport is the fact that a run has written a tombstone itself.
func removedByImport(key string, tombstone foci.Version) fact { return factOf(key, tombstone) }

// facts holds the sorted facts of the pages that cover a key.
type facts [][]fact

func (all facts) has(f fact) bool {
	return slices.ContainsFunc(all, func(page []fact) bool {
		_, found := slices.BinarySearch(page, f)
		return found
	})
}

// ledgerPage is a page with the facts of some of the keys in one key range.
type ledgerPage struct {
	name        string
	first, last string
	facts       []fact // facts is nil unless the page is in memory.
}

// ledger is the ledger of one origin. Only one goroutine may call the method about. Any goroutine may call the method
// add.
type ledger struct {
	session *client.Session
	prefix  string
	stored  []ledgerPage // stored has the pages of earlier runs.

	mu      wait.Mutex // mu guards the fields below.
	pending ledgerPage
	since   time.Time // since is when the pending page got its first fact.
	err     error     // err is the first error of storing a page.
}

func ledgerName(bucket string, o origin) string {
	return fmt.Sprintf("%s%s/%016x/", ledgerPrefix, bucket, factOf(o))
}

// openLedger lists the pages of the bucket's ledger. Call it before listing the bucket, so that the bucket's listing
// shows every copy that the ledger knows of.
func (b *bucket) openLedger(ctx context.Context) (*ledger, error) {
	l := &ledger{session: b.session, prefix: ledgerName(b.to, b.origin)}
	for item, err := range b.session.List(ctx, reserved.Bucket, client.ListOptions{Prefix: l.prefix, Meta: true}) {
		if err != nil {
			return nil, fmt.Errorf("cannot list the records of earlier imports: %w", err)
		}
		first, last, _ := strings.Cut(string(item.Meta), "\x00")
		l.stored = append(l.stored, ledgerPage{name: item.Key, first: first, last: last})
	}
	return l, nil
}

// about returns the facts of earlier runs that may concern a key.
func (l *ledger) about(ctx context.Context, key string) (all facts, err error) {
	for i := range l.stored {
		p := &l.stored[i]
		if key < p.first || key > p.last {
			p.facts = nil
			continue
		}
		if p.facts == nil {
			if p.facts, err = l.read(ctx, p.name); err != nil {
				return nil, fmt.Errorf("cannot read the records of earlier imports: %w", err)
			}
		}
		all = append(all, p.facts)
	}
	return all, nil
}

func (l *ledger) read(ctx context.Context, name string) ([]fact, error) {
	r, err := l.session.Get(ctx, foci.Name{Bucket: reserved.Bucket, Key: name}, client.GetOptions{})
	if err != nil {
		return nil, err
	}
	defer r.Close()
	data, err := io.ReadAll(io.LimitReader(r, 8*pageFacts))
	page := make([]fact, len(data)/8)
	for i := range page {
		page[i] = fact(binary.LittleEndian.Uint64(data[8*i:]))
	}
	return page, err
}

// add adds a fact about a valid key. The next call of flush reports any error.
func (l *ledger) add(ctx context.Context, key string, f fact) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &l.pending
	if len(p.facts) == 0 {
		p.first, l.since = key, time.Now()
	}
	p.first, p.last, p.facts = min(p.first, key), max(p.last, key), append(p.facts, f)
	if len(p.facts) == pageFacts || time.Since(l.since) > pageAge {
		l.storePending(ctx)
	}
}

// flush stores the remaining facts, even if ctx is canceled.
func (l *ledger) flush(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.storePending(ctx); l.err != nil {
		return fmt.Errorf("cannot record which versions were imported, so run the command again: %w", l.err)
	}
	return nil
}

// storePending requires l.mu.
func (l *ledger) storePending(ctx context.Context) {
	p := l.pending
	if l.pending = (ledgerPage{}); len(p.facts) == 0 {
		return
	}
	var data []byte
	for _, f := range slices.Sorted(slices.Values(p.facts)) {
		data = binary.LittleEndian.AppendUint64(data, uint64(f))
	}
	n, o := foci.Name{Bucket: reserved.Bucket, Key: l.prefix + rand.Text()}, client.PutOptions{Meta: client.Meta([]byte(p.first + "\x00" + p.last))}
	_, err := l.session.Put(context.WithoutCancel(ctx), n, bytes.NewReader(data), int64(len(data)), o)
	l.err = cmp.Or(l.err, err)
}

// removeUnusedLedgers deletes the ledgers whose histories were removed with their buckets. A history is stored before
// its first page, so the ledger of a concurrent run is safe.
func (r *run) removeUnusedLedgers(ctx context.Context) error {
	name, used := "", false
	for item, err := range r.session.List(ctx, reserved.Bucket, client.ListOptions{Prefix: ledgerPrefix}) {
		if next := item.Key[:strings.LastIndexByte(item.Key, '/')+1]; err == nil && next != name {
			name = next
			used, err = r.keepsLedger(ctx, name)
		}
		if err == nil && !used {
			_, err = r.session.Remove(ctx, foci.Name{Bucket: reserved.Bucket, Key: item.Key})
		}
		if err != nil {
			return fmt.Errorf("cannot remove the import records of removed buckets: %w", err)
		}
	}
	return nil
}

// keepsLedger reports whether a ledger is in use. Otherwise it records that the ledger's bucket was removed.
func (r *run) keepsLedger(ctx context.Context, name string) (bool, error) {
	bucket, _, _ := strings.Cut(strings.TrimPrefix(name, ledgerPrefix), "/")
	all, _, err := r.historyTable().Get(ctx, bucket)
	for source, h := range all {
		if h != nil && ledgerName(bucket, h.origin(source)) == name {
			return true, nil
		}
	}
	if foci.KindOf(err) == foci.Corrupt { // The import into that bucket reports the damage.
		return true, nil
	}
	if err == nil {
		_, err = r.session.Put(ctx, reserved.Name(removedPrefix, bucket), bytes.NewReader(nil), 0, client.PutOptions{})
	}
	return false, err
}
