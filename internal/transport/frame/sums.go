package frame

import "io"

// sumStep is the maximum number of bytes read before they are checksummed, so that they are still in
// the CPU cache.
const sumStep = 4 * MaxFragment

// ReadSummed fills b[have:] from r. It returns the number of valid bytes in b
// and the checksum of each [MaxFragment] block of them; the last block may be
// shorter. Its errors are those of [io.ReadFull].
func ReadSummed(r io.Reader, b []byte, filled int) (n int, sums []uint32, err error) {
	sums = make([]uint32, 0, (len(b)+MaxFragment-1)/MaxFragment)
	for n = filled; n < len(b) && err == nil; {
		var got int
		got, err = r.Read(b[n:min(n+sumStep, len(b))])
		n += got
		sums = appendSums(sums, b[:n-n%MaxFragment])
	}
	switch {
	case n == len(b):
		err = nil
	case err == io.EOF && n > filled:
		err = io.ErrUnexpectedEOF
	}
	return n, appendSums(sums, b[:n]), err
}

// appendSums appends the checksums of the blocks of b that sums lacks.
func appendSums(sums []uint32, b []byte) []uint32 {
	for at := len(sums) * MaxFragment; at < len(b); at += MaxFragment {
		sums = append(sums, Checksum(0, b[at:min(at+MaxFragment, len(b))]))
	}
	return sums
}
