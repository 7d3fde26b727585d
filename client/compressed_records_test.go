package client_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/compress"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcontent"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// compressing is a cluster of three nodes whose bucket compresses. Its session waits for every group.
type compressing struct {
	*cluster
	s       *client.Session
	isCoded bool
}

// newCompressing creates the bucket with an erasure code or [client.ErasureOff]. Anti-entropy is off, because its repairs
// would hide a missing record. Compaction is off, because tests measure the growth of the logs.
func newCompressing(t *testing.T, code string) *compressing {
	t.Helper()
	c := &compressing{isCoded: code != client.ErasureOff}
	c.cluster = newClusterWith(t, 3, func(_ int, cfg *node.Config) { cfg.CompareEvery, cfg.ScrubRate, cfg.NoCompaction = -1, 1<<40, true })
	c.s = c.dial(client.SessionOptions{Ack: foci.All, Timeout: patience})
	o := client.BucketOptions{Compression: client.CompressionOn, Erasure: code, AcceptLowerRedundancy: c.isCoded}
	checked(0, c.s.Client().CreateBucket(t.Context(), name("").Bucket, o))(t)
	return c
}

// replicatedAndCoded runs a test once with a replicated bucket and once with a coded bucket.
func replicatedAndCoded(t *testing.T, test func(t *testing.T, c *compressing)) {
	t.Parallel()
	for label, code := range map[string]string{"replicated": client.ErasureOff, "coded": "2+1"} {
		t.Run(label, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				test(t, newCompressing(t, code))
			})
		})
	}
}

func (c *compressing) set(t *testing.T, s client.BucketSettings) {
	t.Helper()
	checked(0, c.s.Client().SetBucket(t.Context(), name("").Bucket, s))(t)
}

// putSamples stores an object for each read path, and returns the content by key.
func (c *compressing) putSamples(t *testing.T) map[string][]byte {
	t.Helper()
	samples := map[string][]byte{
		"one block":     testcontent.Text(compress.MinSize, 1),
		"inline":        testcontent.Text(3*compress.Block+1, 2),
		"short payload": testcontent.Text(1<<20, 3),  // The payload fits into a version response, and the content does not.
		"long payload":  testcontent.Mixed(1<<20, 4), // The payload exceeds 256 KiB.
		"chunks":        slices.Concat(testcontent.Text(foci.MaxPayload, 5), testcontent.Mixed(700<<10, 6)),
	}
	var size int64
	for key, content := range samples {
		put(t, c.s, key, content)
		size += int64(len(content))
	}
	if stored := checked(c.LogBytes())(t); stored > size*5/4 {
		t.Fatalf("the logs have %d bytes for %d bytes of content, so the content is not compressed", stored, size)
	}
	return samples
}

// wantRanges reads each object completely, and in ranges around the boundaries of blocks and chunks.
func wantRanges(t *testing.T, s *client.Session, objects map[string][]byte) {
	t.Helper()
	for key, content := range objects {
		wantContent(t, s, key, client.GetOptions{}, content)
		obj, size := open(t, s, key, client.OpenOptions{}), int64(len(content))
		for _, offset := range []int64{0, compress.Block - 1, compress.Block, 256<<10 - 1, size / 2, foci.MaxPayload - 1, size - 1} {
			for _, length := range []int64{1, 2, compress.Block, 2*compress.Block + 1} {
				if offset >= size {
					continue
				}
				want := content[offset:min(size, offset+length)]
				wantContent(t, s, key, client.GetOptions{Offset: offset, Length: length}, want)
				got := make([]byte, len(want))
				if n, err := obj.ReadAt(got, offset); n != len(want) || err != nil && !errors.Is(err, io.EOF) || !bytes.Equal(got, want) {
					t.Fatalf("%s: ReadAt of %d bytes at %d returned %d bytes %.20q, want %.20q: %v", key, len(want), offset, n, got, want, err)
				}
			}
		}
	}
}

func TestCompressedRanges(t *testing.T) {
	replicatedAndCoded(t, func(t *testing.T, c *compressing) {
		samples := c.putSamples(t)
		wantRanges(t, c.s, samples)
		c.set(t, client.BucketSettings{Compression: client.CompressionOff})
		c.stop(0)
		wantRanges(t, c.dial(client.SessionOptions{Timeout: patience}), samples)
	})
}

