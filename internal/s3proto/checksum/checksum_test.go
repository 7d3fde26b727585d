package checksum

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"
)

// The checksums of "123456789", from the catalogue of CRCs.
func TestKnownSums(t *testing.T) {
	for kind, want := range map[Algorithm]string{
		CRC32: "y/Q5Jg==", CRC32C: "4waSgw==", CRC64NVME: "rosUhgp5mIg=",
		SHA1: "98O8HYCOBHMq32eZZczDTKeuNEE=", SHA256: "FeKw08M4keuw8e9gnsQZQgwg4yDOlMZfvIwzEkSOsiU=",
	} {
		if got := sumOf(t, kind, []byte("123456789")); got != want {
			t.Errorf("%s is %s, want %s", kind, got, want)
		}
	}
}

func sumOf(t *testing.T, kind Algorithm, b []byte) string {
	t.Helper()
	d := NewDigest(bytes.NewReader(b), kind)
	if _, err := io.Copy(io.Discard, d); err != nil {
		t.Fatal(err)
	}
	return d.Sum()
}

// A CRC of the whole follows from those of its parts, whatever their sizes.
func TestWholeFromParts(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, kind := range All {
		if !kind.Linear() {
			continue
		}
		for range 50 {
			var all []byte
			var parts []Part
			for range 1 + random.IntN(5) {
				b := make([]byte, random.IntN(5000))
				for i := range b {
					b[i] = byte(random.Uint32())
				}
				all = append(all, b...)
				parts = append(parts, Part{sumOf(t, kind, b), int64(len(b))})
			}
			if got, want := kind.Whole(parts), sumOf(t, kind, all); got != want {
				t.Fatalf("%s of %d parts is %s, want %s", kind, len(parts), got, want)
			}
		}
	}
}
