// Package speed compares the processor time that operations take with that of an
// earlier commit, the one in bench/BASE. Both are measured in turn on the same machine,
// so other work on it falls on both. The test takes minutes, so it wants to be asked:
// FOCI_SPEED=5 measures each five times.
//
// FOCI_OVERLOAD=1 measures how much throughput is left under overload.
package speed
