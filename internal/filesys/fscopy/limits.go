package fscopy

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// readLimits bound the memory of a fetch.
type readLimits struct {
	objects int   // objects is how many objects are read at a time.
	size    int64 // size is the size of the largest object.
}

var (
	// usualReads is the default limit. It allows objects that are far larger than any object that a file system stores.
	usualReads   = readLimits{objects: 64, size: 256 << 20}
	limitedReads = readLimits{objects: 16, size: volume.MaxLimitedObject}
)

// GetLimited is like [GetObject] for a node, which does not trust the objects of a file system.
func GetLimited(ctx context.Context, s *client.Session, n foci.Name) (Object, error) {
	return limitedReads.getCurrent(ctx, s, n)
}

// The estimated memory of a limited copy, in bytes. The limit is enough for about 10 million files.
const (
	limitedMemory = 512 << 20
	objectMemory  = 512
	blockMemory   = 32
	spanMemory    = 8
)

// spend accounts for memory that the copy keeps, and reports progress.
func (s *Copy) spend(bytes int) error {
	if s.options.Progress != nil {
		s.options.Progress()
	}
	if s.memory += int64(bytes); s.options.Limited && s.memory > limitedMemory {
		return &foci.Error{Kind: foci.TooLarge, Where: "file system " + s.bucket, Msg: "has too many pages and blocks for a node to copy", Fix: "back it up with foci backups create instead"}
	}
	return nil
}

// reads returns the limits of the copy's fetches.
func (s *Copy) reads() readLimits {
	if s.options.Limited {
		return limitedReads
	}
	return usualReads
}

// fetch is like [Fetch], within the copy's limits.
func (s *Copy) fetch(ctx context.Context, prefix string, each func(Object) error) error {
	return s.reads().fetchKeys(ctx, s.session, s.bucket, listKeys(ctx, s.session, s.bucket, prefix), func(o Object) error {
		if err := s.spend(objectMemory + len(o.Key)); err != nil {
			return err
		}
		return each(o)
	})
}
