package datadir

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"syscall"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/indexdir"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// The names of the files in a backend's directory.
const (
	IdentityFile = "backend.json"
	lockFile     = "LOCK"
	SegmentsDir  = "segments"
)

const maxIdentityBytes = 64 << 10

// identity is the content of backend.json.
type identity struct {
	Format  int            `json:"format"`
	Backend foci.BackendID `json:"backend"`
	Cluster string         `json:"cluster"`
	Birth   foci.Birth     `json:"birth,omitzero"` // disk generation; zero if the directory predates disk generations
	New     bool           `json:"new,omitempty"`  // see [Dir.IsNew]

	// Incomplete is the durable form of [Dir.IsIncomplete].
	Incomplete bool `json:"incomplete,omitempty"`
	// KeepHistory is the durable form of [Dir.KeepsHistory].
	KeepHistory bool `json:"keep_history,omitempty"`
	// Unlisted reports that the directory had format 1, and that its manifest may not have been written yet.
	Unlisted bool `json:"unlisted,omitempty"`
	// Encrypted reports that the log may hold records with an encryption envelope. It is never cleared.
	Encrypted bool `json:"encrypted,omitempty"`
	// Shards reports that the log may hold shards and stubs. It is never cleared.
	Shards bool `json:"shards,omitempty"`
	// LossMarkers reports that the log may hold loss markers, which the stored format calls placeholders. It is never cleared.
	LossMarkers bool `json:"placeholders,omitempty"`
	// Created is the layout's epoch when the directory got its present generation; see [Origin.Epoch].
	Created foci.Epoch `json:"created,omitempty"`
	// Former is [Label.Former].
	Former foci.Birth `json:"former,omitzero"`
	// Diverged is [diskgen.Label.IsDiverged].
	Diverged bool `json:"diverged,omitempty"`
	// Acknowledged and Accused are the stored parts of a [diskgen.Decision].
	Acknowledged bool             `json:"acknowledged,omitempty"`
	Accused      []foci.BackendID `json:"accused,omitempty"`
	// Discarded reports that the directory's data must not be used; see [Discard].
	Discarded bool `json:"discarded,omitempty"`
}

// Lock creates the directory if needed and locks it against other processes.
func Lock(fsys vfs.FS, dir string) (io.Closer, error) {
	err := vfs.MkdirAll(fsys, fsys.PathJoin(dir, SegmentsDir))
	if err == nil {
		var l io.Closer
		if l, err = fsys.Lock(fsys.PathJoin(dir, lockFile)); err == nil {
			return l, nil
		}
	}
	if errors.Is(err, syscall.EAGAIN) {
		return nil, &foci.Error{
			Kind: foci.Busy, Op: "open backend", Where: dir, Msg: "another process is using the directory", Err: err,
			Fix: "stop that process, or give this node a directory of its own",
		}
	}
	return nil, &foci.Error{
		Kind: foci.ReadOnly, Op: "open backend", Where: dir, Msg: "cannot write to the directory", Err: err,
		Fix: "check the directory's owner and permissions, how it is mounted, and its free space",
	}
}

