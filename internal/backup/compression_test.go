package backup

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// compressible returns n bytes of numbered lines.
func compressible(n int, label string) []byte {
	var b []byte
	for i := 0; len(b) < n; i++ {
		b = fmt.Appendf(b, "%s: this is line %d of a text that compresses well\n", label, i)
	}
	return b[:n]
}

// compressedRecords returns the number of compressed records and chunks that a backup has for each bucket.
func compressedRecords(t *testing.T, from Source) map[string]int {
	t.Helper()
	counts := map[string]int{}
	for i, u := range from.units() {
		if u.fileSystem != "" {
			continue
		}
		must(t, from.records(t.Context(), i, nil, func(r *record.Record) error {
			if r.IsCompressed() {
				counts[r.Name.Bucket]++
			}
			return nil
		}))
	}
	return counts
}

func wantCompression(t *testing.T, c *client.Client, want map[string]layout.Compression) {
	t.Helper()
	for bucket, setting := range want {
		if got := peer.Of(c).Layout().Buckets[bucket].Compression; got != setting {
			t.Errorf("bucket %s has the compression %q, want %q", bucket, got, setting)
		}
	}
}

// contentOf returns the current content of a bucket's objects.
func contentOf(t *testing.T, c *client.Client, bucket string) map[string]string {
	t.Helper()
	return stateOf(t, c.Session(client.SessionOptions{}), bucket).content
}

// fillCompressed creates a bucket for each setting, and returns the minimum number of compressed records in each bucket.
func fillCompressed(t *testing.T, c *client.Client) map[string]int {
	t.Helper()
	ctx, s := t.Context(), c.Session(client.SessionOptions{})
	for _, bucket := range []string{"books", "former"} {
		must(t, c.CreateBucket(ctx, bucket, client.BucketOptions{Compression: client.CompressionOn}))
	}
	put(t, s, key("small"), compressible(20_000, "small"))
	check[client.Result](t)(s.Append(ctx, key("small"), strings.NewReader("tail"), 4))
	put(t, s, key("large"), compressible(foci.MaxPayload+100_000, "large")) // It has two chunks.
	put(t, s, key("random"), random(20_000, 1))

	put(t, s, foci.Name{Bucket: "former", Key: "text"}, compressible(20_000, "former"))
	must(t, c.SetBucket(ctx, "former", client.BucketSettings{Compression: client.CompressionOff}))

	must(t, c.CreateBucket(ctx, "vault", client.BucketOptions{Compression: client.CompressionAll}))
	must(t, c.SetBucket(ctx, "vault", client.BucketSettings{Versioning: client.VersioningEnabled, Encryption: &namedKey}))
	for _, label := range []string{"first", "second"} {
		put(t, s, foci.Name{Bucket: "vault", Key: "versions"}, compressible(100_000, label))
	}
	put(t, s, foci.Name{Bucket: "plain", Key: "text"}, compressible(20_000, "plain"))
	return map[string]int{"books": 3, "former": 1, "vault": 2}
}

func TestBackupOfCompressedBuckets(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, c := start(t, 1)
		ctx, s := t.Context(), c.Session(client.SessionOptions{})
		compressed := fillCompressed(t, c)
		from := backUp(t, c)
		if got := compressedRecords(t, from); !maps.EqualFunc(got, compressed, func(n, least int) bool { return n >= least }) {
			t.Fatalf("the backup has the compressed records %v, want at least %v", got, compressed)
		}
		check[Report](t)(VerifySource(ctx, from, Options{}))

		_, to := start(t, 1)
		must(t, bucketlayout.SetDefaultCompression(ctx, to, client.CompressionAll, ""))
		check[Report](t)(RestoreFrom(ctx, to, from, Options{}))
		wantCompression(t, to, map[string]layout.Compression{"books": "on", "former": "", "vault": "all", "plain": ""})
		for _, bucket := range []string{"books", "former", "plain"} {
			same(t, bucket, c, to)
		}
		if got, want := versionsOf(t, to.Session(client.SessionOptions{}), "vault"), versionsOf(t, s, "vault"); !slices.Equal(got, want) {
			t.Errorf("the restored versions are %q, want %q", got, want)
		}
		restoreAcrossSettings(t, c, from, "copy")
		if got := compressedRecords(t, backUp(t, c)); got["copy-plain"] != 0 || got["copy-on"] < 1 || got["copy-vault"] < 2 {
			t.Errorf("the restored buckets have the compressed records %v", got)
		}
	})
}