func TestEditsOfCompressedObjects(t *testing.T) {
	testmain.Slow(t)
	replicatedAndCoded(t, func(t *testing.T, c *compressing) {
		appendsToCompressed(t, c, "inline", testcontent.Text(100<<10, 1))
		if !c.isCoded { // A coded bucket stores this content as a chunk, which Void cannot join with appends.
			appendsToCompressed(t, c, "long", testcontent.Mixed(700<<10, 2))
		}
		c.set(t, client.BucketSettings{Versioning: client.VersioningEnabled})
		editsCompressedVersions(t, c, "inline versions", 100<<10)
		editsCompressedVersions(t, c, "long versions", 700<<10)
		repeatsLockedVersions(t, c)
	})
}

func appendsToCompressed(t *testing.T, c *compressing, key string, base []byte) {
	want := func(tail string) {
		t.Helper()
		content, offset := slices.Concat(base, []byte(tail)), int64(len(base)-3)
		wantContent(t, c.s, key, client.GetOptions{}, content)
		wantContent(t, c.s, key, client.GetOptions{Offset: offset, Length: 5}, content[offset:offset+5])
	}
	put(t, c.s, key, base)
	appended(t, c.s, key, "first")
	second := appended(t, c.s, key, "second")
	want("firstsecond")
	voided(t, c.s, key, second)
	want("first")
	update := updated(t, c.s, key, add("third"))
	want("firstthird")
	appended(t, c.s, key, "fourth")
	updated(t, c.s, key, add("fifth"))
	want("firstthirdfourthfifth")
	wantContent(t, c.s, key, client.GetOptions{Version: update.Version}, slices.Concat(base, []byte("firstthird")))
}

func editsCompressedVersions(t *testing.T, c *compressing, key string, size int) {
	var ids []client.VersionID
	var contents [][]byte
	for i := range 3 {
		contents = append(contents, testcontent.Mixed(size+i, uint64(i)))
		ids = append(ids, put(t, c.s, key, contents[i]).VersionID)
	}
	for i, id := range ids {
		meta := fmt.Appendf(nil, `{"number":%d}`, i)
		checked(c.s.SetMeta(t.Context(), name(key), id, func([]byte) ([]byte, error) { return meta, nil }))(t)
		if v := checked(c.s.StatVersion(t.Context(), name(key), id))(t); v.Size != int64(size+i) || !bytes.Equal(v.Meta, meta) {
			t.Errorf("version %d has %d bytes and the metadata %q, want %d bytes and %q", i, v.Size, v.Meta, size+i, meta)
		}
		wantContent(t, c.s, key, client.GetOptions{VersionID: id}, contents[i])
	}
	for i := len(ids) - 1; i > 0; i-- {
		checked(c.s.DeleteVersion(t.Context(), name(key), ids[i]))(t)
		wantContent(t, c.s, key, client.GetOptions{}, contents[i-1])
	}
}

// repeatsLockedVersions repeats the import of locked versions after the setting has changed, as a mirror does after a crash.
func repeatsLockedVersions(t *testing.T, c *compressing) {
	c.set(t, client.BucketSettings{ObjectLock: &client.BucketLock{}})
	for i, next := range []client.Compression{client.CompressionOff, client.CompressionOn} {
		content := testcontent.Text(100<<10, uint64(i))
		o := client.PutVersionOptions{ID: pastID(i + 1), Lock: client.ObjectLock{LegalHold: true}}
		if !checked(putVersion(t, c.s, "locked", content, o))(t) {
			t.Fatalf("version %d was not stored", i)
		}
		c.set(t, client.BucketSettings{Compression: next})
		if checked(putVersion(t, c.s, "locked", content, o))(t) {
			t.Errorf("version %d was stored again with compression %s", i, next)
		}
		o.Written = pastID(9)
		if _, err := putVersion(t, c.s, "locked", testcontent.Text(100<<10, 9), o); !errors.Is(err, foci.ErrLocked) {
			t.Errorf("replacing the locked version %d returned %v, want a refusal", i, err)
		}
		wantContent(t, c.s, "locked", client.GetOptions{VersionID: textOf(o.ID)}, content)
	}
}

func TestReadRepairOfCompressedRecords(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		c := newCompressing(t, client.ErasureOff)
		// This put ensures that node 2 is in quorum before forget copies its directory. Otherwise the restarted node 2 would
		// need a response from node 0, which the test stops.
		put(t, c.s, "first", []byte("first"))
		objects := map[string][]byte{"inline": testcontent.Text(100<<10, 1), "long": testcontent.Mixed(1<<20, 2)}
		c.forget(2, func() {
			for key, content := range objects {
				put(t, c.s, key, content)
			}
		})
		alone := c.dial(client.SessionOptions{Read: foci.One, Timeout: patience})
		c.stop(0) // Every quorum then includes the node that lacks the records.
		quorum := c.dial(client.SessionOptions{Timeout: patience})
		for key, content := range objects {
			wantContent(t, quorum, key, client.GetOptions{}, content)
		}
		c.stop(1)
		for key, content := range objects {
			wantContent(t, alone, key, client.GetOptions{}, content)
		}
	})
}

