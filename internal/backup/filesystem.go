package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// FileSystemReport summarizes the backup of one file system.
type FileSystemReport struct {
	Name    string    `json:"name"`
	Frozen  time.Time `json:"frozen"` // Frozen is the time of the state that the backup holds.
	Objects uint64    `json:"objects"`
	Size    int64     `json:"size"` // total size of its files, in bytes
	// OmittedSnapshots counts the snapshots of the file system, which are not part of the backup.
	OmittedSnapshots int `json:"omitted_snapshots,omitempty"`
}

// blocksPerFile is how many blocks are read at a time for each unit of Options.Parallel.
const blocksPerFile = 8

// fileSystems returns the sorted names of the buckets that hold file systems.
func fileSystems(l *layout.Snapshot) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.Buckets)), func(name string) bool { return !holdsFileSystem(l, name) })
}

func holdsFileSystem(l *layout.Snapshot, bucket string) bool {
	b := l.Buckets[bucket]
	return b.FileSystem && !b.Removed
}

// saveFileSystems saves the file systems one after the other, and adds them to the manifest.
func (b *saving) saveFileSystems(ctx context.Context, m *archive.Manifest) error {
	for _, bucket := range fileSystems(b.peer.Layout()) {
		s := &fileSystemSaver{saving: b, saved: archive.FileSystem{Bucket: bucket}}
		failed := s.run(ctx)
		if err := b.listFileSystem(&m.Description, s.saved, failed); err != nil {
			return err
		}
	}
	return b.removeUnlisted(m)
}

// listFileSystem handles the result of saving a file system. It returns an error unless the backup can continue.
func (c *cluster) listFileSystem(m *archive.Description, s archive.FileSystem, err error) error {
	switch {
	case errors.Is(err, volume.ErrNotFormatted):
		c.warn("%s", c.omit(s.Bucket, "file system %s is not in the backup, because its creation, removal or restore is unfinished", s.Bucket))
	case errors.Is(err, volume.ErrReplica):
		c.warn("%s: back it up in its source cluster", c.omit(s.Bucket, "file system %s is not in the backup, because it is the destination of a mirror", s.Bucket))
	case err != nil && foci.KindOf(err) == foci.Corrupt, errors.Is(err, volume.ErrMountStalled):
		c.failures.add(fmt.Errorf("%s: %w", c.omit(s.Bucket, "file system %s is not in the backup", s.Bucket), err))
	case err != nil:
		return &foci.Error{Kind: foci.KindOf(err), Op: "back up", Where: "file system " + s.Bucket, Msg: err.Error(), Err: foci.Cause(err)}
	default:
		m.FileSystems = append(m.FileSystems, s)
	}
	return nil
}

// takeCopy copies the metadata of a file system, and describes the copy in s.
func (c *cluster) takeCopy(ctx context.Context, s *archive.FileSystem, p *Progress) (*fscopy.Copy, error) {
	snap, err := fscopy.Take(ctx, c.client, s.Bucket, fscopy.Options{
		Purpose: "(foci backup)", Patience: c.patience, Waiting: func(reason string) { p.AwaitedMount.Store(&reason) },
	})
	p.AwaitedMount.Store(nil)
	if err == nil {
		s.Frozen, s.Superblock = snap.Time.UTC(), snap.Super.Encode()
		s.Format2, s.OmittedSnapshots = snap.Super.Format2, len(snap.Catalog.Visible())
	}
	return snap, err
}

func (c *cluster) warnOfDamage(bucket string, pages, blocks int) {
	if pages > 0 || blocks > 0 {
		text := c.omit(bucket, "file system %s is damaged and was saved as it is (invalid pages: %d, missing blocks: %d)", bucket, pages, blocks)
		c.warn("%s: run foci fs check %s", text, bucket)
	}
}

// readBlocks reads blocks of a file system, and calls add for one block at a time. It returns the number of
// missing blocks. If the freeze or the snapshot has expired, [fscopy.Copy.Release] fails the backup.
func (c *cluster) readBlocks(ctx context.Context, bucket string, blocks []fsformat.BlockID, parallel int, add func(fscopy.Object) error) (missing int, err error) {
	session := c.client.Session(client.SessionOptions{FileSystem: client.FileSystemAccepted}) // A read may repair a replica.
	eg, copying := errgroup.WithContext(ctx)
	eg.SetLimit(blocksPerFile * parallel)
	var mu wait.Mutex // mu guards add, missing and failed.
	var failed error
	for _, id := range blocks {
		if copying.Err() != nil {
			break
		}
		eg.Go(func() error {
			n := foci.Name{Bucket: bucket, Key: id.Key()}
			var block fscopy.Object
			stored := storedRecord{bucket: bucket, scope: wire.ObjectScope(n), id: foci.ObjectID(n)}
			err := c.retryUnlessLost(copying, n.String, stored, func(int) (err error) {
				block, err = fscopy.GetObject(copying, session, n)
				return err
			})
			mu.Lock()
			defer mu.Unlock()
			switch {
			case failed != nil:
			case err == nil:
				failed = add(block)
			case foci.KindOf(err) == foci.NotFound:
				missing++
			case errors.Is(err, errLost):
				missing++
				c.losses.add(n, foci.Version{})
			default:
				failed = err
			}
			return failed
		})
	}
	err = eg.Wait()
	return missing, errors.Join(err, context.Cause(ctx))
}