// restoreAcrossSettings restores parts of the backup of fillCompressed into buckets whose names begin with kind.
func restoreAcrossSettings(t *testing.T, c *client.Client, from Source, kind string) {
	t.Helper()
	s, plain, on, vault := c.Session(client.SessionOptions{}), kind+"-plain", kind+"-on", kind+"-vault"
	want := contentOf(t, c, "books")
	want["own"] = "stays"
	put(t, s, foci.Name{Bucket: plain, Key: "own"}, []byte("stays"))
	restorePart(t, c, from, Request{Selection: Selection{Bucket: "books", Key: "large"}, ToBucket: plain}, 1, 0)
	restorePart(t, c, from, Request{Selection: books, ToBucket: plain}, 2, 0)
	if !maps.Equal(contentOf(t, c, plain), want) {
		t.Errorf("%s: the plain copy of a compressed bucket has other content", kind)
	}
	restorePart(t, c, from, Request{Selection: books}, 0, 0) // The comparison finds the same content.

	must(t, c.CreateBucket(t.Context(), on, client.BucketOptions{Compression: client.CompressionOn}))
	restorePart(t, c, from, Request{Selection: Selection{Bucket: "plain"}, ToBucket: on}, 1, 0)
	if !maps.Equal(contentOf(t, c, on), contentOf(t, c, "plain")) {
		t.Errorf("%s: the compressed copy of a plain bucket has other content", kind)
	}

	restorePart(t, c, from, Request{Selection: Selection{Bucket: "vault"}, ToBucket: vault}, 1, 0)
	if got, want := versionsOf(t, s, vault), versionsOf(t, s, "vault"); !slices.Equal(got, want) {
		t.Errorf("%s: the copied versions are %q, want %q", kind, got, want)
	}
	wantCompression(t, c, map[string]layout.Compression{plain: "", on: "on", vault: "all"})
}

func TestBackupOfCompressedCodedBucketAndFileSystem(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, c := start(t, 3)
		ctx, s := t.Context(), c.Session(client.SessionOptions{})
		coded := client.BucketOptions{Erasure: "2+1", AcceptLowerRedundancy: true, Compression: client.CompressionOn}
		must(t, c.CreateBucket(ctx, "books", coded))
		put(t, s, key("put"), compressible(200_000, "put"))
		put(t, s, key("chunk"), compressible(600_000, "chunk"))
		coded.Compression = client.CompressionOff
		must(t, c.CreateBucket(ctx, "films", coded))
		must(t, volume.Create(ctx, c, home, volume.CreateOptions{Mode: 0o777, Compression: client.CompressionOn}))
		m, file := mountHome(t, c), compressible(200_000, "file")
		must(t, m.WriteFile("file", file, 0o644))
		must(t, m.Close())

		from := backUp(t, c)
		if got := compressedRecords(t, from); got["books"] < 2 {
			t.Fatalf("the backup has the compressed records %v", got)
		}
		_, to := start(t, 3)
		must(t, bucketlayout.SetDefaultCompression(ctx, to, client.CompressionAll, ""))
		check[Report](t)(RestoreFrom(ctx, to, from, Options{}))
		check[PartReport](t)(RestorePart(ctx, to, from, Request{Selection: Selection{Bucket: home}, ToBucket: "second"}, Options{}))
		wantCompression(t, to, map[string]layout.Compression{"books": "on", "films": "", home: "on", "second": "on"})
		if to.Bucket("books").Erasure == nil || !maps.Equal(contentOf(t, to, "books"), contentOf(t, c, "books")) {
			t.Error("the restored bucket has no erasure code, or has other content")
		}
		requireClean(t, to)
		if got, err := mountHome(t, to).ReadFile("file"); err != nil || !bytes.Equal(got, file) {
			t.Errorf("the restored file has %d bytes, %v", len(got), err)
		}
	})
}
