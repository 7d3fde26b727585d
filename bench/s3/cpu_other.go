//go:build !linux

package main

import "time"

// processCPU returns 0, because only Linux reports the CPU time of another process. The tables then show 0.
func processCPU(int) (time.Duration, error) { return 0, nil }
