// Package fusecall inspects the thread behind a FUSE request on Linux, and decides when a signal ends the
// request. File system mounts and bucket mounts share this rule.
//
// The kernel reports every signal as an interrupt, without naming the signal. Programs do not expect EINTR
// from a disk, and PostgreSQL panics if fdatasync returns it. As on a hard NFS mount, a request therefore ends
// only for a signal that ends the process. If /proc does not show the thread's signals, the request continues.
//
// The package also reads the thread's system call, which has details that the request omits: the purpose of a lookup,
// and the size and flags of a writev.
//
// The package starts no goroutines and has no locks.
package fusecall
