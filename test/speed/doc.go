// Package speed compares the CPU time of operations with that of the commit in bench/BASE.
// Both builds are measured alternately on the same machine, so background load affects both.
// The test takes minutes and is opt-in: FOCI_SPEED=5 measures each build five times.
//
// FOCI_OVERLOAD=1 measures the throughput that remains under overload.
package speed
