package fssim

import (
	"strings"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// noteCarried records the file data that a newly committed journal slot carries.
func (s *sim) noteCarried(slot *fsformat.Slot) {
	for _, change := range slot.Changes {
		s.counts.Patches += len(change.Patches)
		for _, part := range change.Parts {
			if s.carried[part.Block] += part.Data; part.Off == 0 {
				s.counts.CarriedBlocks++
			} else {
				s.counts.CarriedAppends++
			}
		}
	}
}

// noteBlock counts a stored block according to how it reached the store. Each copy of a carried block
// must hold all committed bytes.
func (s *sim) noteBlock(r *request, created bool) {
	id, _ := fsformat.ParseBlockKey(r.Key)
	if s.carried[id] == "" {
		s.counts.UploadedBlocks++
		return
	}
	if !strings.HasPrefix(string(r.Data), s.carried[id]) {
		s.fail("the journal needs block %s to begin with %q, but %v stored %q", r.Key, s.carried[id], r.from, r.Data)
	}
	if r.session != id.Session {
		s.counts.ReplayedBlocks++
	}
	// A delayed checkpoint or recovery can store a committed block after its deletion. Only a check of the whole
	// file system can tell that nothing refers to such a block.
	if session := s.history.session(id.Session); created && (session.void || session.ended && r.session == id.Session) {
		s.strays[r.Key] = nil
	}
}

// transact makes several small writes to one stripe and syncs most of them, as a database does.
func (w *worker) transact() {
	h := w.file()
	if h == nil {
		return
	}
	stripe := int64(w.super.StripeSize)
	base := w.Rand.Int64N(w.maxFileSize/stripe) * stripe
	for range 2 + w.Rand.IntN(5) {
		w.writeAt(h, base+w.Rand.Int64N(stripe), w.bytes(1+w.Rand.Int64N(3)))
		if w.Chance(0.7) {
			w.sync()
		}
	}
}

// checkCarriedStored fails if a page is stored while it refers to a block that exists only in the journal. A crash at
// that moment would lose the block, because a recovery skips the slots that have already been applied to the page.
func (s *sim) checkCarriedStored(key string, data []byte) {
	id, _ := fsformat.ParsePageKey(key)
	p, _ := fsformat.DecodePage(id, data)
	for _, row := range p.Rows {
		if row.Kind() != fsformat.StripeRow {
			continue
		}
		for _, e := range fsformat.DecodeExtents(row.Value) {
			if s.carried[e.Block] != "" && s.store.object(e.Block.Key()).version.IsZero() {
				s.fail("the stored page %s needs block %s, which has never been stored", key, e.Block.Key())
			}
		}
	}
}
