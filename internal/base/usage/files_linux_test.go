package usage

import "testing"

// Kernels before Linux 6.2 need listedFiles, so its count must equal the count that later kernels report.
func TestListingAgreesWithTheKernelsCount(t *testing.T) {
	listedFiles() // The first open file makes the runtime open descriptors for its poller.
	if listed, counted := listedFiles(), openFiles(); listed != counted || listed == 0 {
		t.Errorf("the listing has %d descriptors, and the kernel counts %d", listed, counted)
	}
}
