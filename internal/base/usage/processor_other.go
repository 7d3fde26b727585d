//go:build !unix && !windows

package usage

import "time"

// Processor is 0: this system is not asked.
func Processor() time.Duration { return 0 }
