// Package objectlock tests object lock on real nodes, through the Go client and with forged requests.
// The tests run if FOCI_SYSTEM is set, or if they are selected with -run.
package objectlock
