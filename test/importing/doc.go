// Package importing tests foci import with a real MinIO, three real nodes and a proxy that injects faults. The tests
// run if FOCI_SYSTEM is set, or if they are selected with -run.
package importing
