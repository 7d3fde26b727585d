package client

import (
	"context"

	"github.com/foci-store/foci/internal/protocol/wire"
)

// FileSystemAccess says whether a session may change the objects of a file system's bucket, and
// which priority its writes have when space is short. The zero value allows no changes.
type FileSystemAccess uint8

// The kinds of access, from the lowest priority to the highest. The numbers are part of the protocol.
const (
	// FileSystemData is for file content. The quota and the disks' reserve apply as in any bucket.
	FileSystemData FileSystemAccess = 1
	// FileSystemAccepted is for file content that the file system has already accepted from an
	// application. It is exempt from the quota, and may use a quarter of each disk's reserve.
	FileSystemAccepted FileSystemAccess = 2
	// FileSystemMetadata is for the writes that the file system needs in order to delete files. It
	// is exempt from the quota, and may use half of each disk's reserve, or three quarters for
	// objects of up to 16 KiB.
	FileSystemMetadata FileSystemAccess = 3
)

// CheckWritable fails with the cause foci.ErrFileSystem if the bucket is an export, or holds a file system that the
// session may not change. It lets a program stop before it starts many writes that would all fail.
// It sends no request for an ordinary bucket, so it may miss a file system that was just created.
// The writes themselves are always checked.
func (s *Session) CheckWritable(ctx context.Context, bucket string) error {
	if s.refuseWrites(bucket) == nil {
		return nil
	}
	// The bucket may have been removed. Any request to the bucket's replicas refreshes the layout.
	if _, err := s.collectUsage(ctx, []string{bucket}); err != nil {
		return err
	}
	return s.refuseWrites(bucket)
}

// refuseWrites fails if the client's layout forbids the session to change the bucket's objects.
func (s *Session) refuseWrites(bucket string) error {
	l := s.client.layout.Load()
	if s.opts.FileSystem == 0 && l.Buckets[bucket].FileSystem {
		return wire.FileSystemError(bucket)
	}
	return l.RefuseExport(bucket)
}

// checkNewFileSystem fails if a bucket has objects.
func (c *Client) checkNewFileSystem(ctx context.Context, name string) error {
	if c.layout.Load().Buckets[name].Creating != nil { // A listing would wait for the creation.
		return nil
	}
	return c.Session(SessionOptions{}).requireEmpty(ctx, name, false, "already exists", "use another name")
}

// awaitFileSystem waits until no ordinary write to a new file system's bucket can reach a quorum.
func (c *Client) awaitFileSystem(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()
	return c.peer.AwaitOwners(ctx, name, c.layout.Load().Epoch)
}
