package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/iotest"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestPutOfBrokenStream puts content of unknown size from a reader that fails as a cut
// HTTP body or gzip stream does. The put must fail and store nothing.
func TestPutOfBrokenStream(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 1).dial(client.SessionOptions{})
		for _, size := range []int{100, foci.MaxPayload + 100} {
			for _, cause := range []error{io.ErrUnexpectedEOF, fmt.Errorf("connection lost: %w", io.EOF)} {
				from := io.MultiReader(bytes.NewReader(make([]byte, size)), iotest.ErrReader(cause))
				if _, err := s.Put(t.Context(), name("k"), from, -1, client.PutOptions{}); !errors.Is(err, cause) {
					t.Errorf("%d bytes and then %q: got %v, want that error", size, cause, err)
				}
			}
		}
		if info, err := s.Stat(t.Context(), name("k")); !errors.Is(err, foci.NotFound) {
			t.Errorf("an object of %d bytes was stored: %v", info.Size, err)
		}
	})
}
