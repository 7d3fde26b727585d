// Package frame reads and writes the frames of a channel, which is one TCP
// connection with or without TLS. docs/internals/protocol.md describes the
// format.
//
// The package enforces the frame limits, compresses payloads and batches frames
// into few system calls. It starts no goroutines. One goroutine reads a
// connection through a [Reader], and one writes it through a [Writer]. The only
// lock guards the TLS records that are buffered for one write.
package frame
