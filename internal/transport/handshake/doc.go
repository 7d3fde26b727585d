// Package handshake opens channels. The two sides authenticate each other with
// TLS, if configured, and exchange their identities in a [Hello] and a
// [Welcome]. docs/internals/protocol.md describes the exchange.
//
// A process has one [Endpoint] for all its handshakes. The Endpoint limits the
// unauthenticated connections, and remembers the cluster name and each node's
// newest incarnation. It starts no goroutines: a handshake runs on the caller's
// goroutine, bounded by the deadline that the caller set on the connection.
//
// The cluster name, the incarnations, the nonces and each connection set have
// their own lock. These locks never nest, and none is held during I/O or a call
// of Config.HasChannel.
package handshake
