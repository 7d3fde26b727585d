//go:build !poison

package buffer

// Poisoned reports whether free buffers are overwritten.
const Poisoned = false

type mark struct{}

func (*mark) freed([]byte) {}
func (*mark) taken([]byte) {}
