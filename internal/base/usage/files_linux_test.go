package usage

import "testing"

// Old kernels need the listing, so it must give the same number as the size of the directory.
func TestListingAgreesWithTheKernelsCount(t *testing.T) {
	listedFiles() // The first open file makes the runtime open descriptors for its poller.
	if listed, counted := listedFiles(), openFiles(); listed != counted || listed == 0 {
		t.Errorf("the listing has %d descriptors, and the kernel counts %d", listed, counted)
	}
}
