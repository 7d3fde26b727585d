package lab

import (
	"bytes"
	"os"
	"testing"
)

// A client behind a slow link uploads each byte of a coded object once, and downloads each byte once. Each chunk
// takes longer than the stall timeout of its request, because the chunks share the link.
//
// The test runs alone, because a client rightly asks another group for a shard if a node is starved of CPU time.
func TestCodedObjectOverSlowLink(t *testing.T) {
	const size, megabits = 10 << 20, 16
	l := New(t)
	k := l.twoNetworks(6)
	l.run(k.clientCommand("bucket", "create", "films", "--groups", "1,2,3,4,5,6", "--erasure", "4+2"))
	link := k.client.Link(k.external)
	link.Limit(megabits)
	content := randomBytes(size)
	file := k.client.File("film", string(content))

	before := link.Bytes()
	l.run(k.clientCommand("put", "films/coded", file, "--stall", "500ms"))
	l.run(k.clientCommand("get", "films/coded", "-o", file+".back"))
	moved := link.Bytes().Since(before)
	sent, received := float64(moved.Sent)/size, float64(moved.Received)/size
	if t.Logf("the client sent %.2f and received %.2f bytes per byte", sent, received); sent > 1.15 || received > 1.15 {
		t.Error("want at most 1.15 in each direction")
	}
	if got, err := os.ReadFile(file + ".back"); err != nil || !bytes.Equal(got, content) {
		t.Errorf("the download has other content: %v", err)
	}
}
