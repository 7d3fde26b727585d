package client

import (
	"sync"

	"github.com/foci-store/foci/internal/core/listing"
)

// listedFolder identifies the listings that share a hint.
type listedFolder struct{ bucket, prefix, delimiter string }

// listHints remembers how the subfolders of recently listed folders are spread over the backends. Each call of ListPage
// starts a new listing. Without a hint, every page that has large subfolders would take two rounds of requests. A hint
// holds no keys, and a wrong hint changes only the cost of a page.
type listHints struct {
	mu    sync.Mutex
	hints map[listedFolder]listing.Hint // guarded by mu
}

// maxListHints is the number of hints at which all hints are discarded.
const maxListHints = 64

func (h *listHints) load(f listedFolder) listing.Hint {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.hints[f]
}

// store replaces a folder's hint, or deletes it if hint is nil.
func (h *listHints) store(f listedFolder, hint listing.Hint) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.hints, f)
	if hint == nil {
		return
	}
	if h.hints == nil || len(h.hints) == maxListHints {
		h.hints = map[listedFolder]listing.Hint{}
	}
	h.hints[f] = hint
}
