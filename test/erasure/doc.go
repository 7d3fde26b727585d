// Package erasure tests buckets with erasure coding on six real processes: lost disks, conversion, damaged shards,
// restarts and backups. The tests run if FOCI_SYSTEM is set, or if they are selected with -run.
package erasure
