package backup

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// OpenDirectory returns the single backup in dir, as releases up to 0.8.0 wrote it.
func OpenDirectory(dir string, o Options) (Source, error) {
	fs := o.defaults().fs
	m, err := archive.ReadManifestOrCopy(fs, dir)
	if err != nil {
		return nil, err
	}
	return &directory{fs, dir, m}, nil
}

// directory is a backup with its own directory.
type directory struct {
	fs  vfs.FS
	dir string
	m   *archive.Manifest
}

func (d *directory) String() string                    { return d.dir }
func (d *directory) description() *archive.Description { return &d.m.Description }
func (d *directory) report() Report                    { return reportOf(d.m) }
func (d *directory) verifiedBytes() int64              { return d.m.Bytes() }

func (d *directory) checkManifest(context.Context) error { return archive.CheckManifest(d.fs, d.dir) }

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

func (d *directory) verify(ctx context.Context, o *Options, unwrap archive.UnwrapFunc, wanted func(int) bool) (*findings, error) {
	return verify(ctx, d.m, d.dir, o, unwrap, wanted)
}

// unreadable adds the file's name to a read error.
func (d *directory) unreadable(name string, err error) error {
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

func (d *directory) fileSystemObjects(_ context.Context, unit int, unwrap archive.UnwrapFunc, visit func(string, []byte, string) error, lost func(error)) error {
	want := d.m.FileSystemFiles()[unit-len(d.m.Files)]
	var stopped error
	r, err := archive.ReadFileSystemFile(d.fs, d.dir, want.Name, unwrap, func(key string, data []byte, sealedWith string) error {
		stopped = visit(key, data, sealedWith)
		return stopped
	})
	if stopped != nil {
		return stopped
	}
	if err = fileError(d.fs.PathJoin(d.dir, want.Name), err == nil && r.File == want, err); isDamage(err) {
		return d.salvageFileSystem(&want, err, unwrap, visit, lost)
	}
	return err
}

func (d *directory) locks(ctx context.Context, sel Selection, visit func(*archive.VersionLock) error, lost func(error)) error {
	if d.m.Locks == nil {
		return nil
	}
	// The file has only one checksum. No line of a damaged file is used, because a wrong retention could not be undone.
	err := d.unreadable(archive.LockFileName, verifyLocks(ctx, d.m, d.dir, &Options{fs: d.fs, Progress: new(Progress)}))
	if isDamage(err) {
		lost(lostLocks(d.m.Locks.Versions, err))
		return nil
	}
	if err != nil {
		return err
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
	want := &d.m.Files[unit]
	file, err := d.fs.Open(d.fs.PathJoin(d.dir, want.Name))
	if err != nil {
		return cmp.Or(wait(), lostFile(want, d.unreadable(want.Name, err)))
	}
	defer func() { _ = file.Close() }() // The file was only read.
	x := &fileIndex{source: d, name: want.Name, file: file, sel: sel, unpacker: &archive.Unpacker{Unwrap: unwrap}, visit: visit, chunks: map[foci.ID]span{}}
	var stopped error
	err = d.scan(unit, nil, func(from *archive.Reader, r *record.Record) error {
		offset, length := from.Position()
		stopped = cmp.Or(context.Cause(ctx), x.add(from.Keys, span{offset, length}, r))
		return stopped
	})
	if err == nil {
		err = x.endObject(nil)
	} else if stopped == nil && isDamage(err) {
		err = x.salvage(ctx, want, err)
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
	gaps   []gap            // gaps holds the gaps since the last record.

	last foci.ID // last is the last object that has ended.
	done foci.ID // done is the last object that an earlier scan has visited.
}

// add notes the next intact frame. keys holds the file's keys so far.
func (x *fileIndex) add(keys []archive.WrappedKey, at span, r *record.Record) error {
	if len(keys) > len(x.unpacker.Keys) {
		x.unpacker = &archive.Unpacker{Keys: slices.Clone(keys), Unwrap: x.unpacker.Unwrap}
	}
	if r.Op == record.OpChunk {
		x.chunks[r.ID] = at
		return nil
	}
	if x.object == nil || x.object.name != r.Name {
		if err := x.endObject(&fileObject{index: x, id: r.ID, name: r.Name, chunks: map[foci.ID]int{}}); err != nil {
			return err
		}
	}
	o := x.object
	for _, g := range x.gaps { // These gaps lie between two records of the object.
		o.addUnreadable(g.err)
	}
	x.gaps = nil
	for _, id := range chunkIDs(r) {
		if _, has := o.chunks[id]; has {
			continue
		}
		if chunk, ok := x.takeChunk(id); ok {
			o.chunks[id], o.spans = len(o.spans), append(o.spans, chunk)
		}
	}
	o.records, o.spans = append(o.records, len(o.spans)), append(o.spans, at)
	return nil
}

// takeChunk returns the frame of a chunk for the current object. Only a damaged file can lack the chunk.
func (x *fileIndex) takeChunk(id foci.ID) (span, bool) {
	chunk, ok := x.chunks[id]
	delete(x.chunks, id)
	if ok || x.before == nil {
		return chunk, ok
	}
	position, ok := x.before.chunks[id]
	return x.before.spans[position], ok
}

// endObject visits the current object, and begins the next one. At the end of the file, the argument named next is nil.
func (x *fileIndex) endObject(next *fileObject) error {
	if err := x.assignGaps(next); err != nil {
		return err
	}
	o := x.object
	x.before, x.object = o, next
	if o == nil {
		return nil
	}
	o.unpacker, x.last = x.unpacker, o.id
	if !x.sel.has(o.name) || compareIDs(&o.id, &x.done) <= 0 {
		return nil
	}
	return x.visit(o)
}

// chunkIDs returns the chunks that a validated record lists.
func chunkIDs(r *record.Record) (ids []foci.ID) {
	if !r.Manifest {
		return nil
	}
	manifests, _ := record.DecodeManifestList(r.Payload) // The saver and the archive refuse a malformed manifest record.
	for _, m := range manifests {
		for i := range m.Chunks() {
			ids = append(ids, foci.ChunkID(r.Name.Bucket, m.Upload, uint32(i)))
		}
	}
	return ids
}

// fileObject is a [savedObject] in a file.
type fileObject struct {
	index      *fileIndex
	unpacker   *archive.Unpacker
	id         foci.ID
	name       foci.Name
	spans      []span
	records    []int
	chunks     map[foci.ID]int
	unreadable map[int]error // unreadable holds the errors of the positions that stand for gaps.
}

func (o *fileObject) Records() []int { return o.records }

func (o *fileObject) Name(context.Context) (foci.Name, error) { return o.name, nil }

func (o *fileObject) Read(_ context.Context, position int) (r *record.Record, err error) {
	if err := o.unreadable[position]; err != nil {
		return nil, err
	}
	frame := make([]byte, o.spans[position].length)
	if _, err = o.index.file.ReadAt(frame, o.spans[position].offset); err == nil {
		r, err = o.unpacker.Record(frame)
	}
	return r, o.index.source.unreadable(o.index.name, err)
}

func (o *fileObject) ChunksOf(manifest *record.Record) (positions []int, err error) {
	for i, id := range chunkIDs(manifest) {
		position, ok := o.chunks[id]
		if !ok {
			return nil, o.index.source.unreadable(o.index.name, foci.Errorf(foci.Corrupt, "chunk %d is missing or does not match its checksum", i))
		}
		positions = append(positions, position)
	}
	return positions, nil
}
