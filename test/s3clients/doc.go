// Package s3clients tests a cluster with real S3 clients: the AWS and MinIO SDKs, and
// command-line programs if they are installed. It is a separate module, so that Foci does not
// depend on these clients.
package s3clients
