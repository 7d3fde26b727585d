// Package buffer lends memory for the contents of messages and records. Memory that is
// touched for the first time costs the kernel's work for each page, and garbage costs
// collections; memory that is used again costs neither.
//
// Buffers up to 16 KiB are in pools, which the collector empties. Longer ones are in
// free lists, which survive collections: under load they would be made anew all the
// time. At most [MaxFree] bytes are free in a process, and [Trim] returns what was not
// needed lately.
//
// A buffer has one owner at a time, who calls [Buffer.Free] once or not at all. A buffer
// that is not freed is garbage. One that is freed too early gives other bytes to its
// readers; so a binary built with the tag poison overwrites free buffers, and panics
// when one is freed twice or written after it was freed.
//
// The package starts no goroutines. One lock guards the free lists; nothing is called
// under it.
package buffer
