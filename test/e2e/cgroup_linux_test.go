package e2e

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/test/process"
)

// A node with three replicas on four disks serves many uploads and downloads of 16 MiB at once, in a cgroup of 512 MiB.
func TestOverloadInSmallCgroup(t *testing.T) {
	const size, limit = 16 << 20, 512 << 20
	clients := testmain.Size(32, 200) // The uploads and downloads together are at least twice as large as the limit.
	node, gateway := serveFourDisks(t, memoryCgroup(t, limit))
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	sum := crc32.ChecksumIEEE(content)
	must(t, transferWithRetries("PUT", gateway+"/load", nil, 0))
	must(t, transferWithRetries("PUT", gateway+"/load/first", content, 0))
	var load errgroup.Group
	for i := range clients {
		load.Go(func() error { return transferWithRetries("PUT", fmt.Sprint(gateway, "/load/", i), content, 0) })
		load.Go(func() error { return transferWithRetries("GET", gateway+"/load/first", nil, sum) })
	}
	must(t, load.Wait())
	for i := 0; i < clients; i += 20 {
		must(t, transferWithRetries("GET", fmt.Sprint(gateway, "/load/", i), nil, sum))
	}
	used, err := process.MemoryOf(node.PID())
	must(t, err)
	t.Logf("the node's resident memory peaked at %d MiB", used.Peak>>20)
}

// patientClient sends a body only when the gateway has admitted the upload.
var patientClient = &http.Client{Transport: &http.Transport{ExpectContinueTimeout: time.Hour, DisableKeepAlives: true}}

// transferWithRetries sends an S3 request, and compares the CRC-32 of the response's body with sum. Like an SDK, it repeats
// a request that the gateway sheds on a slow machine: after a long wait in the queue, or because its body arrives too slowly.
func transferWithRetries(method, url string, body []byte, sum uint32) error {
	pair, err := account.NewPair(account.Open, "tester", rights.Data())
	if err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		r, err := http.NewRequest(method, url, bytes.NewReader(body))
		if err != nil {
			return err
		}
		sigv4.Sign(r, pair.AccessKey, pair.SecretKey, "", time.Now())
		if body != nil {
			r.Header.Set("Expect", "100-continue")
		}
		if shed, err := transferOnce(r, sum); !shed || attempt == 20 {
			return err
		}
	}
}

func transferOnce(r *http.Request, sum uint32) (shed bool, err error) {
	res, err := patientClient.Do(r)
	if err != nil {
		return r.ContentLength > 0, err // An evicted sender may notice the closed connection before the response.
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(res.Body)
		shed = bytes.Contains(text, []byte(">SlowDown<")) || bytes.Contains(text, []byte(">RequestTimeout<"))
		return shed, fmt.Errorf("%s %s: %s", r.Method, r.URL, text)
	}
	got := crc32.NewIEEE()
	if n, err := io.Copy(got, res.Body); err != nil || got.Sum32() != sum {
		return false, fmt.Errorf("%s %s: %d bytes with checksum %x, want %x: %v", r.Method, r.URL, n, got.Sum32(), sum, err)
	}
	return false, nil
}

// serveFourDisks starts a node in a cgroup, and returns the URL of its gateway.
func serveFourDisks(t *testing.T, cgroup string) (*process.Server, string) {
	dir, port := t.TempDir(), testports.Reserve(t, 2)
	plan := fmt.Sprintf("cluster = \"foci\"\n[[node]]\nname = \"n\"\naddr = [\"127.0.0.1:%d:2-0\"]\n", port)
	for range 4 {
		plan += fmt.Sprintf("[[node.backend]]\ndir = %q\n", t.TempDir())
	}
	create := exec.Command(binary, "init", "--nodes", "-")
	create.Stdin = strings.NewReader(plan)
	layout, err := create.Output()
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "layout.json"), layout, 0o600))

	// The node reads its limit when it starts, so a shell joins the cgroup first.
	gateway, log := fmt.Sprint("127.0.0.1:", port+1), &safeBuffer{}
	serve := exec.Command("sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, cgroup,
		binary, "serve", "--json", "--name", "n", "--dir", dir, "--s3", gateway)
	node, err := process.Start(serve, log, patience)
	if err != nil {
		t.Fatalf("%v\n%s", err, log)
	}
	t.Cleanup(func() {
		if err := node.Stop(patience); err != nil || t.Failed() {
			t.Errorf("the node ended with %v, and logged:\n%s", err, log)
		}
	})
	return node, "http://" + gateway
}

// memoryCgroup creates a child of this process's cgroup with a memory limit and no swap, and returns its directory.
func memoryCgroup(t *testing.T, limit int) string {
	if os.Geteuid() != 0 {
		t.Skip("creating a cgroup needs root")
	}
	own, err := os.ReadFile("/proc/self/cgroup")
	must(t, err)
	root, limitFile, swapFile := "/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.swappiness"
	path := regexp.MustCompile(`(?m)^\d+:memory:(.*)`).FindSubmatch(own)
	if path == nil {
		root, limitFile, swapFile = "/sys/fs/cgroup", "memory.max", "memory.swap.max"
		path = regexp.MustCompile(`(?m)^0::(.*)`).FindSubmatch(own)
	}
	if path == nil {
		t.Skip("this process is in no memory cgroup")
	}
	dir, err := os.MkdirTemp(filepath.Join(root, string(path[1])), "foci-test-")
	if err != nil {
		t.Skip("cannot create a cgroup: ", err)
	}
	t.Cleanup(func() { must(t, os.Remove(dir)) })
	if _, err := os.Stat(filepath.Join(dir, limitFile)); err != nil {
		t.Skip("this process's cgroup does not pass the memory controller to its children: ", err)
	}
	must(t, os.WriteFile(filepath.Join(dir, limitFile), fmt.Append(nil, limit), 0o600))
	_ = os.WriteFile(filepath.Join(dir, swapFile), []byte("0"), 0o600) // A kernel without swap lacks the file.
	return dir
}
