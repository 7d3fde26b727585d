package frame

import (
	"runtime"
	"sync"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
)

// maxCompressed returns the largest compressed length at which compressing n bytes is worthwhile.
func maxCompressed(n int) int { return n - n/10 }

var zstdWriter = sync.OnceValue(func() *zstd.Encoder {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false),
		zstd.WithEncoderConcurrency(runtime.GOMAXPROCS(0)), zstd.WithLowerEncoderMem(true), zstd.WithWindowSize(MaxFragment))
	if err != nil {
		panic(err) // the options are constant, so this is a programming error
	}
	return e
})

var zstdReader = sync.OnceValue(func() *zstd.Decoder {
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(runtime.GOMAXPROCS(0)), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxMemory(MaxFrame+64<<10), zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		panic(err) // the options are constant, so this is a programming error
	}
	return d
})

// Compress compresses src into dst, which must be as long as src. It returns the part of dst to send,
// or nil if compression saves too little.
func Compress(format Packing, dst, src []byte) []byte {
	limit := maxCompressed(len(src))
	switch format {
	case LZ4:
		if n, err := lz4.CompressBlock(src, dst[:limit], nil); err == nil && n > 0 {
			return dst[:n]
		}
	case Zstd:
		if out := zstdWriter().EncodeAll(src, dst[:0]); len(out) <= limit {
			return out
		}
	}
	return nil
}

// decompress decompresses src into dst. It fails unless the result is exactly as long as dst.
func decompress(format Packing, dst, src []byte) error {
	n, err := 0, error(nil)
	switch format {
	case LZ4:
		n, err = lz4.UncompressBlock(src, dst)
	case Zstd:
		var out []byte
		out, err = zstdReader().DecodeAll(src, dst[:0:len(dst)])
		n = len(out)
	}
	if err != nil {
		return foci.Errorf(foci.Protocol, "compressed contents cannot be read: %w", err)
	}
	if n != len(dst) {
		return foci.Errorf(foci.Protocol, "the contents decompress to %d bytes, but the header announced %d", n, len(dst))
	}
	return nil
}

// Contents reads a frame's payload into dst, decompressing it if necessary. dst
// must have the uncompressed length. The damaged result reports a checksum mismatch.
func (f *Reader) Contents(h *Header, dst []byte) (damaged bool, err error) {
	if h.Packing() == 0 {
		if err := f.Full(dst); err != nil {
			return false, err
		}
		return Checksum(0, dst) != h.Sum, nil
	}
	v := buffer.New(int(h.Size))
	defer v.Free()
	if err := f.Full(v.B); err != nil {
		return false, err
	}
	if Checksum(0, v.B) != h.Sum {
		return true, nil
	}
	return false, decompress(h.Packing(), dst, v.B)
}
