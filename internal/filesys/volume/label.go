package volume

import (
	"context"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/diskcache"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// maxReferrers is how many referrers a label keeps. A file and its snapshots can share a block.
const maxReferrers = 8

// label is a small entry of the disk cache that says which version of a block the cache has.
//
// A block's name does not identify its content, because names recur after a rollback of all nodes. The key of the
// content therefore includes the version of the block's object. A file's extents do not record that version. The label
// therefore lists the referrers (see mount.Referrer) for which the cluster has confirmed the version. A read through
// any other referrer first costs one Stat request.
//
// The stored form is a series of hashes: the key of the content, and then the referrers, newest first.
type label struct {
	block    fsformat.BlockID
	key      diskcache.Key
	referrer diskcache.Key // referrer is the hash of the current read's referrer.
	hashes   []diskcache.Key
	changed  bool // changed is true if the hashes field has changed and must be stored.
}

// readLabel returns the label of a block, which has no hashes if the cache lacks it.
func (s *store) readLabel(block fsformat.BlockID, r *mount.Referrer) *label {
	l := &label{
		block:    block,
		key:      diskcache.NewKey("label", s.disk.id, s.bucket, s.origin, block.Key()),
		referrer: diskcache.NewKey(fmt.Sprintf("%d %d %d %d", r.Ino, r.Stripe, r.Ctime.Sec, r.Ctime.Nsec), r.Map.String(), r.Extents),
	}
	for rest := s.disk.cache.Label(l.key); len(rest) >= len(l.key); rest = rest[len(l.key):] {
		l.hashes = append(l.hashes, diskcache.Key(rest))
	}
	return l
}

// validate reports whether the content that the label points to is correct for the current read's referrer. It asks the
// cluster if necessary.
func (s *store) validate(ctx context.Context, l *label) bool {
	if len(l.hashes) == 0 || l.isValid() {
		return l.isValid()
	}
	s.fetches <- struct{}{}
	defer func() { <-s.fetches }()
	request := mount.Request{Kind: mount.Get, Key: l.block.Key()}
	info, err := s.accepted.Stat(ctx, s.name(request.Key))
	if s.finish(ctx, &request, err) != mount.OK || l.keyFor(info.Written) != l.contentKey() {
		return false
	}
	l.record(info.Written)
	return true
}

func (l *label) isValid() bool { return len(l.hashes) > 0 && slices.Contains(l.hashes[1:], l.referrer) }

// contentKey returns the key of the block's content. The label must have hashes.
func (l *label) contentKey() diskcache.Key { return l.hashes[0] }

func (l *label) keyFor(written foci.Version) diskcache.Key {
	return diskcache.NewKey("block", string(l.key[:]), written.String())
}

// record notes the version that the cluster has reported for the block.
func (l *label) record(written foci.Version) {
	if key := l.keyFor(written); len(l.hashes) == 0 || l.contentKey() != key {
		l.hashes = []diskcache.Key{key}
	}
	if !l.isValid() {
		l.hashes = slices.Insert(l.hashes[:min(len(l.hashes), maxReferrers)], 1, l.referrer)
		l.changed = true
	}
}

func (l *label) encode() (b []byte) {
	for _, hash := range l.hashes {
		b = append(b, hash[:]...)
	}
	return b
}
