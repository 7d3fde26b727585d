// Command etcd measures compare-and-set and locks of Foci beside those of etcd: three nodes of
// each on this machine, in this process, both with fsync, in turn under the same load. Those that are killed have
// processes of their own. It prints the table of docs/reference/performance.md.
//
//	go run . -rounds 5
//
// It is a module of its own, so that Foci does not depend on etcd.
package main
