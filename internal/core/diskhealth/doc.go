// Package diskhealth makes a node's decisions about one disk. A [Machine] decides whether the disk is hung, from the I/O calls
// that are in flight. A [History] decides whether the disk has failed or is failing. [Sighting.Classify] classifies the path of a backend
// that is not open, for package disklife. A [Guard] decides where a disk may be created.
//
// A disk is hung when a call has been in flight for [Patience] ticks and the disk has shown no progress in that time.
// Even with progress, the disk is hung when a call has been in flight for [Ceiling] ticks. The disk has recovered when
// every call that was in flight when the disk became hung has returned.
//
// A disk that may sleep is probed only shortly after its use, and once a day. The calls that wake it get more time.
//
// The machine counts ticks instead of reading a clock. A paused process misses its ticks, so a
// pause of any length ages a call by at most two ticks.
//
// The caller of a [Machine] must:
//
//  1. Call Begin before each I/O call and End after it, whether or not the call failed.
//  2. Call Tick at a fixed interval, and drop missed ticks, as a time.Ticker does.
//  3. Write and sync a small file when the [Verdict] asks for a probe, unless a probe is running.
//  4. Serialize all of these calls.
//
// The caller of a [History] must:
//
//  1. Report each error of the device with IOError, and each read of wrong bytes with Damage.
//  2. While the backend is open, test the disk periodically and call Checked.
//  3. While the backend is closed, call TryOpen before each attempt to open it, and Absent if no attempt is possible.
//  4. Call Opened when the backend is served, and start a new History for a new disk.
//  5. Serialize all of these calls.
//
// A [Service] measures the speed of a disk that is not hung. Pass it the result of each End, and call Roll every [ServicePeriod].
package diskhealth
