package s3

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// A bucket's default encrypts each record that is stored later, but not the chunks that such a record lists.
func TestPlainChunksAreNotReportedAsEncrypted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("reported")
		set := func(s client.BucketSettings) { d.check(d.s.s.Client().SetBucket(t.Context(), "reported", s)) }
		set(client.BucketSettings{Versioning: client.VersioningEnabled})
		large := strings.Repeat("x", foci.MaxPayload+1)
		d.store("/reported/tagged", large)
		d.store("/reported/restored", large)
		d.store("/reported/converted", large)
		d.store("/reported/small", "x")
		upload, err := d.s.s.Upload(foci.Name{Bucket: "reported", Key: "completed"})
		d.check(err)
		_, err = upload.Part(t.Context(), 1, strings.NewReader("x"), 1)
		d.check(err)

		set(client.BucketSettings{Encryption: &client.Encryption{Key: client.DefaultKey}})
		_, err = upload.Complete(t.Context(), nil, client.PutOptions{})
		d.check(err)
		d.want(d.do("DELETE", "/reported/restored?versionId="+versionOf(d.do("DELETE", "/reported/restored", "")), ""), 204, "")
		d.encrypted(d.do("PUT", "/reported/new", large), useS3...)
		d.want(d.do("PUT", "/reported/converted?tagging", "<Tagging><TagSet/></Tagging>"), 200, "")
		d.want(d.do("PUT", "/reported/converted", "", "X-Amz-Copy-Source: /reported/converted"), 200, "")
		_, err = d.s.s.Append(t.Context(), foci.Name{Bucket: "reported", Key: "appended"}, strings.NewReader("x"), 1)
		d.check(err)
		for _, key := range []string{"tagged", "small", "new"} {
			d.want(d.do("PUT", "/reported/"+key+"?tagging", "<Tagging><TagSet>"+tagA+"</TagSet></Tagging>"), 200, "")
		}
		for key, want := range map[string][]string{
			"tagged": nil, "restored": nil, "completed": nil, "small": useS3, "new": useS3, "appended": useS3, "converted": useS3,
		} {
			t.Log(key)
			a := d.encrypted(d.do("HEAD", "/reported/"+key, ""), want...)
			d.encrypted(d.do("GET", "/reported/"+key, ""), want...)
			d.store("/reported/"+key, "newer")
			d.encrypted(d.another().do("GET", "/reported/"+key+"?versionId="+versionOf(a), ""), want...)
		}
	})
}

// A replica encrypts the plain record that a repair delivers, while the other replicas keep their plain copies.
func TestRepairedCopyIsNotReportedAsEncrypted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("repaired")
		setting := client.BucketSettings{Encryption: &client.Encryption{Key: client.DefaultKey}}
		d.check(d.s.s.Client().SetBucket(t.Context(), "repaired", setting))
		n := foci.Name{Bucket: "repaired", Key: "key"}
		d.check(d.cluster.StoreAt(t.Context(), n, record.OpPut, foci.Version{Time: time.Now().UnixNano(), Nonce: 1}, "x"))
		if info, err := d.s.s.Stat(t.Context(), n); err != nil || info.Encryption.IsZero() {
			t.Fatalf("the replica has not encrypted its copy: %+v, %v", info, err)
		}
		d.encrypted(d.holds("/repaired/key", "x"))
	})
}