// identify reads and checks the directory's identity. If there is none, it creates a new
// backend.
func identify(o *Config) (identity, error) {
	path := o.FS.PathJoin(o.Dir, IdentityFile)
	b, err := vfs.ReadFile(o.FS, path, maxIdentityBytes)
	if errors.Is(err, fs.ErrNotExist) {
		id, err := createBackend(o, path)
		if vfs.IsFull(err) {
			err = &foci.Error{
				Kind: foci.ReadOnly, Op: "make backend", Where: o.Dir, Msg: "the disk is full", Err: err,
				Fix: "free space on the disk and start the node again",
			}
		}
		return id, err
	}
	if err != nil {
		return identity{}, foci.Errorf(foci.Corrupt, "read %s: %w", path, err)
	}
	var have identity
	if err := json.Unmarshal(b, &have); err != nil || have.Backend.IsZero() {
		return have, &foci.Error{
			Kind: foci.Corrupt, Op: "open backend", Where: path, Msg: "not a valid backend identity file", Err: err,
			Fix: "restore the file, or give the node an empty directory; the empty directory becomes a new backend that is filled from the other groups",
		}
	}
	refuse := func(msg string) (identity, error) {
		return have, &foci.Error{
			Kind: foci.Denied, Op: "open backend", Where: o.Dir, Msg: msg,
			Fix: "give the node its own directory, or an empty one",
		}
	}
	switch {
	case have.Discarded && have.Backend == o.ID && !o.Origin.Birth.IsZero():
		return createBackend(o, path)
	case have.Discarded:
		return refuse("the data of backend " + have.Backend.String() + " was deleted from the directory")
	case !have.hasKnownFormat():
		return refuse("the directory has a format that this version of Foci does not support")
	case have.Cluster != o.Cluster:
		return refuse("the directory belongs to cluster " + quote(have.Cluster) + ", but this node belongs to " + quote(o.Cluster))
	case !o.ID.IsZero() && o.ID != have.Backend:
		return refuse("the directory holds backend " + have.Backend.String() + ", expected " + o.ID.String())
	}
	return have, nil
}

func quote(s string) string {
	b, _ := json.Marshal(s)
	return string(b)
}

// createBackend creates a new backend. It writes backend.json after the first segment, so a directory with that file
// must once have had a segment. A missing segment is therefore always detected.
func createBackend(o *Config, path string) (identity, error) {
	segments := o.FS.PathJoin(o.Dir, SegmentsDir)
	if err := segment.RemoveUnused(o.FS, segments); err != nil {
		return identity{}, &foci.Error{
			Kind: foci.Corrupt, Op: "open backend", Where: o.Dir, Msg: "the directory has records but no " + IdentityFile, Err: err,
			Fix: "restore the file, or give the node an empty directory",
		}
	}
	if err := errors.Join(index.Remove(o.FS, o.Dir), o.FS.RemoveAll(o.FS.PathJoin(o.Dir, indexdir.File))); err != nil {
		return identity{}, err
	}
	birth, err := foci.NewUUID(rand.Reader)
	if err != nil {
		return identity{}, err
	}
	id := identity{Format: formatCurrent, Backend: o.ID, Cluster: o.Cluster, Birth: cmp.Or(o.Origin.Birth, birth), New: true, Created: o.Origin.Epoch}
	if id.Backend.IsZero() {
		if id.Backend, err = foci.NewUUID(rand.Reader); err != nil {
			return identity{}, err
		}
	}
	h := segment.NewHeader(id.Backend, 0, 0)
	var none segment.Batch
	none.ResetFirst(h)
	w, err := segment.Create(o.FS, segments, h, &none)
	if err != nil {
		return id, err
	}
	if err := w.Close(); err != nil {
		return id, err
	}
	chain, err := segment.LoadUnlisted(o.FS, segments, id.Backend)
	if err != nil {
		return id, err
	}
	if _, err := chain.Manifest(); err != nil {
		return id, err
	}
	end, err := segment.OpenEnd(o.FS, segments, id.Backend, segment.Pos{Segment: h.Number, Offset: segment.HeaderSize})
	if err == nil {
		err = end.Close()
	}
	if err != nil {
		return id, err
	}
	return id, id.write(o.FS, path)
}

func (id identity) write(fs vfs.FS, path string) error {
	b, err := json.Marshal(id)
	if err != nil {
		return err
	}
	return vfs.WriteFile(fs, path, append(b, '\n'))
}

// Held returns the id of the backend in dir, or zero if the id cannot be read.
func Held(fsys vfs.FS, dir string) foci.BackendID {
	label, _ := ReadLabel(fsys, dir)
	return label.Backend
}

// Exists reports whether dir contains a backend.
func Exists(fsys vfs.FS, dir string) bool {
	_, err := fsys.Stat(fsys.PathJoin(dir, IdentityFile))
	return err == nil
}
