// Package rollback keeps a lost directory from voting: one that was emptied, or put back from
// an older copy. The nodes that store tell each other of their directories, and remember
// what they hear, in the file lives.json of the node's directory. Package life has the
// rules.
//
// [Lives.Run] has a goroutine for each other node that stores, which tells it; one that
// writes the file; and its own, which acts on verdicts. Lives.mu guards judge and memory,
// and is not held while anything is sent or written.
package rollback
