package client

import (
	"crypto/rand"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// This file implements [SessionOptions.FailFast]. Package txn fails the requests to a node that has been down for a
// long time. Most writes begin with a query, and therefore fail before they store anything. Chunks and repeated
// compare-and-sets skip that query, so they check for outages first.

// maxOutage returns how long a node may have been down before the session stops waiting for that node. Zero means no limit.
func (s *Session) maxOutage() time.Duration {
	return s.client.peer.MaxOutage(s.opts.Timeout, s.opts.FailFast)
}

// mayLackQuorum reports whether too many owners of id have been down for longer than maxOutage. A relay may still reach
// those owners, so the caller must send a request to be sure.
func (s *Session) mayLackQuorum(bucket string, id foci.ID) bool {
	limit, l := s.maxOutage(), s.client.layout.Load()
	if limit == 0 || l == nil {
		return false
	}
	groups, up := l.GroupsOf(bucket), 0
	for _, g := range groups {
		if _, node, ok := l.Owner(g, id); ok && s.client.peer.Paths().Outage(node) < limit {
			up++
		}
	}
	return up < s.opts.Ack.Need(len(groups))
}

// maxUploadIDs is how many random IDs chooseID tries for an upload.
const maxUploadIDs = 16

// chooseID picks the upload's random ID, which determines the owners of the chunks. It prefers an ID that gives every
// chunk a quorum, and fails only if it finds no such ID and a query shows that a chunk lacks a quorum. size is the
// content's size, or -1 if that is unknown.
func (u *chunkWriter) chooseID(size int64) error {
	var index uint32
	for range maxUploadIDs {
		_, _ = rand.Read(u.manifest.Upload[:]) // never fails
		u.client.layout.Load().StampUpload(u.name.Bucket, &u.manifest.Upload)
		var found bool
		if index, found = u.firstDoubtfulChunk(max(size, 1)); !found {
			return nil
		}
	}
	return u.requireQuorum(index)
}

// firstDoubtfulChunk returns the index of the first chunk that may lack a quorum.
func (u *chunkWriter) firstDoubtfulChunk(size int64) (index uint32, found bool) {
	for ; u.opts.FailFast && int64(index)*foci.MaxPayload < size; index++ {
		if u.mayLackQuorum(u.name.Bucket, foci.ChunkID(u.name.Bucket, u.manifest.Upload, index)) {
			return index, true
		}
	}
	return 0, false
}

// requireQuorum queries the owners of a chunk that may lack a quorum, and fails if too few of them respond.
func (u *chunkWriter) requireQuorum(index uint32) error {
	bucket := u.name.Bucket
	id := foci.ChunkID(bucket, u.manifest.Upload, index)
	if !u.mayLackQuorum(bucket, id) {
		return nil
	}
	if _, err := u.readClocks(id, wire.ChunkScope(bucket, u.manifest.Upload, index)); err != nil {
		return chunkError(index, err)
	}
	return nil
}
