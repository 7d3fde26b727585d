package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"path"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Export defines a read-only bucket that shows the files of a file system to S3 clients and in the console.
// An export stores no objects, so a [Session] refuses to read, list or write it, with the cause [foci.ErrFileSystem].
type Export struct {
	FileSystem string `json:"file_system"` // FileSystem is the name of the exported file system.
	// FileSystemID is the file system's ID in hexadecimal. The export never shows a file system with another ID.
	FileSystemID string `json:"file_system_id"`
	Directory    string `json:"directory"` // Directory is the absolute path of the exported directory.
	// UID and GID are the user and the group whose permissions apply to the files.
	UID uint32 `json:"uid"`
	GID uint32 `json:"gid"`
}

// ExportOptions are the options of [Client.AddExport].
type ExportOptions struct {
	// Directory is the path of the exported directory in the file system. It defaults to the root.
	// AddExport does not check that the directory exists.
	Directory string
	// FileSystemID defaults to the ID of the file system that currently has the given name.
	FileSystemID string
	// KeepSettings lets the export replace an empty bucket and keep that bucket's S3 settings. The bucket must not be
	// listed in the layout.
	KeepSettings bool
	Why          string // Why is a reason of up to 200 bytes, which is recorded in the layout history.
}

// Export returns the definition of an export according to the layout, and reports whether the bucket is an export. It sends
// no request. After an export was added or removed, every quorum read or write updates the client's layout.
func (c *Client) Export(name string) (Export, bool) {
	if e := c.layout.Load().Buckets[name].Export; e != nil {
		return Export(*e), true
	}
	return Export{}, false
}

// AddExport exports a file system, or one of its directories, as a read-only bucket that reads the files as the given
// user and group. It requires administrator rights and a majority of the keepers.
//
// It fails with Invalid if a bucket of that name exists, or if tombstones of removed objects remain under that name.
// The export inherits no S3 settings. An interrupted call may leave an empty bucket, which [Client.RemoveBucket]
// removes.
func (c *Client) AddExport(ctx context.Context, name, fileSystem string, uid, gid uint32, o ExportOptions) error {
	e := layout.Export{FileSystem: fileSystem, FileSystemID: o.FileSystemID, Directory: path.Join("/", o.Directory), UID: uid, GID: gid}
	if err := cmp.Or(rights.ValidateUserBucket(name), rights.ValidateUserBucket(fileSystem)); err != nil {
		return err
	}
	s := c.Session(SessionOptions{})
	var err error
	if e.FileSystemID == "" {
		if e.FileSystemID, err = s.fileSystemID(ctx, fileSystem); err != nil {
			return err
		}
	}
	q := &status.BucketRequest{Name: name, Export: &e}
	if err := c.changeBucket(ctx, q, &BucketOptions{DryRun: true}); err != nil {
		return err
	}
	// The marker keeps S3 clients from creating a bucket of this name. Writing the marker also clears the settings of
	// an earlier bucket.
	marker, err := s.MakeBucket(ctx, name, BucketSpec{ForExport: true, AdminsPublish: true})
	if foci.KindOf(err) == foci.PreconditionFailed && !o.KeepSettings {
		return &foci.Error{Kind: foci.Invalid, Where: "bucket " + name, Msg: "the bucket already exists", Fix: "use another name, or first remove the bucket with foci bucket rm"}
	}
	if err != nil && foci.KindOf(err) != foci.PreconditionFailed {
		return err
	}
	err = c.createExport(ctx, q, o.Why)
	if kind := foci.KindOf(err); (kind == foci.Invalid || kind == foci.NotFound) && !marker.IsZero() && !c.HasBucket(name) {
		_, _ = s.RemoveIf(ctx, reserved.Name(reserved.Marker, name), Condition{IfVersion: marker}) // If this fails, an empty bucket remains.
	}
	return err
}

func (c *Client) createExport(ctx context.Context, q *status.BucketRequest, why string) error {
	if err := c.changeBucket(ctx, q, &BucketOptions{Why: why}); err != nil {
		return err
	}
	c.peer.AwaitConnected(ctx, c.layout.Epoch())
	if err := c.AwaitBucket(ctx, q.Name); err != nil {
		return err
	}
	if e, _ := c.Export(q.Name); e != Export(*q.Export) {
		return &foci.Error{Kind: foci.Invalid, Where: "bucket " + q.Name, Msg: "the export was not created, because another client has taken the name", Fix: "use another name"}
	}
	return c.awaitOwners(ctx, q.Name)
}

// fileSystemID reads the ID from a file system's superblock.
func (s *Session) fileSystemID(ctx context.Context, bucket string) (string, error) {
	data, err := s.readSuperblock(ctx, bucket)
	if foci.KindOf(err) == foci.NotFound || err == nil && !s.client.Bucket(bucket).FileSystem {
		return "", &foci.Error{Kind: foci.NotFound, Where: "file system " + bucket, Msg: "there is no such file system", Fix: "foci fs ls lists the file systems"}
	}
	if err != nil {
		return "", err
	}
	super, err := fsformat.DecodeSuperblock(data)
	return hex.EncodeToString(super.ID[:]), err
}

// RemoveExport removes an export and its S3 settings, or cancels its creation. The files stay. It requires administrator
// rights, and uses only the options DryRun and Why. An interrupted call may leave an empty bucket with the export's
// settings, which [Client.RemoveBucket] removes.
func (c *Client) RemoveExport(ctx context.Context, name string, o BucketOptions) error {
	if err := rights.ValidateUserBucket(name); err != nil {
		return err
	}
	records, err := c.Session(SessionOptions{}).readS3Records(ctx, name)
	if err != nil {
		return err
	}
	if err := c.layout.Load().CheckExportRemoval(name); err != nil { // If the layout was outdated, the reads have refreshed it.
		if records.hasSettings() && !c.HasBucket(name) { // Leftover settings could grant access to a writable bucket of this name.
			return &foci.Error{
				Kind: foci.NotFound, Where: "export " + name, Msg: "there is no such export, but the name has S3 settings, such as a policy",
				Fix: "if the removal of the export was interrupted, finish it with foci bucket rm " + name,
			}
		}
		return err
	}
	err = c.removeS3Bucket(ctx, &status.BucketRequest{Name: name, Remove: true, IsExport: true}, &o, records)
	if o.DryRun || c.HasBucket(name) {
		return err
	}
	if err != nil {
		return fmt.Errorf("export %s is removed, but its settings may remain, so run foci bucket rm %s: %w", name, name, err)
	}
	return c.awaitOwners(ctx, name)
}

// readSuperblock returns the encoded superblock of a file system.
func (s *Session) readSuperblock(ctx context.Context, bucket string) ([]byte, error) {
	const maxSize = 64 << 10
	r, err := s.Get(ctx, foci.Name{Bucket: bucket, Key: fsformat.SuperKey}, GetOptions{})
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(io.LimitReader(r, maxSize))
}
