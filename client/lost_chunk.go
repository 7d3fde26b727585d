package client

import (
	"github.com/foci-store/foci"
)

// explainGone returns the reader's error for a chunk that no group has. Such a chunk has usually been freed after its object was replaced.
// If the version that is being read still exists, the chunk is lost, and the error is Corrupt instead of Gone.
func (c *content) explainGone(gone error) error {
	if c.versionID == "" { // The reader is reading a part of an upload, not an object.
		return gone
	}
	s := c.s.With(SessionOptions{Read: foci.Quorum}) // A single replica may have missed the replacement.
	now, err := s.resolve(c.ctx, c.name, &selection{id: c.versionID}, readNoContent, nil)
	if err != nil || !now.ReplicaState.Same(&c.found.ReplicaState) {
		return gone
	}
	return &foci.Error{
		Kind: foci.Corrupt, Msg: "a part of the object's content is lost: " + gone.Error(),
		Fix: "restore the object from a backup, or overwrite or delete the object; foci bucket check lists such objects",
	}
}
