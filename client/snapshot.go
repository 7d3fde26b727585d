package client

import (
	"bytes"
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
)

// snapshot is the state of an object that an update read or wrote.
type snapshot struct {
	info      Info
	content   []byte          // nil: there is no such object
	unchanged paxos.Condition // unchanged holds the compare-and-set condition that stays true until the object changes.
	validAt   time.Duration   // validAt is a lower bound for the time at which the snapshot was current.
}

// snapshot reads an object, which may be missing.
func (s *Session) snapshot(ctx context.Context, n foci.Name) (*snapshot, error) {
	now := &snapshot{info: Info{Name: n}, unchanged: paxos.Condition{Absent: true}, validAt: s.client.peer.Now()}
	r := new(Reader)
	err := s.get(ctx, r, n, GetOptions{}, nil)
	if foci.KindOf(err) == foci.NotFound {
		return now, nil
	}
	if err != nil {
		return nil, err
	}
	defer r.Close()
	if r.Encryption.Customer {
		return nil, errCustomerUpdate
	}
	if r.Size > foci.MaxPayload {
		return nil, updateTooLarge(r.Size)
	}
	now.info, now.unchanged = r.Info, paxos.Condition{Version: r.Version}
	if r.Appends > 0 {
		now.unchanged, err = r.unchanged()
	}
	if err == nil {
		now.info.Encryption, err = s.contentEncryption(ctx, &r.Info, &r.found)
	}
	b := bytes.NewBuffer(make([]byte, 0, r.Size))
	if err == nil {
		_, err = r.WriteTo(b)
	}
	now.content = b.Bytes()
	return now, err
}

// unchanged returns a compare-and-set condition that holds while the object stays as r found it. An object with appends
// needs this condition, because no single version identifies its content. Call unchanged before the first read from r.
func (r *Reader) unchanged() (paxos.Condition, error) {
	var base *record.Entry
	var meta []byte
	if !r.found.ReplicaState.Base.IsZero() {
		first := r.pages.Snapshot().Base()
		base, meta = &first.Entry, first.Meta
	}
	is, err := paxos.StateOf(&r.found.ReplicaState, base, meta)
	return paxos.Condition{Is: &is}, err
}

// s3ContentFields lists the S3 metadata fields that describe the content and become stale when it
// changes.
var s3ContentFields = []string{"size", "md5", "checksum", "sum", "etag", "parts", "part_sums", "upload", "version", "written", "written_for", "long_key"}

// inherited returns the metadata that an update carries over to the new content.
func inherited(meta []byte) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(meta, &fields) != nil || fields["md5"] == nil && fields["etag"] == nil {
		return meta
	}
	for _, name := range s3ContentFields {
		delete(fields, name)
	}
	rest, _ := json.Marshal(fields) // cannot fail: the fields were decoded from valid JSON
	return rest
}

// snapshots caches the content that the client's recent updates wrote, so that the next update can
// skip its read. Each entry is used by at most one update.
type snapshots struct {
	mu   sync.Mutex // guards the fields below
	all  map[foci.Name]*snapshot
	size int // size is the total size of the cached snapshots, in bytes.
}

const (
	maxSnapshots = 4 << 20 // maxSnapshots limits the cache, in bytes.
	// maxAge is how long a snapshot stays usable. It equals the period after a write during which the client's next
	// write needs only one round trip. An older snapshot is more likely to be stale.
	maxAge = 5 * time.Second
)

// bytes estimates the memory that the snapshot uses.
func (s *snapshot) bytes() int { return 512 + len(s.content) + len(s.info.Meta) }

// take removes an object's snapshot from the cache and returns it. It returns nil if there is none
// or if the snapshot is older than maxAge.
func (s *snapshots) take(n foci.Name, now time.Duration) *snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.drop(n)
	if last == nil || now-last.validAt > maxAge {
		return nil
	}
	last.content = bytes.Clone(last.content) // a resend to a slow replica may still be reading these bytes
	return last
}

// keep caches a snapshot, and evicts arbitrary entries if the cache is full.
func (s *snapshots) keep(next *snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop(next.info.Name)
	for other := range s.all {
		if s.size+next.bytes() <= maxSnapshots {
			break
		}
		s.drop(other)
	}
	if s.all == nil {
		s.all = map[foci.Name]*snapshot{}
	}
	s.all[next.info.Name] = next
	s.size += next.bytes()
}

// drop forgets the snapshot of an object and returns it. The caller holds mu.
func (s *snapshots) drop(n foci.Name) *snapshot {
	last := s.all[n]
	if last != nil {
		delete(s.all, n)
		s.size -= last.bytes()
	}
	return last
}
