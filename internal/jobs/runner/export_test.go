package runner

// These periods decide what a test may expect of a takeover.
const (
	Grace          = grace
	PartingTimeout = partingTimeout
)
