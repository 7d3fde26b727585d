package frame

import "io"

// sumStep is the most that is read before it is summed: it is still in the processor's cache then.
const sumStep = 4 * MaxPiece

// ReadSummed fills b from r, behind the first have bytes that b has already. It returns how many
// bytes b has then, and the checksums of their blocks of [MaxPiece]; the last may be shorter. Its
// errors are those of [io.ReadFull].
func ReadSummed(r io.Reader, b []byte, have int) (n int, sums []uint32, err error) {
	sums = make([]uint32, 0, (len(b)+MaxPiece-1)/MaxPiece)
	n = have
	for summed := 0; summed < len(b) && err == nil; {
		var got int
		got, err = io.ReadFull(r, b[n:max(n, min(summed+sumStep, len(b)))])
		for n += got; summed < n; summed += MaxPiece {
			sums = append(sums, Checksum(0, b[summed:min(summed+MaxPiece, n)]))
		}
	}
	if err == io.EOF && n > have {
		err = io.ErrUnexpectedEOF
	}
	return n, sums, err
}
