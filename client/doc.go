// Package client is the Go client of Foci.
//
//	c, err := client.Dial(ctx, client.Config{Remotes: []string{"127.0.0.1:1025"}})
//	s := c.Session(client.SessionOptions{})
//	_, err = s.Put(ctx, foci.Name{Bucket: "photos", Key: "2026/cat.jpg"}, file, size, client.PutOptions{})
//
// # Clients and sessions
//
// [Dial] returns a transport client, which dials nodes but is not a member of the mesh. [Join]
// returns a node client: a member of the mesh that stores nothing, receives gossip and can serve as
// a relay. Both are a [Client]. One Client per process is enough.
//
// Operations run in a [Session], which applies writes to the same key one at a time, in call order.
// [SessionOptions] set how many replicas must respond, how long an operation may take, and when a
// stalled request is resent. [Session.With] overrides them for single calls.
//
// # Consistency
//
// With the default options, the puts, removes and gets of one key are linearizable: each takes
// effect at one instant between its call and its return. This holds despite crashes, partitions and
// wrong clocks. An acknowledged write has been fsynced on a quorum of groups. Operations on
// different keys are not ordered.
//
// # Writing
//
// [Session.Put] replaces an object, [Session.Append] adds to its end, and [Session.Remove] removes
// it. Content over 4 MiB is split into chunks, at most four of which are in memory at a time.
// [Session.Upload] accepts content in parts of any size and in any order; completing an upload
// copies nothing. [PutOptions] add metadata.
//
// To modify an object that other clients also modify, call [Session.Update] with a function that
// computes the new content from the old. Update is built on [Condition], which applies a write only
// if the object has not changed since the caller read it (compare-and-set).
//
// # Reading
//
// [Session.Get] reads an object sequentially. [Session.Open] reads it at any offset and in
// parallel. Both read one version, never a mixture of two, and fail with foci.Gone if that version
// is garbage-collected during the read. [Session.Stat] describes an object, [Session.History] lists
// its transactions, and [Session.List] and [Session.ListPage] list keys.
//
// # Asynchronous calls
//
// [Session.PutAsync], [Session.GetAsync] and similar methods return a [Future] and run a callback
// on completion. Callbacks run on at most 64 goroutines, with no lock held. A pending write does
// not occupy a goroutine.
//
// # Errors
//
// Every call completes exactly once, in one of three ways:
//
//   - It succeeds.
//   - It fails with kind foci.OutcomeUnknown. The write may have been applied, or may still be.
//   - It fails with any other kind. The write was not applied.
//
// Use [foci.KindOf] to decide how to handle an error. Unlike KindOf, errors.Is(err, foci.NotFound)
// also matches the error's causes, such as the error of a single replica. errors.As accepts a
// *[foci.Kind], a **[foci.Error] or a *[foci.Replicas], and searches the causes too.
//
// # Diagnostics
//
// [Client.Nodes], [Client.NodeStates], [Client.Mesh], [Client.Txns], [Client.Routes] and
// [Client.Trace] report the state of processes and the steps of operations. They return the data
// that the commands foci node ls, mesh, txns, route and trace print.
//
// # Implementation
//
// This package implements futures, the per-key order of writes, chunking, and the reading of object
// logs. Package peer runs the operations, and its goroutines call this package's completion
// functions.
//
// The package starts at most 64 goroutines for callbacks, 64 that start reads for GetAsync, and 16
// that read large content for asynchronous puts. Calls that query several nodes or free several
// chunks start further goroutines, which end with the call. A reader holds its own lock while it
// fetches content and while WriteTo writes. No other lock is held while another lock is taken or a
// caller's function runs.
package client
