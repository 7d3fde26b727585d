//go:build !linux

package usage

// Files is 0: this system is not asked.
func Files() (open, limit uint64) { return 0, 0 }
