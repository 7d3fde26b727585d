package backup

import (
	"context"
	"crypto/rand"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// numRanges is the number of token ranges that are read independently, and so the minimum number of
// files in a backup.
const numRanges = 16

// batchSize is the number of objects whose logs are requested at a time.
const batchSize = 256

// lockName is the lock file that keeps two backups out of the same directory.
const lockName = "LOCK"

// Save writes the content of the cluster to dir, which it creates if needed. The backup
// includes every write that was acknowledged before the call. The client needs administrator
// rights and read access to all buckets.
//
// If an earlier Save to dir was interrupted, Save verifies and keeps its finished files and
// reads only the missing ranges. It refuses a directory that holds a complete backup.
//
// If an object is lost, or a file system is too damaged to be read, Save completes the backup without it, and
// returns [ErrIncomplete].
func Save(ctx context.Context, c *client.Client, dir string, o Options) (Report, error) {
	o = o.defaults()
	if err := vfs.MkdirAll(o.fs, dir); err != nil {
		return Report{}, err
	}
	lock, err := o.fs.Lock(o.fs.PathJoin(dir, lockName))
	if err != nil {
		return Report{}, foci.Errorf(foci.Busy, "%s is in use by another foci process, or cannot be written: %w", dir, err)
	}
	defer func() { _ = lock.Close() }()
	b := &saving{cluster: newCluster(c, &o), Options: o, dir: dir}
	if err := refuseMigration(b.peer.Layout()); err != nil {
		return Report{}, err
	}
	if err := b.resume(ctx); err != nil {
		return Report{}, err
	}
	b.kept = len(b.files)
	size, _ := estimate(ctx, c)
	o.Progress.Total.Store(size)
	if err := b.saveMissing(ctx); err != nil {
		return Report{}, orCanceled(ctx, err)
	}
	m := archive.Manifest{Description: archive.Description{Backup: b.id, Began: b.began.UTC()}, Files: b.files}
	if err := b.saveFileSystems(ctx, &m); err != nil {
		return Report{}, orCanceled(ctx, err)
	}
	if err := b.describe(ctx, &m.Description, nil); err != nil {
		return Report{}, orCanceled(ctx, err)
	}
	if err := b.saveLocks(ctx, &m); err != nil {
		return Report{}, orCanceled(ctx, err)
	}
	b.omitLosses()
	m.Omissions = b.omissions
	if err := m.Write(o.fs, dir); err != nil {
		return Report{}, err
	}
	archive.RemoveMarks(o.fs, dir)
	if err := m.WriteCopy(o.fs, dir); err != nil {
		b.warn("the backup has no second copy of its manifest: %v", err)
	}
	r := report(&m)
	r.Kept, r.Incomplete = b.kept, len(b.omissions) > 0
	return b.failures.report(r)
}

// saving is one run of [Save].
type saving struct {
	*cluster
	Options
	dir   string
	id    archive.ID
	began time.Time

	kept int // kept counts the files of an earlier run that are part of the backup.

	mu    sync.Mutex
	files []archive.File // guarded by mu
}

// resume verifies and keeps the files of an interrupted run.
func (b *saving) resume(ctx context.Context) error {
	if _, err := archive.ReadManifest(b.fs, b.dir); foci.KindOf(err) != foci.NotFound {
		return &foci.Error{Kind: foci.Invalid, Where: b.dir, Msg: "the directory already contains a backup", Fix: "specify a new directory"}
	}
	names, err := archive.Clean(b.fs, b.dir)
	if err != nil {
		return err
	}
	b.began = time.Now()
	l := b.peer.Layout()
	for _, name := range names {
		h, f, err := archive.Verify(b.fs, b.dir, name, nil, func(int64) error { return context.Cause(ctx) })
		switch {
		case ctx.Err() != nil:
			return orCanceled(ctx, ctx.Err())
		case foci.KindOf(err) == foci.Corrupt && err != nil: // the damaged file's range is read again
			if err := b.fs.Remove(b.fs.PathJoin(b.dir, name)); err != nil {
				return err
			}
			continue
		case err != nil:
			return &foci.Error{Kind: foci.KindOf(err), Where: b.fs.PathJoin(b.dir, name), Msg: "the file of an interrupted backup cannot be used", Err: err, Fix: "specify a new directory"}
		case h.Cluster != l.Cluster || l.Node(h.Node) == nil || len(b.files) > 0 && h.Backup != b.id:
			return &foci.Error{Kind: foci.Invalid, Where: b.fs.PathJoin(b.dir, name), Msg: "the file belongs to another backup", Fix: "specify a new directory"}
		}
		if at := time.Unix(0, h.Time); at.Before(b.began) {
			b.began = at
		}
		b.id, b.files = h.Backup, append(b.files, f)
		b.Progress.Bytes.Add(int64(f.Bytes))
		b.Progress.Objects.Add(int64(f.Objects))
	}
	if len(b.files) > 0 {
		return nil
	}
	_, err = rand.Read(b.id[:])
	return err
}

// saveMissing reads the ranges for which there is no file.
func (b *saving) saveMissing(ctx context.Context) error {
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(b.Parallel)
	have := slices.Clone(b.files)
	const width = math.MaxUint64/numRanges + 1
	for i := range uint64(numRanges) {
		for _, gap := range archive.Gaps(have, wire.TokenRange{First: i * width, Last: i*width + (width - 1)}) {
			eg.Go(func() error {
				if ctx.Err() != nil {
					return context.Cause(ctx)
				}
				s := &fileSaver{backup: b}
				s.saver = saver{reader: b.reader(int(i)), out: s, omits: b.omits}
				return s.run(ctx, gap)
			})
		}
	}
	return eg.Wait()
}

// omits reports whether the files of the token ranges leave out an object.
func (b *saving) omits(n foci.Name) bool { return rights.IsLocks(n.Bucket) || b.neverScanned(n) }

// fileSaver reads one range and writes its files, one after the other.
type fileSaver struct {
	saver
	backup *saving
	file   *archive.Writer
	last   foci.ID // the last object that was written
}

func (s *fileSaver) run(ctx context.Context, tokenRange ring.TokenRange) (err error) {
	if err := s.begin(tokenRange.First); err != nil {
		return err
	}
	defer func() {
		if s.file != nil {
			s.file.Abandon()
		}
	}()
	err = s.each(ctx, tokenRange, false, func(ids []foci.ID) error {
		if len(fileSystems(s.peer.Layout())) > 0 {
			var err error
			if ids, err = s.withoutOmitted(ctx, ids); err != nil {
				return err
			}
		}
		for len(ids) > 0 {
			n, err := s.saveBatch(ctx, ids[:min(len(ids), batchSize)])
			if err != nil {
				return err
			}
			ids = ids[n:]
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.end(tokenRange.Last)
}

func (s *fileSaver) begin(first uint64) (err error) {
	s.file, err = archive.Create(s.backup.fs, s.backup.dir, s.backup.header(first))
	return err
}

func (b *saving) header(first uint64) archive.Header {
	l := b.peer.Layout()
	return archive.Header{Backup: b.id, Cluster: l.Cluster, Node: l.Nodes[0].ID, Epoch: l.Epoch, Time: b.began.UnixNano(), First: first}
}

func (s *fileSaver) end(last uint64) error {
	f, err := s.file.Finish(last)
	s.file = nil
	if err != nil {
		return err
	}
	s.backup.mu.Lock()
	defer s.backup.mu.Unlock()
	s.backup.files = append(s.backup.files, f)
	return nil
}

// saveBatch saves a prefix of ids and returns the length of that prefix, which is at least 1.
func (s *fileSaver) saveBatch(ctx context.Context, ids []foci.ID) (int, error) {
	all, err := s.readLogs(ctx, ids)
	if err != nil {
		return 0, err
	}
	for i := range all {
		if err := s.rotateFile(all[i].id.Prefix()); err != nil {
			return 0, err
		}
		s.last = all[i].id
		if len(all[i].records) > 0 && s.omits(all[i].records[0].Name) {
			continue
		}
		if err := s.log(ctx, &all[i]); err != nil {
			return 0, err
		}
		if len(all[i].records) > 0 {
			s.backup.Progress.Objects.Add(1)
		}
	}
	return len(all), nil
}

// rotateFile starts a new file at the given id prefix if the current file is large enough.
func (s *fileSaver) rotateFile(next uint64) error {
	if s.file.Size() < s.backup.FileBytes || next == s.last.Prefix() {
		return nil
	}
	return s.nextFile(next)
}

// nextFile finishes the current file, and starts a new file at the given id prefix.
func (s *fileSaver) nextFile(first uint64) error {
	if err := s.end(first - 1); err != nil {
		return err
	}
	return s.begin(first)
}

func (*fileSaver) prepare(*record.Record) {}

func (s *fileSaver) markIncomplete() { s.file.MarkIncomplete() }

func (s *fileSaver) hasChunk(_ string, upload foci.UploadID, index int) bool {
	return index < s.file.Chunks(upload)
}

func (s *fileSaver) add(ctx context.Context, r *record.Record) error {
	s.backup.Progress.Bytes.Add(int64(r.Length))
	if name := s.sealWith(r.Name.Bucket, r.Encryption.Key()); name != "" && r.HoldsContent() {
		return s.file.AddSealed(r, name, s.newKey(ctx))
	}
	return s.file.Add(r)
}

// estimate returns the size of the largest group, and the highest number of objects and chunks in a group.
func estimate(ctx context.Context, c *client.Client) (size int64, objects uint64) {
	nodes, _ := c.Nodes(ctx) // unreachable nodes are left out of the estimate
	groupBytes, groupObjects := map[foci.Group]int64{}, map[foci.Group]uint64{}
	for i := range nodes {
		if nodes[i].Node == nil {
			continue
		}
		for _, b := range nodes[i].Node.Backends {
			groupBytes[b.Group] += int64(b.Bytes)
			groupObjects[b.Group] += b.Objects
			size, objects = max(size, groupBytes[b.Group]), max(objects, groupObjects[b.Group])
		}
	}
	return size, objects
}

func report(m *archive.Manifest) Report {
	r := Report{
		Backup: m.Backup.String(), Cluster: m.Cluster, Began: m.Began, Ended: m.Ended, Files: numFiles(m), Size: m.Bytes(),
		Objects: m.Total.Objects, Live: m.Total.Live, Records: m.Total.Records, Chunks: m.Total.Chunks,
	}
	for _, o := range m.Omissions {
		r.Incomplete, r.Omitted = true, append(r.Omitted, o.Text)
	}
	for i := range m.FileSystems {
		s := FileSystemReport{Name: m.FileSystems[i].Bucket, Frozen: m.FileSystems[i].Frozen, OmittedSnapshots: m.FileSystems[i].OmittedSnapshots}
		for _, f := range m.FileSystems[i].Files {
			s.Objects, s.Size = s.Objects+f.Objects, s.Size+f.Size
		}
		r.FileSystems = append(r.FileSystems, s)
	}
	return r
}

// numFiles returns the number of files in a backup. When files are addressed by index, the files of the
// token ranges come before the files of the file systems.
func numFiles(m *archive.Manifest) int {
	return len(m.Files) + len(m.FileSystemFiles())
}

func hex(prefix uint64) string { return archive.Point(prefix).String() }
