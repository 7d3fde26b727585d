package chunkgc

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// maxHolders limits the number of uploads in [holders], so that they take at most about 50 MiB.
const maxHolders = 1 << 18

// holders remembers the uploads that only copies of the original object still reference. For each upload, it also
// remembers one of those copies. A round checks in the owners' indexes whether that copy still references the upload.
// Otherwise every round would read the upload's reference record from the log.
type holders struct {
	mu      sync.Mutex
	uploads map[claims.Upload]*upload // In these entries, the upload's object is the copy, and the list of chunks is empty.
}

func (h *holders) add(u *upload, holder foci.ID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.uploads == nil {
		h.uploads = map[claims.Upload]*upload{}
	}
	if len(h.uploads) < maxHolders {
		held := &upload{Upload: u.Upload, name: foci.Name{Bucket: u.name.Bucket}}
		held.Object = holder
		h.uploads[u.key()] = held
	}
}

func (h *holders) has(u *upload) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.uploads[u.key()] != nil
}

func (h *holders) remove(all []*upload) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, u := range all {
		delete(h.uploads, u.key())
	}
}

// sorted returns the uploads in the order in which the owners' indexes list them.
func (h *holders) sorted() []*upload {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.SortedFunc(maps.Values(h.uploads), func(a, b *upload) int { return bytes.Compare(a.Object[:], b.Object[:]) })
}

// checkHolders forgets the copies that have stopped referencing their uploads, so that the round examines those uploads.
func (c *Collector) checkHolders(ctx context.Context) {
	for some := range slices.Chunk(c.holders.sorted(), wire.MaxUploads) {
		c.holders.remove(c.ask(ctx, some))
	}
}
