// Package backup tests incremental backups with the foci command and a real MinIO. The tests run if FOCI_SYSTEM is
// set, or if they are selected with -run.
package backup
