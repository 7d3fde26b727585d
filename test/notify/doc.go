// Package notify tests bucket notifications with real processes: three nodes, a webhook server and nats-server. The
// test runs if FOCI_SYSTEM is set, or if it is selected with -run.
package notify
