// Package scrubber scrubs one backend in the background: it verifies the head and every
// block of payload of all records in the log, looks each up in the index, and then
// looks where the rows of the index point. What is next, and when, package core/scrub
// decides.
//
// Bad records are listed (package damage) and answer Corrupt when they are read, as
// before. An index that is wrong is noted, so that the next start rebuilds it: the log
// is the truth.
//
// A step reads a MiB of the log, or looks at a thousand rows, with a buffer of its own;
// what it has brought into the page cache it drops again. The position is saved every
// few minutes. If the file is lost, the pass begins again.
//
// A Scrubber has one goroutine, from Start to Stop. Its lock, Scrubber.mu, is held
// briefly, and none is taken under it.
package scrubber
