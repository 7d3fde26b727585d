package e2e

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// interruptedContent calls interrupt once, when the client reads the middle of the content for the
// second time. The first read is for the hash, and the second is the upload to the forwarder.
type interruptedContent struct {
	*bytes.Reader
	passes    atomic.Int32
	interrupt func()
}

func (c *interruptedContent) ReadAt(p []byte, off int64) (int, error) {
	if middle := c.Size() / 2; off <= middle && middle < off+int64(len(p)) && c.passes.Add(1) == 2 {
		c.interrupt()
	}
	return c.Reader.ReadAt(p, off)
}

// forwardingStall is longer than the default, so that a slow fsync does not cause a fallback.
const forwardingStall = 20 * time.Second

func dialForwarding(t *testing.T, c *process.Cluster) *client.Client {
	t.Helper()
	conn, err := client.Dial(t.Context(), client.Config{Remotes: c.Remotes(), Forward: foci.ForwardAlways, Timeout: patience, Stall: forwardingStall})
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// awaitWritable waits until the client and the three nodes are linked, and every node accepts writes.
func awaitWritable(t *testing.T, conn *client.Client) {
	t.Helper()
	testwait.True(t, patience, "the nodes are linked", func() bool {
		all, err := peer.Mesh(t.Context(), conn)
		must(t, err)
		return linksToNodes(all) == 3+3*2
	})
	_, err := conn.Session(client.SessionOptions{Ack: foci.All}).Put(t.Context(), foci.Name{Bucket: "other", Key: "first"}, bytes.NewReader(nil), 0, client.PutOptions{})
	must(t, err)
}

// linksToNodes counts the links to storage nodes that are up.
func linksToNodes(all []peer.ProcessStatus[report.MeshStatus]) (up int) {
	for _, p := range all {
		if p.Is == nil {
			continue
		}
		for _, l := range p.Is.Links {
			if l.Up && l.Peer.Role == foci.RoleData {
				up++
			}
		}
	}
	return up
}

// recordsOf returns the number of records on each node that responds.
func recordsOf(t *testing.T, conn *client.Client) (records []uint64) {
	t.Helper()
	nodes, err := peer.Nodes(t.Context(), conn)
	must(t, err)
	for _, n := range nodes {
		if n.Node != nil && len(n.Node.Backends) == 1 {
			records = append(records, n.Node.Backends[0].Records)
		}
	}
	return records
}

func TestForwarderIsKilledOrStopped(t *testing.T) {
	t.Parallel()
	c := process.StartCluster(t, binary, 3, "", patience)
	content := make([]byte, foci.MaxPayload)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		conn, n := dialForwarding(t, c), foci.Name{Bucket: "forwarded", Key: signal.String()}
		awaitWritable(t, conn)
		s := conn.Session(client.SessionOptions{})
		before, hit := recordsOf(t, conn)[0], make(chan *process.Member, 1)
		source := &interruptedContent{Reader: bytes.NewReader(content), interrupt: func() {
			own := peer.Of(conn)
			for _, p := range own.Txns().Pending {
				for i, member := range c.Nodes {
					if p.Copies > 0 && own.Layout().NodeName(p.Peer) == fmt.Sprint("n", i+1) && syscall.Kill(member.PID(), signal) == nil {
						hit <- member
						return
					}
				}
			}
		}}
		written, err := s.Put(t.Context(), n, io.NewSectionReader(source, 0, source.Size()), source.Size(), client.PutOptions{})
		must(t, err)
		if len(hit) == 0 {
			t.Fatal("the put had no forwarder")
		}
		if forwarder := <-hit; signal == syscall.SIGSTOP {
			must(t, syscall.Kill(forwarder.PID(), syscall.SIGCONT))
		} else {
			forwarder.Kill()
			must(t, forwarder.Start(binary, patience))
		}
		want := fmt.Sprint([]uint64{before + 1, before + 1, before + 1})
		testwait.Until(t, patience, "each node has the record once", func() error {
			if got := fmt.Sprint(recordsOf(t, conn)); got != want {
				return fmt.Errorf("after %v the nodes have %s records, want %s", signal, got, want)
			}
			return nil
		})
		o, err := s.Get(t.Context(), n, client.GetOptions{})
		must(t, err)
		if got, err := io.ReadAll(o); err != nil || !bytes.Equal(got, content) || o.Version != written.Version {
			t.Errorf("after %v: read %d bytes of version %v, want version %v: %v", signal, len(got), o.Version, written.Version, err)
		}
		must(t, o.Close())
	}
}

