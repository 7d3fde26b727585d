// Package diskhealth decides whether a disk is hung, from the I/O calls that are in flight.
//
// A disk is hung when a call has been in flight for [Patience] ticks and the disk has shown no
// progress in that time, or when a call has been in flight for [Ceiling] ticks. The disk has
// recovered when every call that was in flight at that moment has returned.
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
package diskhealth
