//go:build !unix && !windows

package usage

import "time"

// Processor returns 0 on this system.
func Processor() time.Duration { return 0 }
