// Package bucketfs mounts an ordinary bucket read-only through FUSE, on Linux. It shows each key as
// a path.
//
// A directory is a prefix of keys that ends in a slash. Every listing reads the bucket one page at a
// time, so an open directory holds one page however many keys it has. A key that cannot be a path gets
// an escaped name; see names_linux.go.
//
// Each version of an object is a separate inode for the kernel. The size and the cached pages of an
// inode therefore never change, and an open file cannot return a mixture of two versions. When open
// finds that the object has changed, it fails with ESTALE, which makes the kernel look the name up
// again and open the new inode.
//
// Goroutines: go-fuse runs each request in a goroutine. The package adds one goroutine per block
// that it reads ahead, and one that asks the kernel to forget inodes. The lock of an open directory
// is taken before the lock of the inode table. No other locks are nested.
package bucketfs
