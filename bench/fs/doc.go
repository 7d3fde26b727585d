// Command fs compares a Foci file system with MooseFS and with the best speed that FUSE allows, using the
// same workloads, most of which have one thread. Foci and MooseFS each run three storage servers on this machine and keep
// three copies. Foci is measured with its default, in which a close waits until the file is durable, and with
// --write-back. MooseFS is measured twice, because by default its servers do not flush the disk on fsync or close.
// The limit for FUSE is go-fuse's loopback file system on the local disk, with passthrough off. The
// large transfers are also measured with foci put and foci get. One system runs at a time, and every run
// uses new directories.
//
// The command needs Linux and root. It runs all servers in a private network namespace. It skips
// MooseFS if its programs are not in PATH. To install them on Debian and run the comparison:
//
//	apt-get install fuse3 git iproute2 sqlite3 moosefs-master moosefs-chunkserver moosefs-client
//	go run .
//
// The flags -systems and -rows select a part of the table. Four slow rows run only on request, and always
// use --write-back:
//
//	go run . -systems foci -rows list,snapshots,pause,memory
//
// A second table shows the CPU time that the servers and the mounts use during the rows create, parallel, fsync,
// sqlite and shared. To compare two builds of Foci, add the other build as a column:
//
//	go run . -systems foci -baseline /path/to/foci -runs 5
//
// The command is a separate module, like the other comparisons.
package main
