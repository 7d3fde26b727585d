package client

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// TestAppendsStayBelowThePartLimit appends twice as many full chunks as a head can have parts.
func TestAppendsStayBelowThePartLimit(t *testing.T) {
	t.Parallel()
	var head record.Head
	var size, kept, copied uint64
	for range 2 * foci.MaxParts {
		head = keptParts(head, foci.MaxPayload)
		kept = head.Size()
		copied += size - kept
		size += foci.MaxPayload
		if head = append(head, record.Manifest{Size: size - kept}); len(head) > foci.MaxParts/2+32 {
			t.Fatalf("%d bytes are in %d parts", size, len(head))
		}
	}
	if copied > 8*size {
		t.Errorf("appending %d bytes copied %d bytes", size, copied)
	}
}
