// Package mesh connects a Foci process to its peers. It owns the listeners, the
// accepted channels and the outgoing links.
//
// A channel is one TCP connection, identified by peer, route table, traffic
// class and index. A link is the set of channels from this process to one peer.
// Links are one-way: only the side that dialled sends requests, and each reply
// returns on its request's channel. By default the loss of a channel affects
// only the requests on it, which move to another channel or fail.
//
// Create a Mesh with [New], get a link from [Mesh.AddPeer] or [Mesh.Dial], and
// call [Link.Send]. Send queues the request or rejects it immediately. The Done
// function of a queued request is called exactly once, and no goroutine blocks
// in the meantime. Every queue is limited in messages and in bytes, which
// provides backpressure.
//
// The mesh builds on three packages: frame reads and writes frames, handshake
// opens channels, and stream runs one channel. link.go picks the channel for a
// request, and effects.go moves the request if that channel is lost. If a peer
// advertises a DNS name, race.go also dials the IP addresses that locations.go
// has collected.
// docs/internals/protocol.md describes the protocol.
//
// # Goroutines
//
// Close waits for all of these:
//
//   - Each listener has a goroutine that accepts connections.
//   - Each channel has a goroutine that runs the handshake and then reads, and
//     a writer goroutine while the channel is busy.
//   - A dial to a peer with a DNS name has a goroutine for each address that it tries.
//   - runTimers runs the timers of one link.
//   - watch sends pings, trims idle channels and fails stalled requests.
//   - reportPeers calls [Observer.OnPeer].
//   - followInterfaces opens and closes listeners as interfaces change.
//   - revalidate closes channels whose certificates have become invalid.
//
// # Locks
//
// Link.mu is taken before events.mu and before the locks of package stream.
// Mesh.mu, locations.mu and race.mu are taken alone. No lock is held during I/O
// or while OnPeer, a handler or Done runs.
package mesh
