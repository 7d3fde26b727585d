package archive

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"hash/crc32"
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// File describes a finished backup file.
type File struct {
	Name   string `json:"name"`
	First  Point  `json:"first"`
	Last   Point  `json:"last"` // last ID prefix of the file's range
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	Counts
}

// Writer writes the file of one range. The file has a temporary name until Finish.
type Writer struct {
	fs    vfs.FS
	dir   string
	tmp   string
	file  vfs.File
	buf   *bufio.Writer
	sum   hash.Hash
	size  int64
	tally *tally
	head  []byte
	err   error
	// incomplete reports that [Writer.MarkIncomplete] was called.
	incomplete bool
	sealer
}

// Create starts a new backup file in dir.
func Create(fs vfs.FS, dir string, h Header) (*Writer, error) {
	return create(fs, dir, Point(h.First).String()+tmpSuffix, h)
}

func create(fs vfs.FS, dir, tmp string, h Header) (*Writer, error) {
	w := &Writer{fs: fs, dir: dir, tmp: fs.PathJoin(dir, tmp), sum: sha256.New(), tally: newTally(h.First)}
	var err error
	if w.file, err = vfs.CreatePrivate(fs, w.tmp); err != nil {
		return nil, diskError(err)
	}
	w.buf = bufio.NewWriterSize(io.MultiWriter(w.file, w.sum), 256<<10)
	w.frame(frameHeader, nil, h.Append)
	if w.err != nil {
		w.Abandon()
		return nil, diskError(w.err)
	}
	return w, nil
}

// frame writes one frame. The first error is kept in w.err.
func (w *Writer) frame(kind byte, payload []byte, head func([]byte) []byte) {
	w.head = appendFrame(w.head, kind, len(payload), head)
	sum := crc32.Update(crc32.Checksum(w.head, castagnoli), castagnoli, payload)
	for _, part := range [][]byte{w.head, payload, codec.AppendU32(nil, sum)} {
		if w.err != nil {
			return
		}
		_, w.err = w.buf.Write(part)
		w.size += int64(len(part))
	}
}

// Add appends a record that the caller has validated. Add objects in id order and their records
// in version order. Add the chunks of a large object, in order, before the first record that
// references them.
func (w *Writer) Add(r *record.Record) error {
	if err := w.tally.add(r); err != nil {
		return err
	}
	w.frame(frameRecord, r.Payload, r.Append)
	return diskError(w.err)
}

// Chunks returns the number of chunks of an upload that were added for the current or the next
// object.
func (w *Writer) Chunks(id foci.UploadID) int { return w.tally.held(id) }

// MarkIncomplete notes that the file lacks a record of its range. Only the manifest lists such omissions, so [Clean] removes
// the file if the backup is interrupted.
func (w *Writer) MarkIncomplete() { w.incomplete = true }

// Size is the number of bytes so far.
func (w *Writer) Size() int64 { return w.size }

// Finish completes the file, whose range ends at the given id prefix. It returns when the file is
// durable under its final name.
func (w *Writer) Finish(last uint64) (File, error) {
	w.tally.finish()
	c := &w.tally.counts
	w.frame(frameEnd, nil, func(b []byte) []byte { return appendEnd(b, last, c) })
	f := File{Name: fileName(w.tally.first, last), First: Point(w.tally.first), Last: Point(last), Size: w.size, Counts: *c}
	if w.incomplete && w.err == nil {
		w.err = writeMark(w.fs, w.dir, f.Name)
	}
	var err error
	f.SHA256, err = w.commit(f.Name)
	return f, err
}

// commit makes the file durable under the given name, and returns its SHA-256 hash.
func (w *Writer) commit(name string) (string, error) {
	if w.err == nil {
		w.err = w.buf.Flush()
	}
	if w.err == nil {
		w.err = w.file.Sync()
	}
	if w.err != nil {
		err := w.err
		w.Abandon()
		return "", diskError(err)
	}
	err := w.file.Close()
	if err == nil {
		err = w.fs.Rename(w.tmp, w.fs.PathJoin(w.dir, name))
	}
	if err == nil {
		err = vfs.SyncDir(w.fs, w.dir)
	}
	return hex.EncodeToString(w.sum.Sum(nil)), diskError(err)
}

// Abandon removes the file.
func (w *Writer) Abandon() {
	_ = w.file.Close() // the file is about to be removed
	_ = w.fs.Remove(w.tmp)
}

func appendEnd(b []byte, last uint64, c *Counts) []byte {
	b = codec.AppendU64(codec.AppendU64(codec.AppendU64(b, last), c.Objects), c.Live)
	return codec.AppendU64(codec.AppendU64(codec.AppendU64(b, c.Records), c.Chunks), c.Bytes)
}

// diskError adds a suggested remedy to a disk error.
func diskError(err error) error {
	var known *foci.Error
	switch {
	case err == nil || errors.As(err, &known):
		return err
	case vfs.IsFull(err):
		return &foci.Error{Kind: foci.ReadOnly, Msg: "the disk is full", Err: err, Fix: "free disk space and run the command again: it resumes where it stopped"}
	}
	return &foci.Error{Kind: foci.Internal, Msg: "a disk operation failed", Err: err, Fix: "run the command again: it resumes where it stopped"}
}
