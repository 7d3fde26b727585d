// Command s3 measures Foci beside MinIO, Garage and SeaweedFS by the same S3 client, under the same
// load. Each has three nodes on this machine, three copies or the nearest that it offers, and its
// settings for fsync switched on. One system runs at a time, on new directories for each run.
//
// It measures the systems whose binaries are in PATH: minio, garage, weed. conda-forge has them:
//
//	micromamba create -p ~/peers -c conda-forge minio-server garage seaweedfs
//	PATH=$PATH:~/peers/bin go run . -time 3s -runs 5
//
// It is a module of its own, so that Foci does not depend on an S3 client.
package main
