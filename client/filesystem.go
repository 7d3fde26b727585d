package client

import (
	"context"

	"github.com/foci-store/foci/internal/protocol/wire"
)

// CheckWritable fails with the cause foci.ErrFileSystem if the bucket is an export, or if it holds a file system and
// the session is not allowed to change it. It lets a program stop before it starts many writes that would all fail. It
// sends no request for an ordinary bucket, so it may miss a file system that was just created. The writes themselves
// are always checked.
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
	if s.fileSystemAccess() == 0 && l.Buckets[bucket].FileSystem {
		return wire.FileSystemError(bucket)
	}
	return l.RefuseExport(bucket)
}

// checkNewFileSystem fails if a bucket has objects.
func (c *Client) checkNewFileSystem(ctx context.Context, name string) error {
	if c.layout.Load().Buckets[name].Creating != nil { // A listing would block until the bucket has been created.
		return nil
	}
	return c.Session(SessionOptions{}).requireEmpty(ctx, name, false, "already exists", "use another name")
}

// awaitOwners waits until no write that ignores a new bucket's settings can reach a quorum.
func (c *Client) awaitOwners(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, defaultTimeout)
	defer cancel()
	return c.peer.AwaitOwners(ctx, name, c.layout.Load().Epoch)
}
