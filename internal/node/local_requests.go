package node

import "github.com/foci-store/foci/internal/transport/mesh"

// asyncIfLocal returns a handler that serves this process's own requests on a new goroutine. A hung
// disk would otherwise block the caller, such as an S3 request, before the caller asks the other
// replicas.
func asyncIfLocal[M any](handler func(*mesh.Incoming, M)) func(*mesh.Incoming, M) {
	detached := async(handler)
	return func(in *mesh.Incoming, m M) {
		if in.IsLocal() {
			detached(in, m)
		} else {
			handler(in, m)
		}
	}
}

// async returns a handler that serves every request on a new goroutine, because the handler reads from a disk. The
// goroutine that reads a channel would otherwise use one disk at a time. The channel's limit of requests bounds the goroutines.
func async[M any](handler func(*mesh.Incoming, M)) func(*mesh.Incoming, M) {
	return func(in *mesh.Incoming, m M) {
		go func() {
			growStack(0)
			handler(in, m)
		}()
	}
}

// growStack enlarges the stack of a new goroutine to 16 KiB, which is enough for a query. The runtime
// adjusts every frame when it moves a stack, so one move of an empty stack is much cheaper than
// several moves deep inside the index. The parameter keeps the compiler from removing the array.
//
//go:noinline
func growStack(i int) byte {
	var frame [8 << 10]byte
	frame[i] = 1
	return frame[i/2]
}
