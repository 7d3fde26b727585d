package s3

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

func TestFileSystemRefusesChanges(t *testing.T) {
	t.Parallel()
	d, ctx := newDoor(t), t.Context()
	fs := d.s.s.With(client.SessionOptions{FileSystem: client.FileSystemData})
	name, asFileSystem := foci.Name{Bucket: "mounted", Key: "super"}, client.BucketOptions{FileSystem: true}
	if err := fs.Client().CreateBucket(ctx, name.Bucket, asFileSystem); err != nil {
		t.Fatal(err)
	}
	if _, err := fs.Put(ctx, name, strings.NewReader("block"), 5, client.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	const source = "X-Amz-Copy-Source: /mounted/super"
	for _, r := range [][]string{
		{"PUT", "/mounted/super", "new"},
		{"PUT", "/mounted/copy", "", source},
		{"DELETE", "/mounted/super", ""},
		{"POST", "/mounted?delete", "<Delete><Object><Key>super</Key></Object></Delete>"},
		{"PUT", "/mounted/super?tagging", "<Tagging><TagSet></TagSet></Tagging>"},
		{"POST", "/mounted/large?uploads", ""},
		{"PUT", "/mounted/large?uploadId=a&partNumber=1", "part"},
		{"POST", "/mounted/large?uploadId=a", "<CompleteMultipartUpload/>"},
		{"PUT", "/mounted?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"},
		{"PUT", "/mounted?lifecycle", "<LifecycleConfiguration/>"},
		{"DELETE", "/mounted", ""},
	} {
		d.want(d.do(r[0], r[1], r[2], r[3:]...), 403, "use foci mount mounted DIR")
	}
	d.want(d.do("GET", "/mounted/super", ""), 200, "block")
	d.bucket("mounted-copy")
	d.want(d.do("PUT", "/mounted-copy/a", "", source), 200, "")

	if _, err := fs.Remove(ctx, name); err != nil {
		t.Fatal(err)
	}
	if err := fs.Client().RemoveBucket(ctx, name.Bucket, asFileSystem); err != nil {
		t.Fatal(err)
	}
	d.bucket("mounted")
	d.want(d.do("PUT", "/mounted/super", "new"), 200, "")
}

func TestRefusedOperationsExist(t *testing.T) {
	for name := range changesObjects {
		if _, ok := handlers[name]; !ok {
			t.Errorf("the gateway has no operation %s", name)
		}
	}
}
