package s3clients

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestMinIO(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c, err := minio.New(endpoint, &minio.Options{Creds: credentials.NewStaticV4(pair.AccessKey, pair.SecretKey, ""), TrailingHeaders: true})
	if err != nil {
		t.Fatal(err)
	}
	const bucket = "minio-sdk"
	if err := c.MakeBucket(ctx, bucket, minio.MakeBucketOptions{Region: "anywhere"}); err != nil {
		t.Fatal(err)
	}
	get := func(key string, want []byte) {
		t.Helper()
		o, err := c.GetObject(ctx, bucket, key, minio.GetObjectOptions{Checksum: true})
		if err != nil {
			t.Fatal(err)
		}
		defer o.Close()
		got, err := io.ReadAll(o)
		same(t, key, got, want, err)
	}
	partSize := testmain.Size(minPart, 16<<20)
	small, large := random(70_000), random(testmain.Size(1, 2)*partSize+partSize/4)
	for name, o := range map[string]minio.PutObjectOptions{
		"plain": {}, "md5": {SendContentMd5: true}, "streamed": {DisableContentSha256: true}, "crc32c": {Checksum: minio.ChecksumCRC32C}, "crc32": {Checksum: minio.ChecksumCRC32},
		"crc64": {Checksum: minio.ChecksumCRC64NVME}, "sha256": {Checksum: minio.ChecksumSHA256}, "sha1": {Checksum: minio.ChecksumSHA1}, "tags": {UserTags: map[string]string{"a": "1"}},
	} {
		if _, err := c.PutObject(ctx, bucket, name, bytes.NewReader(small), int64(len(small)), o); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		get(name, small)
		o.PartSize = uint64(partSize)
		if _, err := c.PutObject(ctx, bucket, name+"/large", bytes.NewReader(large), int64(len(large)), o); err != nil {
			t.Errorf("%s, in parts: %v", name, err)
			continue
		}
		get(name+"/large", large)
	}
	if _, err := c.PutObject(ctx, bucket, "unknown", iotest.HalfReader(bytes.NewReader(large)), -1, minio.PutObjectOptions{PartSize: 5 << 20}); err != nil {
		t.Fatal(err)
	}
	get("unknown", large)
	if _, err := c.ComposeObject(ctx, minio.CopyDestOptions{Bucket: bucket, Object: "composed"}, minio.CopySrcOptions{Bucket: bucket, Object: "unknown"}, minio.CopySrcOptions{Bucket: bucket, Object: "plain"}); err != nil {
		t.Fatal(err)
	}
	get("composed", append(bytes.Clone(large), small...))
	var keys []string
	for o := range c.ListObjects(ctx, bucket, minio.ListObjectsOptions{Recursive: true}) {
		if o.Err != nil {
			t.Fatal(o.Err)
		}
		keys = append(keys, o.Key)
	}
	if len(keys) != 20 {
		t.Errorf("%d keys: %s", len(keys), strings.Join(keys, " "))
	}
	if err := c.RemoveBucketWithOptions(ctx, bucket, minio.RemoveBucketOptions{}); err == nil {
		t.Error("a bucket with objects was removed")
	}
}
