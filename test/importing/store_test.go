package importing

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/tags"
)

// store is one bucket in MinIO or in Foci.
type store struct {
	*minio.Client
	t      *testing.T
	bucket string
}

func random(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size), byte(size >> 8)}).Read(data) // This never fails.
	return data
}

func (s *store) create(versioned bool) {
	s.t.Helper()
	must(s.t, s.MakeBucket(s.t.Context(), s.bucket, minio.MakeBucketOptions{}))
	if versioned {
		must(s.t, s.EnableVersioning(s.t.Context(), s.bucket))
	}
}

// put stores text, and returns the version ID.
func (s *store) put(key, text string) string {
	s.t.Helper()
	return s.putWith(key, []byte(text), minio.PutObjectOptions{})
}

func (s *store) putWith(key string, data []byte, o minio.PutObjectOptions) string {
	s.t.Helper()
	info, err := s.PutObject(s.t.Context(), s.bucket, key, bytes.NewReader(data), int64(len(data)), o)
	must(s.t, err)
	return info.VersionID
}

// putAt stores text in MinIO with a chosen modification time.
func (s *store) putAt(key, text string, at time.Time) {
	s.t.Helper()
	s.putWith(key, []byte(text), minio.PutObjectOptions{Internal: minio.AdvancedPutOptions{SourceMTime: at}})
}

// putParts stores a multipart object with parts of the given sizes.
func (s *store) putParts(key string, sizes ...int) {
	s.t.Helper()
	core, ctx := minio.Core{Client: s.Client}, s.t.Context()
	id, err := core.NewMultipartUpload(ctx, s.bucket, key, minio.PutObjectOptions{})
	must(s.t, err)
	var parts []minio.CompletePart
	for i, size := range sizes {
		p, err := core.PutObjectPart(ctx, s.bucket, key, id, i+1, bytes.NewReader(random(size)), int64(size), minio.PutObjectPartOptions{DisableContentSha256: true})
		must(s.t, err)
		parts = append(parts, minio.CompletePart{PartNumber: i + 1, ETag: p.ETag})
	}
	_, err = core.CompleteMultipartUpload(ctx, s.bucket, key, id, parts, minio.PutObjectOptions{})
	must(s.t, err)
}

func (s *store) remove(key, version string) {
	s.t.Helper()
	must(s.t, s.RemoveObject(s.t.Context(), s.bucket, key, minio.RemoveObjectOptions{VersionID: version}))
}

func (s *store) tag(key, version, value string) {
	s.t.Helper()
	set, err := tags.MapToObjectTags(map[string]string{"state": value})
	must(s.t, err)
	must(s.t, s.PutObjectTagging(s.t.Context(), s.bucket, key, set, minio.PutObjectTaggingOptions{VersionID: version}))
}

// has checks the current content of keys. An empty text means that the key must be absent.
func (s *store) has(want map[string]string) {
	s.t.Helper()
	for key, text := range want {
		var got []byte
		body, _, _, err := minio.Core{Client: s.Client}.GetObject(s.t.Context(), s.bucket, key, minio.GetObjectOptions{})
		if minio.ToErrorResponse(err).StatusCode != http.StatusNotFound {
			must(s.t, err)
			got, err = io.ReadAll(body)
			must(s.t, err)
			must(s.t, body.Close())
		}
		if string(got) != text {
			s.t.Errorf("%s has the content %.40q, want %.40q", key, got, text)
		}
	}
}

// dump describes every version of the bucket with everything that an import keeps, in the order of the listing.
// Times have whole seconds, because Foci lists no fractions.
func (s *store) dump() (lines []string) {
	s.t.Helper()
	for v := range s.ListObjectsIter(s.t.Context(), s.bucket, minio.ListObjectsOptions{WithVersions: true, Recursive: true}) {
		must(s.t, v.Err)
		line := fmt.Sprintf("%q time=%s latest=%t null=%t", v.Key, v.LastModified.Format(time.RFC3339), v.IsLatest, v.VersionID == "null")
		if !v.IsDeleteMarker {
			line += fmt.Sprintf(" etag=%s size=%d class=%s %s", v.ETag, v.Size, v.StorageClass, s.describe(v.Key, v.VersionID))
		}
		lines = append(lines, line)
	}
	return lines
}

func (s *store) describe(key, version string) string {
	s.t.Helper()
	o := minio.GetObjectOptions{VersionID: version}
	o.Set("X-Amz-Checksum-Mode", "ENABLED")
	body, info, header, err := minio.Core{Client: s.Client}.GetObject(s.t.Context(), s.bucket, key, o)
	must(s.t, err)
	defer body.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, body)
	must(s.t, err)
	text := fmt.Sprintf("content=%x", sum.Sum(nil)[:8])
	kept := []string{"Content-", "Cache-Control", "Expires", "Last-Modified", "X-Amz-Meta-", "X-Amz-Object-Lock-", "X-Amz-Server-Side-Encryption", "X-Amz-Checksum-Sha", "X-Amz-Checksum-Crc32"}
	for _, name := range slices.Sorted(maps.Keys(header)) {
		if slices.ContainsFunc(kept, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			text += fmt.Sprintf(" %s=%q", name, header.Get(name))
		}
	}
	if info.UserTagCount > 0 {
		set, err := s.GetObjectTagging(s.t.Context(), s.bucket, key, minio.GetObjectTaggingOptions{VersionID: version})
		must(s.t, err)
		text += fmt.Sprint(" tags=", set.ToMap())
	}
	return text
}

// wantEqual checks that both stores have the same versions.
func (s *scenario) wantEqual() {
	s.t.Helper()
	if from, to := s.from.dump(), s.to.dump(); !slices.Equal(from, to) || len(from) == 0 {
		s.t.Errorf("the stores differ\nMinIO:\n%s\nFoci:\n%s", strings.Join(from, "\n"), strings.Join(to, "\n"))
	}
}
