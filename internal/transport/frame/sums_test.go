package frame

import (
	"bytes"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"
)

// TestReadSummed compares with io.ReadFull, for content that ends at and beside the ends of blocks and steps.
func TestReadSummed(t *testing.T) {
	content := make([]byte, 2*sumStep+MaxFragment)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	lengths := []int{0, 1, 2, MaxFragment - 1, MaxFragment, MaxFragment + 1, sumStep - 1, sumStep, sumStep + 1, len(content)}
	for _, room := range lengths {
		for _, size := range lengths {
			for have := range min(room, size, 1) + 1 {
				b := make([]byte, room)
				copy(b, content[:have])
				n, sums, err := ReadSummed(iotest.HalfReader(bytes.NewReader(content[have:size])), b, have)
				rest, wantErr := io.ReadFull(bytes.NewReader(content[have:size]), make([]byte, room-have))
				var want []uint32
				for block := range slices.Chunk(content[:have+rest], MaxFragment) {
					want = append(want, Checksum(0, block))
				}
				if err != wantErr || !bytes.Equal(b[:n], content[:have+rest]) || !slices.Equal(sums, want) {
					t.Errorf("%d bytes into %d, after %d: got %d, %x, %v; want %d, %x, %v", size, room, have, n, sums, err, have+rest, want, wantErr)
				}
			}
		}
	}
}

// failsOnce gives its error together with bytes, and then ends.
type failsOnce struct{ err error }

func (f *failsOnce) Read(p []byte) (n int, err error) {
	if f.err == nil {
		return 0, io.EOF
	}
	err, f.err = f.err, nil
	return len(p), err
}

// TestReadSummedKeepsAnError: without the error, content of unknown size would seem to end there.
func TestReadSummedKeepsAnError(t *testing.T) {
	if _, _, err := ReadSummed(&failsOnce{io.ErrClosedPipe}, make([]byte, 2*sumStep), 0); err != io.ErrClosedPipe {
		t.Errorf("got %v, want the error of the reader", err)
	}
}
