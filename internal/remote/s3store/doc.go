// Package s3store talks to another S3 store.
package s3store

import (
	_ "github.com/minio/minio-go/v7"
	_ "golang.org/x/time/rate"
)