// A gateway that stores nothing forwards the bodies of single and multipart uploads.
func TestGatewayForwards(t *testing.T) {
	t.Parallel()
	port := testports.Reserve(t, 5)
	c, err := process.NewCluster(binary, t.TempDir(), port, 3, "")
	must(t, err)
	t.Cleanup(c.Kill)
	for _, n := range c.Nodes {
		must(t, n.Start(binary, patience))
	}
	gateway := fmt.Sprint("127.0.0.1:", port+4)
	_, err = c.Join(binary, fmt.Sprintf("role = \"client\"\n[s3]\nlisten = %q\n[txn]\nforward = \"always\"\nstall = %q\n", gateway, forwardingStall), patience)
	must(t, err)
	pair, err := account.NewPair(account.Open, "tester", rights.Data())
	must(t, err)
	call := func(method, target string, body []byte) (http.Header, []byte) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+gateway+target, bytes.NewReader(body))
		must(t, err)
		sigv4.Sign(r, pair.AccessKey, pair.SecretKey, "", time.Now())
		response, err := http.DefaultClient.Do(r)
		must(t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("%s %s: status %d, %.500s, %v", method, target, response.StatusCode, text, err)
		}
		return response.Header, text
	}
	conn := dialForwarding(t, c)
	awaitWritable(t, conn)
	testwait.True(t, patience, "the gateway has the layout and a link to each node", func() bool {
		guests, err := peer.Guests(t.Context(), conn)
		links, _ := peer.GuestMesh(t.Context(), conn)
		return err == nil && len(guests) == 1 && guests[0].Node != nil && guests[0].Node.Epoch > 0 && linksToNodes(links) == 3
	})
	call("PUT", "/forwarded", nil)
	content := make([]byte, 3*foci.MaxPayload)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	before := bytesWritten(t, c.Nodes[3].PID())
	call("PUT", "/forwarded/small", content[:3<<20])
	call("PUT", "/forwarded/large", content)
	var upload struct {
		ID string `xml:"UploadId"`
	}
	_, text := call("POST", "/forwarded/parts?uploads", nil)
	must(t, xml.Unmarshal(text, &upload))
	part, _ := call("PUT", "/forwarded/parts?partNumber=1&uploadId="+upload.ID, content)
	call("POST", "/forwarded/parts?uploadId="+upload.ID,
		fmt.Appendf(nil, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>%s</ETag></Part></CompleteMultipartUpload>", part.Get("ETag")))
	if sent, size := bytesWritten(t, c.Nodes[3].PID())-before, 3<<20+2*len(content); sent < size || sent > size*3/2 {
		t.Errorf("the gateway sent %d bytes for %d bytes of content", sent, size)
	}
	awaitForwardedInTxns(t, c)
	for key, want := range map[string][]byte{"small": content[:3<<20], "large": content, "parts": content} {
		if _, got := call("GET", "/forwarded/"+key, nil); !bytes.Equal(got, want) {
			t.Errorf("%s has other content", key)
		}
	}
}

// awaitForwardedInTxns waits until foci txns counts forwarded requests, which only the gateway has sent.
func awaitForwardedInTxns(t *testing.T, c *process.Cluster) {
	t.Helper()
	testwait.Until(t, patience, "foci txns shows the gateway's forwarded requests", func() error {
		out, err := exec.CommandContext(t.Context(), binary, "txns", "--remote", c.Remotes()[0]).CombinedOutput()
		if err != nil || !bytes.Contains(out, []byte("FORWARDED")) {
			return errors.Join(err, fmt.Errorf("the output is:\n%s", out))
		}
		return nil
	})
}

// bytesWritten returns how many bytes a process has passed to write system calls.
func bytesWritten(t *testing.T, pid int) (n int) {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		t.Skip("this system does not report the I/O of a process:", err)
	}
	_, err = fmt.Sscanf(string(text), "rchar: %d\nwchar: %d", new(int), &n)
	must(t, err)
	return n
}