// TestCompressedRecordsSurviveLostDisks replaces two disks, and finally reads from only those disks.
func TestCompressedRecordsSurviveLostDisks(t *testing.T) {
	testmain.Slow(t)
	replicatedAndCoded(t, func(t *testing.T, c *compressing) {
		samples := c.putSamples(t)
		awaitKeepers(t, c.s.Client())
		for i := range 2 {
			c.refill(t, i)
			testwait.Until(t, patience, "every group has its copies and shards", func() error {
				r, err := bucketlayout.RedundancyOf(t.Context(), c.s, name("").Bucket)
				if err == nil && (r.Scanning || r.MissingShards > 0 || r.UnavailableBackends > 0) {
					return fmt.Errorf("the redundancy is %+v", r)
				}
				return err
			})
		}
		c.stop(0)
		indexes := checked(filepath.Glob(filepath.Join(c.Dir(0), "*", "index")))(t)
		if len(indexes) != 1 {
			t.Fatalf("the node has the indexes %q, want one", indexes)
		}
		checked(0, os.RemoveAll(indexes[0]))(t)
		c.start(0)
		c.wantCleanScrub(t)
		c.stop(2)
		wantRanges(t, c.dial(client.SessionOptions{Timeout: patience}), samples)
	})
}

// wantCleanScrub scrubs all backends, and fails if a scrub finds a fault.
func (c *compressing) wantCleanScrub(t *testing.T) {
	t.Helper()
	conn := c.dialWith(client.Config{})
	var reports []report.ScrubReport
	await := func(what string, holds func(report.ScrubReport) bool) {
		testwait.Until(t, patience, what, func() error {
			nodes, err := topology.Scrubs(t.Context(), conn, false)
			reports = nil
			for _, n := range nodes {
				if n.Is != nil && len(*n.Is) == 1 && holds((*n.Is)[0]) {
					reports = append(reports, (*n.Is)[0])
				}
			}
			if err == nil && len(reports) < len(c.Nodes) {
				return fmt.Errorf("only these backends are ready: %+v", reports)
			}
			return err
		})
	}
	await("every backend can be scrubbed", func(r report.ScrubReport) bool { return r.Error == "" })
	checked(topology.Scrubs(t.Context(), conn, true))(t)
	await("every scrub has ended", func(r report.ScrubReport) bool { return !r.Asked && !r.Ended.IsZero() })
	for _, r := range reports {
		if r.Records == 0 || r.Found > 0 || len(r.Bad) > 0 || r.IndexWrong != "" {
			t.Errorf("a scrub reports %+v, want verified records and no faults", r)
		}
	}
}

// The offsets of the first block's length and checksum in a compressed payload.
const (
	firstBlockLength   = 5
	firstBlockChecksum = 9
)

// withBlock returns the payload for content of one block, with the given frame in place of that block.
func withBlock(content, frame []byte) []byte {
	table := compress.Payload(content, make([]byte, len(content)))[:compress.TableLength(compress.Block)]
	binary.LittleEndian.PutUint32(table[firstBlockLength:], uint32(len(frame)))
	return append(table, frame...)
}

