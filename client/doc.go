// Package client reads and writes the objects of a Foci cluster. It connects directly to the storage nodes, without an
// S3 gateway.
//
//	c, err := client.Dial(ctx, client.Config{Remotes: []string{"127.0.0.1:1025"}, Credential: "client.credential"})
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//	s := c.Session(client.SessionOptions{})
//	name := foci.Name{Bucket: "photos", Key: "2026/cat.jpg"}
//	_, err = s.Put(ctx, name, file, size, client.PutOptions{})
//
// # Clients and sessions
//
// Call [Dial] once, and share the [Client] between all goroutines. Dial returns a transport client, which only makes
// outgoing connections. [Join] returns a node client, which is a member of the cluster's mesh but stores nothing.
// [Config.Tables] selects the networks that a client uses.
//
// Operations run in a [Session], which applies its writes to one key in call order. [SessionOptions] set how many
// replicas must respond, how long an operation may take, and when a stalled request is resent. [Session.With]
// overrides the options for single calls.
//
// # Writing
//
// [Session.Put] replaces an object, [Session.Append] adds to its end, and [Session.Remove] removes it. The first put
// creates the bucket. Large content is streamed, with at most four chunks of 4 MiB in memory. [Session.Upload] accepts
// parts in parallel and in any order, and [Session.Copy] copies an object.
//
// To modify an object that other clients also modify, call [Session.Update] with a function that computes the new
// content from the old. Update is built on compare-and-set (CAS), which [PutOptions] and [Condition] also offer
// directly. Package lock has locks and elections, whose [Fence] keeps a former holder from writing.
//
// # Reading
//
// [Session.Get] reads an object sequentially, and [Session.Open] reads it at any offset and in parallel. Both read one
// version, and fail with foci.Gone if that version is garbage-collected during the read. [Session.Stat] describes an
// object, and [Session.List] lists keys. [Session.Await] waits for a key to change, and [Session.Changes] follows the
// changes of a bucket.
//
// # Buckets and versions
//
// [Session.Buckets] lists the buckets. [Client.SetBucket] sets a bucket's versioning, quota, encryption and object
// lock. [Session.Versions] lists the versions of an object, and [GetOptions] select a version by its ID or its time.
//
// # Asynchronous calls
//
// [Session.PutAsync], [Session.GetAsync] and similar methods return a [Future], and run a callback on completion.
// Callbacks run on at most 64 goroutines, with no lock held. A pending write does not occupy a goroutine.
//
// # Consistency
//
// With the default options, the puts, removes and gets of one key are linearizable: each takes effect at one instant
// between its call and its return. This holds despite crashes, partitions and wrong clocks. An acknowledged write has
// been fsynced on a quorum of the replicas. Operations on different keys are not ordered.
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
// [Client.Nodes] reports which nodes are up. [WithTrace] and [Client.Trace] show the steps of one operation. To
// administer a cluster from a program, run the foci command with --json, or use the HTTP API.
package client

// This package implements futures, the per-key order of writes, chunking, and the reading of object
// logs. Package peer runs the operations, and its goroutines call this package's completion
// functions.
//
// The package starts at most 64 goroutines for callbacks, 64 goroutines that start reads for GetAsync, and 16
// goroutines that read large content for asynchronous puts. Calls that query several nodes or free several chunks start
// further goroutines, which end with the call. A reader holds its own lock while it fetches content and while WriteTo
// writes. Apart from that lock, the package holds no lock while it takes another lock or runs a caller's function.
