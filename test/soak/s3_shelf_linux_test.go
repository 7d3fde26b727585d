package soak

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
)

// s3Shelf stores the same objects as an [objectShelf], through a gateway.
type s3Shelf struct {
	gateway *atomic.Pointer[minio.Core]
	bucket  string
}

func (s *s3Shelf) add(ctx context.Context, n int, content []byte) error {
	_, err := s.gateway.Load().Client.PutObject(ctx, s.bucket, itemPrefix+strconv.Itoa(n), bytes.NewReader(content), int64(len(content)), minio.PutObjectOptions{})
	return err
}

func (s *s3Shelf) read(ctx context.Context, n int) ([]byte, error) {
	body, _, _, err := s.gateway.Load().GetObject(ctx, s.bucket, itemPrefix+strconv.Itoa(n), minio.GetObjectOptions{})
	if minio.ToErrorResponse(err).Code == "NoSuchKey" {
		return nil, errors.Join(errAbsent, err)
	}
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

func (s *s3Shelf) remove(ctx context.Context, n int) error {
	return s.gateway.Load().RemoveObject(ctx, s.bucket, itemPrefix+strconv.Itoa(n), minio.RemoveObjectOptions{})
}

func (s *s3Shelf) list(ctx context.Context) (all []int, _ error) {
	for item := range s.gateway.Load().ListObjectsIter(ctx, s.bucket, minio.ListObjectsOptions{Prefix: itemPrefix}) {
		if item.Err != nil {
			return nil, item.Err
		}
		n, err := strconv.Atoi(strings.TrimPrefix(item.Key, itemPrefix))
		if err != nil {
			return nil, fmt.Errorf("%w: nothing has written the key %q", errViolation, item.Key)
		}
		all = append(all, n)
	}
	return all, nil
}
