// Package coder brings the records of a node's backends into the forms that the layout asks for. It rebuilds missing shards,
// shrinks full copies to shards, and expands shards to full copies. Package erasure makes the decisions.
//
// Each backend has a queue of records whose form may have to change. The queue is only in memory:
//
//  1. A sweep feeds the queue in log order when the node starts, when a bucket's coding changes, and when the backend gains
//     token ranges. One sweep gives every record one attempt. Another sweep follows only if records were dropped from a full queue.
//  2. The backend reports each new large record, so the index is not scanned while the cluster is in a steady state.
//  3. A record that has to wait stays in the queue, and is tried again after a growing delay.
//
// Records are converted in batches, which share their fsyncs. The device's scheduler decides when a sweep, a local read or a
// write may run. The rate limit applies to failed attempts too.
// If a backend's disk refuses a result, the backend pauses all conversions of that kind.
//
// While a bucket changes its code, a recoder converts the records of the old code beside the queue; see recode.go.
//
// A backend that takes over token ranges or joins a bucket calls [Coder.Complete] before it reports the end of its work.
//
// Goroutines: [Coder.Run] starts one for each backend, which starts another for its recoder. Like a caller of
// [Coder.Complete], each waits for the bounded number of goroutines that it starts. Coder.mu, queue.mu, recoder.mu and stall.mu
// are never held together.
package coder
