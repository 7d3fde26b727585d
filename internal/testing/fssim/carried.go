package fssim

import "github.com/foci-store/foci/internal/protocol/fsformat"

// noteCarried follows the data in a slot that has just been committed.
func (s *sim) noteCarried(slot *fsformat.Slot) {
	for _, change := range slot.Changes {
		s.counts.Patches += len(change.Patches)
		for _, part := range change.Parts {
			if s.carried[part.Block] = true; part.Off == 0 {
				s.counts.CarriedBlocks++
			} else {
				s.counts.CarriedAppends++
			}
		}
	}
}

// noteBlock counts a stored block by the way in which it has reached the store.
func (s *sim) noteBlock(r *request, created bool) {
	id, _ := fsformat.ParseBlockKey(r.Key)
	if !s.carried[id] {
		s.counts.UploadedBlocks++
		return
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
