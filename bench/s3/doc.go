// Command s3 compares Foci with MinIO, Garage and SeaweedFS, using the same S3 client and the same
// load. Each system runs three nodes on this machine, with three replicas or the closest redundancy
// it offers, and with fsync enabled. MinIO is also measured as a single process. One system runs at
// a time, and every run uses new directories.
//
// The command measures the systems whose binaries (minio, garage, weed) are in PATH. To install them
// from conda-forge and run the comparison:
//
//	micromamba create -p ~/peers -c conda-forge minio-server garage seaweedfs
//	PATH=$PATH:~/peers/bin go run . -time 3s -runs 5
//
// The table has two rows for each load: the rate, and the CPU time of all the system's processes per
// operation, which excludes the client. A value in parentheses is the factor by which the first column
// is better. The flags -rows and -systems choose a part of the table, and -baseline adds an earlier
// build of Foci:
//
//	go run . -rows get-1k -systems foci-tls,garage -baseline ~/foci-0.5.0
//
// With -calls, the command instead measures 36 kinds of calls in Foci and MinIO, and prints a Markdown table that
// starts with Foci's worst row. Each system is one server with four fast disks, which needs root and mkfs.xfs, or has
// three nodes with -cluster.
// With -mixed, it measures on the same systems a mix of gets, heads, puts and deletes over HTTPS, for four object sizes.
// With -buckets, it measures on the same systems how the cost of a bucket grows with the number of buckets.
// With -versions, it measures the cost of versions and copies, in Foci and MinIO.
// With -erasure, it measures six nodes with the erasure code 4+2, in the same two systems.
// With -compression, it compares the space and CPU time of Foci, MinIO and Garage for a tar file of Go's sources.
// With -disks, it counts the seeks and flushes of Foci, MinIO and Garage on modelled hard disks, which needs root.
// With -server, it measures one process of Foci and of MinIO with several such disks and the default erasure code.
// With -slow-disk, it measures Foci's gets on such disks while one disk is slow, and while all disks are saturated.
// With -sites, it measures Foci and Garage on three sites with round trips of 50 ms, which needs root.
// docs/internals/performance.md describes the workloads.
//
// The command is a separate module, so that Foci does not depend on an S3 client.
package main
