package backup

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// OpenDirectory returns the backup that [Save] has written to dir.
func OpenDirectory(dir string, o Options) (Source, error) {
	fs := o.defaults().fs
	m, err := archive.ReadManifest(fs, dir)
	if err != nil {
		return nil, err
	}
	return &directory{fs, dir, m}, nil
}

// IsSingle reports whether [Save] has written to dir, even if it did not finish.
func IsSingle(dir string) bool { return hasFile(dir, lockName) || hasFile(dir, archive.ManifestName) }

// IsRepository reports whether [SaveTo] has written to dir.
func IsRepository(dir string) bool { return hasFile(dir, repo.MarkerName) }

func hasFile(dir, name string) bool {
	_, err := vfs.OS().Stat(vfs.OS().PathJoin(dir, name))
	return err == nil
}

// directory is a backup with its own directory.
type directory struct {
	fs  vfs.FS
	dir string
	m   *archive.Manifest
}

func (d *directory) String() string                    { return d.dir }
func (d *directory) description() *archive.Description { return &d.m.Description }
func (d *directory) report() Report                    { return report(d.m) }
func (d *directory) verifiedBytes() int64              { return d.m.Bytes() }

func (d *directory) units() (all []unit) {
	for i := range d.m.Files {
		f := &d.m.Files[i]
		all = append(all, unitOf(uint64(f.First), uint64(f.Last), &f.Counts))
	}
	for i := range d.m.FileSystems {
		for _, f := range d.m.FileSystems[i].Files {
			all = append(all, unit{fileSystem: d.m.FileSystems[i].Bucket, objects: f.Objects, bytes: f.Bytes, live: f.Objects})
		}
	}
	return all
}

func (d *directory) verify(ctx context.Context, o *Options, unwrap archive.UnwrapFunc, wanted func(int) bool) error {
	return verify(ctx, d.m, d.dir, o, unwrap, wanted)
}

// unreadable names the file in an error of reading it.
func (d *directory) unreadable(name string, err error) error {
	if noKey := new(archive.KeyError); err == nil || errors.As(err, &noKey) {
		return err
	}
	return fileError(d.fs.PathJoin(d.dir, name), true, err)
}

// scan calls visit for each record of a file.
func (d *directory) scan(unit int, unwrap archive.UnwrapFunc, visit func(*archive.Reader, *record.Record) error) error {
	want := &d.m.Files[unit]
	from, file, err := archive.Open(d.fs, d.dir, want.Name)
	if err != nil {
		return d.unreadable(want.Name, err)
	}
	defer func() { _ = file.Close() }() // The file was only read.
	if from.Unwrap = unwrap; from.Header.Backup != d.m.Backup {
		return fileError(d.fs.PathJoin(d.dir, want.Name), false, nil)
	}
	for {
		r, err := from.Next(false)
		if errors.Is(err, io.EOF) {
			return fileError(d.fs.PathJoin(d.dir, want.Name), from.File() == *want, nil)
		}
		if err != nil {
			return d.unreadable(want.Name, err)
		}
		if err := visit(from, r); err != nil {
			return err
		}
	}
}

func (d *directory) records(_ context.Context, unit int, unwrap archive.UnwrapFunc, visit func(*record.Record) error) error {
	return d.scan(unit, unwrap, func(_ *archive.Reader, r *record.Record) error { return visit(r) })
}

func (d *directory) fileSystemObjects(_ context.Context, unit int, unwrap archive.UnwrapFunc, visit func(string, []byte, string) error) error {
	want := d.m.FileSystemFiles()[unit-len(d.m.Files)]
	var stopped error
	r, err := archive.ReadFileSystemFileWith(d.fs, d.dir, want.Name, unwrap, func(key string, data []byte, sealedWith string) error {
		stopped = visit(key, data, sealedWith)
		return stopped
	})
	if err != nil {
		return cmp.Or(stopped, d.unreadable(want.Name, err))
	}
	return fileError(d.fs.PathJoin(d.dir, want.Name), r.File == want, nil)
}

func (d *directory) locks(ctx context.Context, sel Selection, visit func(*archive.VersionLock) error) error {
	if d.m.Locks == nil {
		return nil
	}
	if sel.Bucket != "" { // A partial restore has not verified the file yet.
		if err := verifyLocks(ctx, d.m, d.dir, &Options{fs: d.fs, Progress: new(Progress)}); err != nil {
			return d.unreadable(archive.LockFileName, err)
		}
	}
	return archive.ReadLocks(d.fs, d.dir, d.m.Locks, func(l *archive.VersionLock) error {
		if !sel.has(l.Name()) {
			return nil
		}
		return visit(l)
	})
}

