package frame

import "io"

// sumStep is the most that is read before it is summed: it is still in the processor's cache then.
const sumStep = 4 * MaxPiece

// ReadSummed fills b from r, behind the first have bytes that b has already. It returns how many
// bytes b has then, and the checksums of their blocks of [MaxPiece]; the last may be shorter. Its
// errors are those of [io.ReadFull].
func ReadSummed(r io.Reader, b []byte, have int) (n int, sums []uint32, err error) {
	sums = make([]uint32, 0, (len(b)+MaxPiece-1)/MaxPiece)
	for n = have; n < len(b) && err == nil; {
		var got int
		got, err = r.Read(b[n:min(n+sumStep, len(b))])
		n += got
		sums = appendSums(sums, b[:n-n%MaxPiece])
	}
	switch {
	case n == len(b):
		err = nil
	case err == io.EOF && n > have:
		err = io.ErrUnexpectedEOF
	}
	return n, appendSums(sums, b[:n]), err
}

// appendSums appends the checksums of the blocks of b that sums lacks.
func appendSums(sums []uint32, b []byte) []uint32 {
	for at := len(sums) * MaxPiece; at < len(b); at += MaxPiece {
		sums = append(sums, Checksum(0, b[at:min(at+MaxPiece, len(b))]))
	}
	return sums
}
