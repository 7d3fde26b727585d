// Package damage lists the bad records of a backend: those in the log whose bytes do
// not match their checksums. Reads of them answer Corrupt; the list says which they
// are, so that they can be shown, counted, and replaced by those of another group.
//
// A [List] holds a bounded number of records; over it they are only counted. It has
// one lock, List.mu, under which no other one is taken. The package starts no
// goroutine.
package damage
