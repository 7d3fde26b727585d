package erasure

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
)

func name(key string) foci.Name { return foci.Name{Bucket: bucket, Key: key} }

// content returns incompressible bytes that depend only on the seed.
func content(seed string, size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(seed))).Read(b) // never fails
	return b
}

// codedRecords returns how many records of a write are stored as shards.
func codedRecords(size int) int64 {
	if size <= record.MinCoded {
		return 0
	}
	n := int64(size / foci.MaxPayload)
	if size%foci.MaxPayload > record.MinCodedChunk {
		n++
	}
	return n
}

// put stores a new object.
func (c *cluster) put(key string, size int) {
	c.t.Helper()
	b := content(key, size)
	_, err := c.session.Put(c.t.Context(), name(key), bytes.NewReader(b), int64(size), client.PutOptions{})
	must(c.t, err)
	c.objects[key], c.records = b, c.records+codedRecords(size)
}

func (c *cluster) append(key string, size int) {
	c.t.Helper()
	b := content(fmt.Sprint(key, len(c.objects[key])), size)
	_, err := c.session.Append(c.t.Context(), name(key), bytes.NewReader(b), int64(size))
	must(c.t, err)
	c.objects[key], c.records = append(c.objects[key], b...), c.records+codedRecords(size)
}

// fill stores objects of all shapes: replicated, one chunk, several chunks, a replicated last chunk, and appends.
func (c *cluster) fill() {
	c.t.Helper()
	c.put("small", 1000)
	c.put("one chunk", 1<<20+1)
	c.put("two chunks", foci.MaxPayload+5000)
	c.put("short tail", foci.MaxPayload+3)
	c.put("log", 300<<10)
	c.append("log", 10)
	c.append("log", 400<<10)
}

// read returns a range of an object. A length of 0 selects the rest. After an error, read also returns the bytes so far.
func (c *cluster) read(s *client.Session, key string, offset, length int) ([]byte, error) {
	o, err := s.Get(c.t.Context(), name(key), client.GetOptions{Offset: int64(offset), Length: int64(length)})
	if err != nil {
		return nil, err
	}
	defer o.Close()
	return io.ReadAll(o)
}

// compare reads every object, and a range of it that spans two shards.
func (c *cluster) compare(when string) {
	c.t.Helper()
	for key, all := range c.objects {
		middle := min(len(all), foci.MaxPayload) / 2
		for _, r := range [][2]int{{0, len(all)}, {middle - 100, 200}} {
			if got, err := c.read(c.session, key, r[0], r[1]); err != nil || !bytes.Equal(got, all[r[0]:][:r[1]]) {
				c.t.Fatalf("%s: %d bytes of %q from offset %d differ from the %d bytes that were written: %v", when, len(got), key, r[0], r[1], err)
			}
		}
	}
}
