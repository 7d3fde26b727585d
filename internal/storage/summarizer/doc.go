// Package summarizer writes the summaries of a backend's sealed segments, and checks the segments that were not opened
// at startup. Package segment defines the summaries.
//
// The summary of a new segment comes from the headers that the committer has passed to [Summarizer.Written]. The summarizer
// reads the headers of any other segment from the log, in the turns of the device's scheduler.
//
// Two goroutines run from [Summarizer.Start] until [Config.Closing] is closed: one writes and deletes summaries, and one checks.
// Summarizer.mu is never held during I/O.
package summarizer
