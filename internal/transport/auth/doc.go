// Package auth implements authentication by mutual TLS. It manages the cluster
// key, certificates, their renewal, the deny file and the cluster's revocations.
// Package handshake applies them to connections.
//
// A certificate names either a member or a client. A member, which is a node or a node client, serves requests and
// sends them. A client only sends requests. A client's credential never authenticates a member. Certificates come from
// one of two kinds of authority:
//
//   - The authority derived from the cluster key. Every holder of the key signs
//     its own certificate, and can issue client credentials.
//   - A separate authority, whose certificates are loaded from files.
//
// After a restore, a succession moves the clients of the old cluster key to the new key; see succession.go.
//
// Without credentials peers are not authenticated, which is meant for loopback
// only.
//
// The package starts no goroutines. [Keys], [Certificates] and the renewal rate
// limiter each have a mutex.
package auth
