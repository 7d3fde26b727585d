package md5batch

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/iotest"
)

func content(seed byte, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

func checkSum(t *testing.T, got, of []byte) {
	t.Helper()
	if want := md5.Sum(of); !bytes.Equal(got, want[:]) {
		t.Errorf("the sum of %d bytes is %x, want %x", len(of), got, want)
	}
}

// TestLanesMatchCryptoMD5 hashes batches of every size, whose members differ in state, length and alignment.
func TestLanesMatchCryptoMD5(t *testing.T) {
	if !hasLanes {
		t.Skip("this CPU has no vector code")
	}
	for size := 2; size <= lanes; size++ {
		var members []*member
		var contents [][]byte
		for lane := range size {
			hashed := lane * md5.BlockSize
			b := content(byte(size*lanes+lane), hashed+size*30_000+lane*101)[lane:]
			m := &member{md5: NewReader(nil).md5, rest: b[hashed:]}
			m.md5.Write(b[:hashed])
			members, contents = append(members, m), append(contents, b)
		}
		hashTogether(members)
		if n := len(members[0].rest); n >= md5.BlockSize {
			t.Errorf("a batch of %d has left %d bytes of its shortest member", size, n)
		}
		for lane, m := range members {
			m.md5.Write(m.rest)
			checkSum(t, m.md5.Sum(nil), contents[lane])
		}
	}
}

// reformatted is an MD5 hash that saves its state in another format.
type reformatted struct {
	savedHash
	encode, decode func([]byte) []byte
}

func (h reformatted) AppendBinary(b []byte) ([]byte, error) {
	state, err := h.savedHash.AppendBinary(nil)
	return append(b, h.encode(state)...), err
}

func (h reformatted) UnmarshalBinary(b []byte) error {
	return h.savedHash.UnmarshalBinary(h.decode(slices.Clone(b)))
}

// TestUnknownSavedStateDisablesBatches checks the protection against a release of Go that changes the saved state.
func TestUnknownSavedStateDisablesBatches(t *testing.T) {
	if !hasLanes {
		t.Skip("this CPU has no vector code")
	}
	if !canBatch() {
		t.Error("batches are disabled with this release of Go")
	}
	reverseWords := func(b []byte) []byte {
		slices.Reverse(b[wordsAt:][:md5.Size])
		return b
	}
	for name, format := range map[string]struct{ encode, decode func([]byte) []byte }{
		"another byte order": {reverseWords, reverseWords},
		"another length":     {func(b []byte) []byte { return append(b, 0) }, func(b []byte) []byte { return b[:len(b)-1] }},
	} {
		if batchIsCorrect(func() savedHash { return reformatted{newHash(), format.encode, format.decode} }) {
			t.Errorf("a saved state with %s was accepted", name)
		}
	}
}

// pretendOtherUpload makes every long read join a batch.
func pretendOtherUpload(t *testing.T) {
	longReads.Add(int32(cpus))
	t.Cleanup(func() { longReads.Add(-int32(cpus)) })
}

// TestConcurrentReaders runs more readers than a batch holds, with reads of random lengths.
func TestConcurrentReaders(t *testing.T) {
	pretendOtherUpload(t)
	readConcurrently(t)
}

// TestReadersWithSpareCPUs mixes the sums in the background with the other two ways.
func TestReadersWithSpareCPUs(t *testing.T) {
	defer func(before int) { cpus = before }(cpus)
	cpus = 4
	readConcurrently(t)
}

func readConcurrently(t *testing.T) {
	var all sync.WaitGroup
	for i := range 3 * lanes {
		all.Go(func() {
			want := content(byte(i), 2<<20+i*1001)
			r := NewReader(iotest.HalfReader(bytes.NewReader(want)))
			random := rand.New(rand.NewPCG(uint64(i), 0))
			got := make([]byte, len(want))
			for at := 0; at < len(got); {
				n, err := r.Read(got[at:min(len(got), at+1+random.IntN(2*maxBatched))])
				if err != nil {
					t.Error(err)
					return
				}
				at += n
			}
			checkSum(t, r.Sum(), want)
			if !bytes.Equal(got, want) {
				t.Errorf("reader %d has returned wrong bytes", i)
			}
		})
	}
	all.Wait()
}

// TestErrorsAreUnchanged checks that an error reaches the caller, even if it arrives with the bytes that fill
// the buffer. A request body reports a wrong signature in that way.
func TestErrorsAreUnchanged(t *testing.T) {
	pretendOtherUpload(t)
	for _, want := range []error{io.EOF, errors.New("wrong signature")} {
		for _, size := range []int{0, 100, minBatched, maxBatched} {
			b := content(1, size)
			r := NewReader(iotest.DataErrReader(io.MultiReader(bytes.NewReader(b), iotest.ErrReader(want))))
			var err error
			for read := 0; err == nil && read <= size; {
				var n int
				n, err = r.Read(make([]byte, maxBatched))
				read += n
				if read == size && err != want {
					t.Fatalf("after %d bytes, the error is %v, want %v", size, err, want)
				}
			}
			checkSum(t, r.Sum(), b)
		}
	}
}

func BenchmarkUploads(b *testing.B) {
	data := content(1, 4<<20)
	for _, uploads := range []int{1, 2, 4, 16} {
		b.Run(fmt.Sprint(uploads), func(b *testing.B) {
			b.SetBytes(int64(uploads * len(data)))
			for b.Loop() {
				var all sync.WaitGroup
				for range uploads {
					all.Go(func() {
						_, _ = io.CopyBuffer(struct{ io.Writer }{io.Discard}, NewReader(bytes.NewReader(data)), make([]byte, maxBatched))
					})
				}
				all.Wait()
			}
		})
	}
}

// BenchmarkSignedUpload also computes the SHA-256 of one upload, with and without a spare CPU.
func BenchmarkSignedUpload(b *testing.B) {
	defer func(before int) { cpus = before }(cpus)
	data, buf := content(1, 16<<20), make([]byte, maxBatched)
	for _, cpus = range []int{1, 2} {
		b.Run(fmt.Sprint("cpus=", cpus), func(b *testing.B) {
			b.SetBytes(int64(len(data)))
			for b.Loop() {
				r := NewReader(io.TeeReader(bytes.NewReader(data), sha256.New()))
				_, _ = io.CopyBuffer(struct{ io.Writer }{io.Discard}, r, buf)
				r.Sum()
			}
		})
	}
}
