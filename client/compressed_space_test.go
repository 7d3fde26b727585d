package client_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcontent"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// writeKind stores content under a name through one of the write paths that compress.
type writeKind func(t *testing.T, s *client.Session, n foci.Name, content []byte)

func putWith(o client.PutOptions) writeKind {
	return func(t *testing.T, s *client.Session, n foci.Name, content []byte) {
		checked(s.Put(t.Context(), n, bytes.NewReader(content), int64(len(content)), o))(t)
	}
}

func putUnknownSize(t *testing.T, s *client.Session, n foci.Name, content []byte) {
	checked(s.Put(t.Context(), n, bytes.NewBuffer(content), -1, client.PutOptions{}))(t)
}

func putInTwoParts(t *testing.T, s *client.Session, n foci.Name, content []byte) {
	u, half := checked(s.Upload(n))(t), len(content)/2
	parts := []client.Part{putPart(t, u, 1, content[:half]), putPart(t, u, 2, content[half:])}
	checked(u.Complete(t.Context(), parts, client.PutOptions{}))(t)
}

// awaitShards waits until the bucket has no full copies left to convert to shards.
// A coded write falls back to full copies if a group is slow.
func (c *compressing) awaitShards(t *testing.T, bucket string) {
	t.Helper()
	testwait.Until(t, patience, "no record waits for erasure coding", func() error {
		r, err := bucketlayout.RedundancyOf(t.Context(), c.s, bucket)
		if err == nil && (r.Scanning || r.WaitingBytes > 0) {
			return fmt.Errorf("the redundancy is %+v", r)
		}
		return err
	})
}

// logGrowth returns the number of bytes that a write adds to the logs of all backends.
func (c *compressing) logGrowth(t *testing.T, write writeKind, s *client.Session, n foci.Name, content []byte) int64 {
	t.Helper()
	before := checked(c.LogBytes())(t)
	write(t, s, n, content)
	c.awaitShards(t, n.Bucket)
	return checked(c.LogBytes())(t) - before
}

func TestCompressionHalvesDiskSpace(t *testing.T) {
	testmain.Slow(t)
	replicatedAndCoded(t, func(t *testing.T, c *compressing) {
		const plainBucket = "plain"
		o := client.BucketOptions{}
		if c.isCoded {
			o.Erasure, o.AcceptLowerRedundancy = "2+1", true
		}
		checked(0, c.s.Client().CreateBucket(t.Context(), plainBucket, o))(t)
		compare := func(key string, write writeKind, size int) {
			content := testcontent.Text(size, 1)
			compressed := c.logGrowth(t, write, c.s, name(key), content)
			plain := c.logGrowth(t, write, c.s, foci.Name{Bucket: plainBucket, Key: key}, content)
			if compressed <= 0 || 2*compressed >= plain {
				t.Errorf("%s: %d bytes take %d bytes on disk, want under half of the plain bucket's %d", key, size, compressed, plain)
			}
			wantContent(t, c.s, key, client.GetOptions{}, content)
		}
		single := putWith(client.PutOptions{})
		compare("put of 64 KiB", single, 64<<10)
		compare("put of 1 MiB", single, 1<<20)
		compare("conditional put", putWith(client.PutOptions{IfAbsent: true}), 64<<10)
		compare("put of unknown size", putUnknownSize, 64<<10)
		compare("multipart upload", putInTwoParts, 1<<20)
		compare("large object", single, foci.MaxPayload+1<<20)

		versioned := client.BucketSettings{Versioning: client.VersioningEnabled}
		c.set(t, versioned)
		checked(0, c.s.Client().SetBucket(t.Context(), plainBucket, versioned))(t)
		compare("version of 64 KiB", single, 64<<10)
		compare("version of 1 MiB", single, 1<<20)
	})
}

func TestWritesThatAreNotCompressed(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		const size, replicas = 128 << 10, 3
		c := newCompressing(t, client.ErasureOff)
		text, key := testcontent.Text(size, 1), client.Encryption{Key: client.DefaultKey}
		for _, tc := range []struct {
			name            string
			setting         client.Compression
			bucket, session client.Encryption
			content         []byte
			isCompressed    bool
		}{
			{name: "text", setting: client.CompressionOn, content: text, isCompressed: true},
			{name: "random", setting: client.CompressionOn, content: random(size, 1)},
			{name: "turned off", setting: client.CompressionOff, content: text},
			{name: "explicit key, on", setting: client.CompressionOn, session: key, content: text},
			{name: "explicit key, all", setting: client.CompressionAll, session: key, content: text, isCompressed: true},
			{name: "customer's key, on", setting: client.CompressionOn, session: customerKey, content: text},
			{name: "customer's key, all", setting: client.CompressionAll, session: customerKey, content: text},
			{name: "default key, on", setting: client.CompressionOn, bucket: key, content: text},
			{name: "default key, all", setting: client.CompressionAll, bucket: key, content: text, isCompressed: true},
		} {
			c.set(t, client.BucketSettings{Compression: tc.setting, Encryption: &tc.bucket})
			writes := map[string]writeKind{"put": putWith(client.PutOptions{}), "parts": putInTwoParts}
			s := peer.With(c.s.With(client.SessionOptions{Encryption: tc.session}), peer.Options{CustomerSealed: tc.session.Customer})
			for kind, write := range writes {
				n := name(tc.name + ", " + kind)
				perReplica := c.logGrowth(t, write, s, n, tc.content) / replicas
				if tc.isCompressed && perReplica > size/2 || !tc.isCompressed && (perReplica < size || perReplica > size*5/4) {
					t.Errorf("%s: a replica stores %d bytes for %d bytes of content; want compression: %v", n.Key, perReplica, size, tc.isCompressed)
				}
				wantContent(t, s, n.Key, client.GetOptions{}, tc.content)
			}
			if tc.session == key { // The key may also be an option of the put.
				perReplica := c.logGrowth(t, putWith(client.PutOptions{Encryption: key}), c.s, name(tc.name), text) / replicas
				if isCompressed := perReplica < size; isCompressed != tc.isCompressed {
					t.Errorf("%s as an option: a replica stores %d bytes for %d bytes of content", tc.name, perReplica, size)
				}
			}
		}
	})
}

func TestQuotaCountsUncompressedContent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		settings := client.BucketSettings{Compression: client.CompressionOn, Quota: &client.Quota{Bytes: 100 << 10}}
		b := newUsageBucket(t, newCluster(t, 1), settings)
		b.store("a", 60<<10) // The content consists of zeros, so its payload is tiny.
		b.wantRefusal(b.put("b", 40<<10+1, client.PutOptions{}))
		b.wantRefusal(b.put("b", 40<<10+1, client.PutOptions{IfAbsent: true}))
		b.wantRefusal(b.put("b", foci.MaxPayload+1, client.PutOptions{}))
		err := b.put("b", 3*foci.MaxPayload, client.PutOptions{})
		want := "the upload of 12MiB does not fit: bucket counted would exceed its quota of 100KiB"
		if got := wire.OverQuotaOf(err).Error(); !strings.HasPrefix(got, want) {
			t.Errorf("the refusal is %q, want %q", got, want)
		}
		b.store("b", 40<<10)
	})
}
