// Package hostile attacks a cluster of real processes, both as an authenticated client and as
// an unauthenticated peer, while other clients keep working. Those clients' operations must
// succeed, no node's memory may grow, and no process may need a restart. Each attack is a
// regression test.
package hostile
