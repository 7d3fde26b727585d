package deploy

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// status returns the status of a GET request, or 0 if there is no response.
func status(c *http.Client, url string) int {
	response, err := c.Get(url)
	if err != nil {
		return 0
	}
	response.Body.Close()
	return response.StatusCode
}

// s3User is an S3 client for the bucket docs.
type s3User struct{ *minio.Client }

// newS3User returns a client that never retries a request. It uses HTTPS if it gets a transport with a TLS configuration.
func newS3User(t *testing.T, addr, accessKey, secretKey string, transport *http.Transport) s3User {
	t.Helper()
	options := &minio.Options{Creds: credentials.NewStaticV4(accessKey, secretKey, ""), Region: "us-east-1", MaxRetries: 1}
	if transport != nil {
		options.Transport, options.Secure = transport, transport.TLSClientConfig != nil
	}
	c, err := minio.New(addr, options)
	check(t, err)
	return s3User{c}
}

// objectsPerBatch is large enough for every backend to own some objects of a batch.
const objectsPerBatch = 24

func content(key string) []byte { return bytes.Repeat([]byte(key), 100) }

// putBatch stores a batch of objects.
func (u s3User) putBatch(batch string) error {
	for i := range objectsPerBatch {
		key := fmt.Sprint(batch, "/", i)
		body := content(key)
		if _, err := u.PutObject(context.Background(), "docs", key, bytes.NewReader(body), int64(len(body)), minio.PutObjectOptions{}); err != nil {
			return fmt.Errorf("put %s: %w", key, err)
		}
	}
	return nil
}

// hasBatches reads the objects of some batches.
func (u s3User) hasBatches(batches ...string) error {
	for i := range objectsPerBatch * len(batches) {
		key := fmt.Sprint(batches[i/objectsPerBatch], "/", i%objectsPerBatch)
		r, _, _, err := minio.Core{Client: u.Client}.GetObject(context.Background(), "docs", key, minio.GetObjectOptions{})
		if err != nil {
			return fmt.Errorf("get %s: %w", key, err)
		}
		got, err := io.ReadAll(r)
		if r.Close(); err != nil || !bytes.Equal(got, content(key)) {
			return fmt.Errorf("get %s: wrong content (%v)", key, err)
		}
	}
	return nil
}

// isRefused returns nil if the server refuses the user's key pair.
func (u s3User) isRefused() error {
	if _, err := u.ListBuckets(context.Background()); minio.ToErrorResponse(err).StatusCode != http.StatusForbidden {
		return fmt.Errorf("the result is %v, want status 403", err)
	}
	return nil
}
