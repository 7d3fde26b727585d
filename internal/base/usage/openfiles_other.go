//go:build !linux

package usage

// Files returns zeros on this system.
func Files() (open, limit uint64) { return 0, 0 }
