// Package notify sends bucket notifications to webhooks and to NATS JetStream. It is the worker of a notification
// rule's job. Package runner feeds it changes, retries failures and saves the position.
//
// The worker handles each change in four steps:
//
//  1. Read from a quorum whether the change took effect, and which version it concerns ([client.Session.StatChange]).
//  2. Derive the event from that state. The event's ID depends only on the job, the key and the reported write.
//     The order of the feed decides the sequencer of a version's deletion.
//  3. Drop the event if it has been sent recently, or if the change only stored an old write again.
//  4. Check that the rule's owner may still list the bucket, send the event, and wait for the destination's acknowledgement.
//
// Step 3 only avoids duplicates. It drops an event only if the destination has acknowledged the event, or if the write
// preceded the rule.
//
// The runner's goroutines make all calls. The HTTP transport and the NATS connection have goroutines of their own, which
// Close ends. The lock order is worker.mu, then history.mu. The other mutexes never nest.
package notify
