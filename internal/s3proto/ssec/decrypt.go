package ssec

import (
	"crypto/cipher"
	"io"

	"github.com/foci-store/foci"
)

// Source gives access to the stored content of an object.
type Source interface {
	// Range returns a reader for length bytes starting at off, or fewer if the content ends first.
	Range(off, length int64) io.ReadCloser
}

// Object decrypts the content of one object.
type Object struct {
	key    *ObjectKey
	from   Source
	layout Layout
	size   int64
}

// Decrypt opens the content that an envelope describes. The stored argument is the actual size of the content in the
// source. Decrypt fails with Corrupt if the envelope does not match that size.
func (k *ObjectKey) Decrypt(e *Envelope, from Source, stored int64) (*Object, error) {
	if stored != e.Stored || e.Trailer < 0 || e.Trailer > min(stored, maxLayout) {
		return nil, damaged("it has %d bytes instead of %d", stored, e.Stored)
	}
	o := &Object{key: k, from: from}
	var err error
	if o.layout, err = e.layout(from); err != nil {
		return nil, err
	}
	var streams int64
	if o.size, streams = o.layout.Sizes(); streams != stored-e.Trailer {
		return nil, damaged("its parts do not add up to %d bytes", stored-e.Trailer)
	}
	return o, nil
}

func (e *Envelope) layout(from Source) (Layout, error) {
	switch {
	case e.Trailer > 0:
		r := from.Range(e.Stored-e.Trailer, e.Trailer)
		defer r.Close()
		b := make([]byte, e.Trailer)
		if _, err := io.ReadFull(r, b); err != nil {
			return nil, err
		}
		return ParseLayout(b)
	case e.Layout != nil:
		return ParseLayout(e.Layout)
	}
	return Layout(nil).Add(0, PlainSize(e.Stored)), nil
}

// Size returns the size of the plaintext.
func (o *Object) Size() int64 { return o.size }

// Range returns a reader for length bytes of plaintext starting at off. It reads only the blocks that
// overlap the range, and returns no byte of a block before the block is authenticated. Range itself
// decrypts the first block, so that most failures occur before a response has begun.
func (o *Object) Range(off, length int64) (io.ReadCloser, error) {
	if off < 0 || length < 0 || length > o.size-off {
		return nil, foci.Errorf(foci.Invalid, "the range of %d bytes at offset %d is outside the object's %d bytes", length, off, o.size)
	}
	at, begin, skip := o.layout.find(off)
	last, end, _ := o.layout.find(off + max(length-1, 0))
	size, _ := o.layout.describe(last)
	stored := end + size + overhead - begin
	d := &decrypter{Object: o, stored: o.from.Range(begin, stored), at: at, left: length, buffer: make([]byte, min(stored, blockSize+overhead))}
	if err := d.next(skip); err != nil {
		_ = d.Close() // The first error is more useful.
		return nil, err
	}
	return d, nil
}

type decrypter struct {
	*Object
	stored io.ReadCloser
	at     position // at is the position of the next block.
	left   int64    // left counts the requested bytes that are in later blocks.

	aead cipher.AEAD // aead has the key of the current stream.
	salt [saltSize]byte

	buffer []byte
	unread []byte // unread is the rest of the current block's plaintext.
	err    error
}

// next decrypts one block in place, and drops as many leading bytes as the skip argument says.
func (d *decrypter) next(skip int64) error {
	size, last := d.layout.describe(d.at)
	part := d.layout[d.at.run].first + d.at.part
	block := d.buffer[:size+overhead]
	switch _, err := io.ReadFull(d.stored, block); err {
	case nil:
	case io.EOF, io.ErrUnexpectedEOF:
		return damaged("part %d ends in block %d", part, d.at.block)
	default:
		return err
	}
	salt, sealed := [saltSize]byte(block), block[saltSize:]
	if d.aead == nil || d.at.block == 0 {
		d.aead, d.salt = d.key.stream(part, salt[:]), salt
	}
	plain, err := d.aead.Open(sealed[:0], nonce(d.at.block, last), sealed, nil)
	if err != nil || salt != d.salt {
		return damaged("block %d of part %d fails authentication", d.at.block, part)
	}
	n := min(size-skip, d.left)
	d.unread, d.left, d.at = plain[skip:skip+n], d.left-n, d.layout.after(d.at)
	return nil
}

// fill makes d.unread non-empty, or returns the error that ends the range.
func (d *decrypter) fill() error {
	for len(d.unread) == 0 && d.err == nil {
		if d.err = io.EOF; d.left > 0 {
			d.err = d.next(0)
		}
	}
	return d.err
}

// Read implements io.Reader.
func (d *decrypter) Read(p []byte) (int, error) {
	if err := d.fill(); err != nil {
		return 0, err
	}
	n := copy(p, d.unread)
	d.unread = d.unread[n:]
	return n, nil
}

// WriteTo implements io.WriterTo.
func (d *decrypter) WriteTo(w io.Writer) (written int64, err error) {
	for d.fill() == nil {
		n, err := w.Write(d.unread)
		if d.unread, written = d.unread[n:], written+int64(n); err != nil {
			return written, err
		}
	}
	if d.err == io.EOF {
		return written, nil
	}
	return written, d.err
}

// Close implements io.Closer.
func (d *decrypter) Close() error { return d.stored.Close() }