// objects reads the file without keys, and notes where the frames of each selected object are.
func (d *directory) objects(ctx context.Context, unit int, sel Selection, unwrap archive.UnwrapFunc, visit func(savedObject) error, wait func() error) error {
	name := d.m.Files[unit].Name
	file, err := d.fs.Open(d.fs.PathJoin(d.dir, name))
	if err != nil {
		return cmp.Or(wait(), d.unreadable(name, err))
	}
	defer func() { _ = file.Close() }() // The file was only read.
	x := &fileIndex{source: d, name: name, file: file, sel: sel, unpacker: &archive.Unpacker{Unwrap: unwrap}, visit: visit, chunks: map[foci.ID]span{}}
	err = d.scan(unit, nil, func(from *archive.Reader, r *record.Record) error {
		return cmp.Or(context.Cause(ctx), x.add(from, r))
	})
	if err == nil {
		err = x.endObject()
	}
	return cmp.Or(wait(), err)
}

// span is the position of a frame in a file.
type span struct{ offset, length int64 }

// fileIndex collects the frames of the objects of one file.
type fileIndex struct {
	source   *directory
	name     string
	file     vfs.File
	sel      Selection
	unpacker *archive.Unpacker
	visit    func(savedObject) error

	object *fileObject
	chunks map[foci.ID]span // chunks holds the chunks since the last record.
	before *fileObject      // before is the preceding object, whose chunks a copy may use.
}

func (x *fileIndex) add(from *archive.Reader, r *record.Record) error {
	if r.Name.Bucket != x.sel.Bucket {
		return nil
	}
	if len(from.Keys) > len(x.unpacker.Keys) {
		x.unpacker = &archive.Unpacker{Keys: slices.Clone(from.Keys), Unwrap: x.unpacker.Unwrap}
	}
	var at span
	if at.offset, at.length = from.Position(); r.Op == record.OpChunk {
		x.chunks[r.ID] = at
		return nil
	}
	if x.object == nil || x.object.name != r.Name {
		if err := x.endObject(); err != nil {
			return err
		}
		x.before, x.object = x.object, &fileObject{index: x, name: r.Name, chunks: map[foci.ID]int{}}
	}
	o := x.object
	for _, id := range chunkIDs(r) {
		chunk, ok := x.chunks[id]
		if _, has := o.chunks[id]; has {
			continue
		}
		if !ok && x.before != nil {
			chunk = x.before.spans[x.before.chunks[id]] // The reader has verified that the chunk is there.
		}
		o.chunks[id], o.spans = len(o.spans), append(o.spans, chunk)
		delete(x.chunks, id)
	}
	o.records, o.spans = append(o.records, len(o.spans)), append(o.spans, at)
	return nil
}

func (x *fileIndex) endObject() error {
	if x.object == nil || !x.sel.has(x.object.name) {
		return nil
	}
	x.object.unpacker = x.unpacker
	return x.visit(x.object)
}

// chunkIDs returns the chunks that a validated record lists.
func chunkIDs(r *record.Record) (ids []foci.ID) {
	if !r.Manifest {
		return nil
	}
	head, _ := record.DecodeHead(r.Payload) // The saver and the archive refuse a malformed head.
	for _, m := range head {
		for i := range m.Chunks() {
			ids = append(ids, foci.ChunkID(r.Name.Bucket, m.Upload, uint32(i)))
		}
	}
	return ids
}

// fileObject is a [savedObject] in a file.
type fileObject struct {
	index    *fileIndex
	unpacker *archive.Unpacker
	name     foci.Name
	spans    []span
	records  []int
	chunks   map[foci.ID]int
}

func (o *fileObject) Records() []int { return o.records }

func (o *fileObject) Read(_ context.Context, position int) (r *record.Record, err error) {
	frame := make([]byte, o.spans[position].length)
	if _, err = o.index.file.ReadAt(frame, o.spans[position].offset); err == nil {
		r, err = o.unpacker.Record(frame)
	}
	return r, o.index.source.unreadable(o.index.name, err)
}

func (o *fileObject) ChunksOf(head *record.Record) (positions []int, err error) {
	for _, id := range chunkIDs(head) {
		positions = append(positions, o.chunks[id])
	}
	return positions, nil
}
