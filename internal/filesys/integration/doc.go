// Package integration tests fscheck, fsclone and fsreplica through their exported APIs, on nodes in the test process.
// The tests share this package because each test binary that contains a node takes seconds to link.
package integration
