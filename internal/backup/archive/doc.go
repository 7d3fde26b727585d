// Package archive is the files of a backup: one for each range of ids, and a manifest that
// lists them. docs/internals/storage-format.md has the format. What reads a cluster and fills one is
// package backup.
//
// A file has the objects of its range by id, each with its log in version order. The
// chunks of a large object stand before the first record that names them, whatever their own
// ids are. [Writer] refuses a head without its chunks, and so does [Reader]: both count with
// the same tally.
//
// Nothing here starts a goroutine or takes a lock. A Writer or Reader belongs to one
// goroutine.
package archive
