// Package fsformat defines the keys and the encodings of the objects that make up a file system.
// docs/internals/file-system.md explains how the objects are used.
//
// A block is plain file data. Every other object starts with a type byte and the format version, and
// ends with a CRC-32C. Integers are varints, except in row keys, where they are big-endian so that
// rows sort by number.
//
// All metadata of files and directories is stored as sorted key-value rows in pages. [DecodePage] and
// [DecodeSlot] validate every row, so code that reads a row of a decoded object needs no error check.
//
// The package does no I/O and has no goroutines or locks.
package fsformat
