package clustercmd_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// sealedSegment returns the path of a sealed segment of the third node. A start does not open that segment, because it is
// neither the oldest nor the newest.
func (c *faultyCluster) sealedSegment() string {
	const size = 64 << 10 // Compaction would remove a segment with little content.
	text := strings.Repeat("lost", size/4)
	c.put("docs/earlier", strings.Repeat("x", size))
	keep := func(string) error { return nil }
	c.restartAfter(2, keep) // Each start begins a new segment.
	c.putWhenReady("docs/lost", text)
	c.restartAfter(2, keep)
	c.putWhenReady("docs/later", "a later record")
	for _, name := range segmentsIn(filepath.Join(c.Dir(2), backendDirName)) {
		if content, err := os.ReadFile(name); err == nil && bytes.Contains(content, []byte(text)) {
			return name
		}
	}
	c.t.Fatal("no segment holds the content")
	return ""
}

func (c *faultyCluster) putWhenReady(key, text string) {
	c.awaitReadiness(2, "")
	c.put(key, text)
}

func deleteSealedSegment(c *faultyCluster) {
	path := c.sealedSegment()
	c.restartAfter(2, func(string) error { return os.Remove(path) })
}

// emptySealedSegment leaves a file without a header. A scrub cannot name the records of such a file.
func emptySealedSegment(c *faultyCluster) {
	path := c.sealedSegment()
	c.restartAfter(2, func(string) error {
		_ = os.Remove(path[:len(path)-len("seg")] + "sum") // The summary may not exist yet.
		return os.Truncate(path, 0)
	})
	c.awaitReadiness(2, "")
	c.refuses("scrub --wait", "corrupt")
}

func TestRepairFailsWhileDamageRemains(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.put("docs/later", "a later record")
		for i := range c.Nodes {
			c.check(editSegment(func(segment []byte, contentAt int) { segment[contentAt]++ })(filepath.Join(c.Dir(i), backendDirName)))
		}
		c.refuses("scrub --wait", "corrupt")
		c.refuses("repair run --wait", "damaged records remain on 3 backends")
		c.foci("rm docs/kept --ack all")
		c.foci("repair run --wait")
	})
}
