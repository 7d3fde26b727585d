// Package jobwindow decides what a mirror or a notification rule delivers next, and which position it may save.
//
// A [Window] holds the work that a job has read and not yet delivered, grouped by key. A "runner" is the process that
// runs the job. A "comparison" walks over all keys of a mirror's source and destination, and a "full check" compares
// one key. The caller (the shell) must:
//
//  1. Create the window with [New], from the saved position and the saved retry records.
//  2. Pass each batch of the change feed to [Window.Read], and fetch the next batch only if [Window.CanRead] is true.
//  3. If [Window.BeginComparison] returns a comparison, run it. Pass its keys to [Window.Check] while [Window.CanCheck]
//     is true, pass its positions to [Window.Reached], and end it with [Window.Compared].
//  4. After every call, and at the time of [Window.Wake], call [Window.Next] until it returns no task. Perform each
//     task, and report its result to [Window.Finish].
//  5. From time to time, take a [Window.Checkpoint]. If its revision is new, save [Window.Records] as they were at
//     that moment. Save the checkpoint's position only after those records are durable.
//
// The window keeps these invariants:
//
//  1. Two tasks for one key never run at the same time. Work that arrives during a task gets a later task, because
//     the running task may have read the key too early.
//  2. All work before a checkpoint's position has been delivered or is in the retry records.
//  3. A refused key is retried until it is delivered, and does not block other keys. When the retry records are full,
//     the saved position stops advancing.
//  4. [Window.Through] is never later than the time at which an undelivered change was acknowledged.
//  5. The memory is bounded by the configuration plus one batch.
//
// # Outages
//
// An error either concerns one key or may concern the whole destination. If several keys in a row fail with errors that may
// concern the whole destination, the destination counts as down, and the window slows down:
//
//  1. Each key that has not been tried since the last success gets one attempt, at a limited rate. Keys that always fail
//     therefore cannot hide the keys that would succeed.
//  2. All other keys share one attempt per backoff interval.
//  3. Step 1 is repeated at doubling intervals, because the destination may have recovered for only some of the keys.
//
// A key counts as refused if it fails several times while other keys succeed. A few failing keys also count as refused
// if their changes fill the window. Only errors that concern the key itself cause a long backoff, so a key that failed
// because of an outage is retried soon after the outage.
//
// A [Deferred] key is recorded like a refused key, but proves that the destination is up. If a mirror cannot record a
// deferred key, it leaves the key to a comparison and keeps reading.
//
// # Takeovers
//
// A mirror's former runner may still be sending an old state of a key, which can overwrite a newer state. Any such key
// has either a change after the saved cursor or a retry record. The window therefore remembers the keys that it reads
// during a grace period, and checks them again afterwards. Until then, the window does not advance the saved cursor, so
// that another takeover would repeat the checks. [Window.Through] does not advance either. Retry records and
// comparisons wait for the end of the grace period.
//
// The package has no goroutines, locks or clock.
package jobwindow
