// Package foci defines the names, identifiers, limits and errors that all other packages of Foci
// share. Foci is a masterless, append-only object store for machines that have more than one
// network. The Go client is package client, and the server is cmd/foci.
//
// An object is named by a bucket and a key ([Name]) and is placed on a ring of 512-bit IDs ([ID]).
// An object is stored as an ordered log of transactions: puts, appends and removes, each with a
// unique [Version]. Its content is the latest put or remove (the base) followed by every later
// append.
//
// The package imports only the standard library. It has no state, goroutines or locks.
package foci