// TestForgedCompressedPayloads stores payloads whose tables are valid, so that only a reader can detect the forgery.
func TestForgedCompressedPayloads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCompressing(t, client.ErasureOff)
		store := func(key string, size int, payload []byte) {
			v := foci.Version{Time: time.Now().UnixNano(), Nonce: 1}
			e := record.Entry{Op: record.OpPut, Version: v, Size: uint64(size), Compressed: uint32(len(payload))}
			checked(0, c.Store(t.Context(), name(key), e, payload))(t)
		}
		frameOf := func(content []byte) []byte { return compress.Encode(make([]byte, len(content)), content) }
		text, zeros := testcontent.Text(compress.Block, 1), make([]byte, compress.Block)
		store("genuine", compress.Block, withBlock(text, frameOf(text)))
		wantContent(t, c.s, "genuine", client.GetOptions{}, text)

		long := compress.Payload(testcontent.Mixed(1<<20, 2), make([]byte, 1<<20))
		long[firstBlockChecksum] ^= 1
		for key, forged := range map[string]struct {
			size    int
			payload []byte
		}{
			"another block":     {compress.Block, withBlock(text, frameOf(testcontent.Text(compress.Block, 2)))},
			"too short":         {compress.Block, withBlock(text, frameOf(text[:compress.Block-1]))},
			"one byte too long": {compress.Block, withBlock(zeros, frameOf(make([]byte, compress.Block+1)))},
			"far too long":      {compress.Block, withBlock(zeros, frameOf(make([]byte, 8<<20)))},
			"not a frame":       {compress.Block, withBlock(text, text[:1000])},
			"wrong checksum":    {1 << 20, long},
		} {
			store(key, forged.size, forged.payload)
			var got []byte
			r, err := c.s.Get(t.Context(), name(key), client.GetOptions{})
			if err == nil {
				got, err = io.ReadAll(r)
				_ = r.Close() // The read has already failed.
			}
			if !errors.Is(err, foci.Corrupt) || len(got) > 0 {
				t.Errorf("%s: Get returned %d bytes and %v, want no bytes and Corrupt", key, len(got), err)
			}
			if n, err := open(t, c.s, key, client.OpenOptions{}).ReadAt(make([]byte, 10), 5); !errors.Is(err, foci.Corrupt) || n > 0 {
				t.Errorf("%s: ReadAt returned %d bytes and %v, want no bytes and Corrupt", key, n, err)
			}
		}
	})
}

// rewrittenFile is a file whose content changes after it has been read once.
type rewrittenFile struct {
	first, later []byte
	served       atomic.Int64
}

func (f *rewrittenFile) ReadAt(p []byte, offset int64) (int, error) {
	content := f.first
	if f.served.Load() >= int64(len(f.first)) {
		content = f.later
	}
	n, err := bytes.NewReader(content).ReadAt(p, offset)
	f.served.Add(int64(n))
	return n, err
}

func TestSourceChangesAfterCompression(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		c := newCompressing(t, client.ErasureOff)
		putFile := func(key string, f *rewrittenFile) error {
			size := int64(len(f.first))
			return failed(c.s.Put(t.Context(), name(key), io.NewSectionReader(f, 0, size), size, client.PutOptions{}))
		}
		for key, size := range map[string]int{"record": 100 << 10, "chunks": foci.MaxPayload + 100<<10} {
			f := &rewrittenFile{first: testcontent.Text(size, 1), later: testcontent.Text(size, 2)}
			checked(0, putFile(key, f))(t)
			wantContent(t, c.s, key, client.GetOptions{}, f.first)
			if served := f.served.Load(); served != int64(size) {
				t.Errorf("%s: the put has read %d bytes of a file with %d bytes, so a resend could carry other bytes", key, served, size)
			}
		}

		// Incompressible content is read again for each attempt, so the put may fail.
		f := &rewrittenFile{first: random(100<<10, 1), later: random(100<<10, 2)}
		putErr := putFile("random", f)
		got, err := read(t.Context(), c.s, "random")
		if isAbsent := putErr != nil && errors.Is(err, foci.NotFound); !isAbsent && (err != nil || !bytes.Equal(got, f.first)) {
			t.Errorf("the put returned %v, and a get returned %d bytes and %v; want the first content or no object", putErr, len(got), err)
		}
	})
}

// Replicas send a table without verifying it, so the reader must get past a damaged table by itself.
func TestRangeSurvivesDamagedTable(t *testing.T) {
	testmain.Slow(t)
	replicatedAndCoded(t, func(t *testing.T, c *compressing) {
		content := testcontent.Mixed(foci.MaxPayload+1, 1)
		put(t, c.s, "chunks", content)
		c.awaitShards(t, name("").Bucket) // Otherwise a node could append a shard while the test rewrites the segment.
		table := compress.Payload(content[:foci.MaxPayload], make([]byte, foci.MaxPayload))[:compress.TableLength(foci.MaxPayload)]
		const block, row = 40, 12
		flipped := 0
		for node := range 3 {
			c.damage(node, func(segment []byte) int {
				if at := bytes.Index(segment, table); at >= 0 && flipped < 2 { // One copy stays intact. Only one shard has the table.
					segment[at+firstBlockChecksum+block*row] ^= 1
					flipped++
				}
				return 1
			})
		}
		if flipped == 0 {
			t.Fatal("no table was found")
		}
		for range 6 {
			offset := int64(block*compress.Block + 5)
			wantContent(t, c.dial(client.SessionOptions{Timeout: patience}), "chunks", client.GetOptions{Offset: offset, Length: 100}, content[offset:][:100])
		}
	})
}