// removeUnlisted removes the files that an earlier run wrote for a file system that is gone.
func (b *saving) removeUnlisted(m *archive.Manifest) error {
	listed := map[string]bool{}
	for _, f := range m.FileSystemFiles() {
		listed[f.Name] = true
	}
	names, err := archive.ListFileSystemFiles(b.fs, b.dir)
	for _, name := range names {
		if err == nil && !listed[name] {
			err = b.fs.Remove(b.fs.PathJoin(b.dir, name))
		}
	}
	return err
}

// fileSystemSaver saves one file system.
type fileSystemSaver struct {
	*saving
	snap   *fscopy.Copy
	source archive.Source

	saved   archive.FileSystem
	file    *archive.FileSystemWriter // file is nil between two files.
	number  int                       // number is the highest file number in use.
	missing int                       // missing counts the blocks that files need and the bucket lacks.
}

func (s *fileSystemSaver) run(ctx context.Context) (err error) {
	bucket := s.saved.Bucket
	if s.snap, err = s.takeCopy(ctx, &s.saved, s.Progress); err != nil {
		return err
	}
	defer s.snap.Close()
	defer func() {
		if s.file != nil {
			s.file.Abandon()
		}
	}()
	s.source = archive.Source{Bucket: bucket, ID: s.snap.Super.ID}
	var blocks []fsformat.BlockID
	tree, err := s.snap.Tree(ctx)
	if err == nil {
		blocks, err = s.keepFiles(ctx, tree.Blocks)
	}
	if err == nil {
		err = s.saveBlocks(ctx, blocks)
	}
	if err == nil {
		err = s.snap.Release(ctx)
	}
	if err == nil {
		err = s.saveMetadata(ctx, tree)
	}
	s.warnOfDamage(bucket, tree.Damaged, s.missing)
	return err
}

var errOutdated = errors.New("the file has an object that the file system no longer needs")

// keepFiles keeps each file of an interrupted run that holds only blocks which are still needed. A
// block never changes, so such a file also suits the new snapshot. keepFiles removes the other files,
// and returns the blocks that remain to be saved.
func (s *fileSystemSaver) keepFiles(ctx context.Context, blocks []fsformat.BlockID) ([]fsformat.BlockID, error) {
	names, err := archive.ListFileSystemFiles(s.fs, s.dir)
	if err != nil {
		return nil, err
	}
	kept := make([]bool, len(blocks))
	for _, name := range names {
		bucket, number, _ := archive.ParseFileSystemFileName(name)
		if bucket != s.source.Bucket {
			continue
		}
		s.number = max(s.number, number)
		var held []int
		r, err := archive.ReadFileSystemFile(s.fs, s.dir, name, func(key string, _ []byte) error {
			id, ok := fsformat.ParseBlockKey(key)
			at, needed := slices.BinarySearchFunc(blocks, id, fscopy.CompareBlocks)
			if !ok || !needed || kept[at] {
				return errOutdated
			}
			held = append(held, at)
			return context.Cause(ctx)
		})
		switch {
		case err != nil && !errors.Is(err, errOutdated) && foci.KindOf(err) != foci.Corrupt:
			return nil, err
		case err != nil || r.Header.Backup != s.id || r.Source != s.source:
			if err := s.fs.Remove(s.fs.PathJoin(s.dir, name)); err != nil {
				return nil, err
			}
			continue
		}
		for _, at := range held {
			kept[at] = true
		}
		s.saved.Files = append(s.saved.Files, r.File)
		s.kept++
		s.Progress.Bytes.Add(int64(r.File.Bytes))
		s.Progress.Objects.Add(int64(r.File.Objects))
	}
	rest := blocks[:0]
	for i, id := range blocks {
		if !kept[i] {
			rest = append(rest, id)
		}
	}
	return rest, nil
}

func (s *fileSystemSaver) saveBlocks(ctx context.Context, blocks []fsformat.BlockID) (err error) {
	s.missing, err = s.readBlocks(ctx, s.source.Bucket, blocks, s.Parallel, func(o fscopy.Object) error { return s.add(ctx, o) })
	if err != nil {
		return err
	}
	return s.finishFile()
}

func (s *fileSystemSaver) saveMetadata(ctx context.Context, tree fscopy.Tree) error {
	err := s.snap.Export(ctx, tree, func(o fscopy.Object) error { return s.add(ctx, o) })
	if err != nil {
		return err
	}
	return s.finishFile()
}

// add writes an object to the current file, and starts or finishes a file if necessary.
func (s *fileSystemSaver) add(ctx context.Context, o fscopy.Object) (err error) {
	if s.file == nil {
		s.number++
		if s.file, err = archive.CreateFileSystemFile(s.fs, s.dir, s.header(0), s.source, s.number); err != nil {
			return err
		}
	}
	s.Progress.Bytes.Add(int64(len(o.Data)))
	s.Progress.Objects.Add(1)
	if name := s.sealWith(s.source.Bucket, o.SealedWith); name != "" {
		err = s.file.AddSealed(o.Key, o.Data, name, s.newKey(ctx))
	} else {
		err = s.file.Add(o.Key, o.Data)
	}
	if err != nil || s.file.Size() < s.FileBytes {
		return err
	}
	return s.finishFile()
}

func (s *fileSystemSaver) finishFile() error {
	if s.file == nil {
		return nil
	}
	f, err := s.file.Finish()
	s.file, s.saved.Files = nil, append(s.saved.Files, f)
	return err
}
