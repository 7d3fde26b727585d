package sigv4

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestSmallChunks(t *testing.T) {
	for _, test := range []struct {
		size, count int
		isAccepted  bool
	}{{1, freeChunks, true}, {minAverage, 4 * freeChunks, true}, {1, 2 * freeChunks, false}} {
		body := strings.Repeat(fmt.Sprintf("%x\r\n%s\r\n", test.size, strings.Repeat("a", test.size)), test.count) + "0\r\n\r\n"
		n, err := io.Copy(io.Discard, (&Claim{payload: unsignedTrailer}).Body(strings.NewReader(body)))
		if (err == nil) != test.isAccepted || err == nil && n != int64(test.size*test.count) {
			t.Errorf("%+v: read %d bytes, with the error %v", test, n, err)
		}
	}
}
