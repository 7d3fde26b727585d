package console

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/filesys/volume"
)

func TestBucketCompression(t *testing.T) {
	t.Parallel()
	runOnConsoles(t, 1, map[string]consoleTest{
		"settings":    withThreeConsoles(bucketTest.compressionSettings),
		"stored size": withThreeConsoles(bucketTest.storedSize),
		"default":     withThreeConsoles(bucketTest.compressionDefault),
	})
}

func (b bucketTest) wantCompression(t *testing.T, bucket string, want client.Compression) {
	t.Helper()
	if got := b.admin.client.Bucket(bucket).Compression; got != want {
		t.Fatalf("bucket %s has the compression %q, want %q", bucket, got, want)
	}
}

func (b bucketTest) compressionSettings(t *testing.T) {
	path := b.add(t, "logs", client.BucketSettings{})
	form := func(compress string) url.Values {
		return bucketValues(untouchedForm(t, b.admin.get(t, path)), "compress", compress)
	}
	b.admin.post(t, path, form("zstd")).want(t, http.StatusOK, `id="compress-error"`)
	b.reader.post(t, path, form("on")).want(t, http.StatusForbidden)
	b.admin.post(t, path, form("on")).want(t, http.StatusSeeOther)
	b.wantCompression(t, "logs", client.CompressionOn)
	b.reader.await(t, path, `name="compress" disabled`, `value="on" selected`)
	b.admin.get(t, "/buckets").want(t, http.StatusOK, "Compressed</span>")

	b.admin.post(t, path, form("all")).want(t, http.StatusOK, `id="confirm"`, "reveal something")
	b.admin.confirm(t, path, form("all")).want(t, http.StatusSeeOther)
	b.wantCompression(t, "logs", client.CompressionAll)
	b.admin.post(t, path, form("")).want(t, http.StatusSeeOther)
	b.wantCompression(t, "logs", "")
}

func (b bucketTest) storedSize(t *testing.T) {
	content := strings.Repeat("a line of a log\n", 4096)
	path := b.add(t, "sized", client.BucketSettings{})
	b.put(t, foci.Name{Bucket: "sized", Key: "plain"}, content)
	b.admin.await(t, path, "64 KiB").wantNot(t, "Stored size")
	b.admin.get(t, "/buckets").wantNot(t, " stored)")

	b.set(t, "sized", client.BucketSettings{Compression: client.CompressionOn})
	b.put(t, foci.Name{Bucket: "sized", Key: "compressed"}, content)
	b.admin.await(t, path, "128 KiB", "Stored size")
	b.admin.await(t, "/buckets", " stored)")
}

func (b bucketTest) compressionDefault(t *testing.T) {
	const path = "/buckets/new"
	if err := bucketlayout.SetDefaultCompression(t.Context(), b.admin.client, client.CompressionOn, "a test"); err != nil {
		t.Fatal(err)
	}
	b.admin.get(t, path).want(t, http.StatusOK, `value="on" selected`)
	for name, want := range map[string]client.Compression{"text": client.CompressionOn, "video": ""} {
		b.admin.post(t, path, bucketValues(nil, "bucket", name, "group", "1", "compress", string(want))).want(t, http.StatusSeeOther)
		b.wantCompression(t, name, want)
	}
	if err := volume.Create(t.Context(), b.admin.client, "home", volume.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	b.admin.await(t, "/filesystems", "<dt>Compression</dt><dd>on</dd>")
}
