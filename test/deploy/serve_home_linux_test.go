package deploy

import (
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
)

// openInBrowser returns the status and the redirection of a page of the S3 gateway.
func (h *host) openInBrowser(url, agent string) string {
	t := h.t
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	check(t, err)
	req.Header = http.Header{"Accept": {"text/html,*/*"}, "User-Agent": {agent}}
	resp, err := h.transport().RoundTrip(req)
	check(t, err)
	check(t, resp.Body.Close())
	return fmt.Sprint(resp.StatusCode, " ", resp.Header.Get("Location"))
}

func TestServeOnAllAddresses(t *testing.T) {
	if !withDisks(t) {
		return
	}
	h := newHost(t, "home", newDrive(t, 200))
	h.omitsAddress = true
	everywhere := func(offset int) string { return fmt.Sprint("0.0.0.0:", h.port+offset) }
	s3 := []string{"--s3", everywhere(1)}
	h.refusesToStart([]string{"--addr", h.addr(1)}, "belongs to S3")
	h.start(append(s3, "--addr", everywhere(0)))
	s := newShelf(h)

	printed := strings.Fields(h.output()[strings.Index(h.output(), "\nS3 "):])[1]
	if link := h.foci("share docs/1"); !strings.Contains(link, printed+"/docs/1?") || strings.Contains(link, "0.0.0.0") {
		t.Errorf("the start has printed %s, but the link is %s", printed, link)
	}
	for _, page := range [][3]string{
		{"/", "Mozilla/5.0", "302 http://" + h.addr(2) + "/"},
		{"/", "Java/21", "403 "},
		{"/docs", "Mozilla/5.0", "403 "},
		{"/?max-buckets=1", "Mozilla/5.0", "403 "},
	} {
		if got := h.openInBrowser("https://"+h.addr(1)+page[0], page[1]); got != page[2] {
			t.Errorf("%s gets %q for %s, want %q", page[1], got, page[0], page[2])
		}
	}

	_, err := h.try("invite --dir " + h.path("state"))
	check(t, contains(fmt.Sprint(err), "need fixed addresses"))

	h.stop(t)
	h.refusesToStart([]string{"--addr", fmt.Sprint("192.0.2.7:", h.port)}, "this machine does not have the node's address")
	h.start(s3) // The failed start has forgotten its address, so the node listens on all addresses again.
	conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.2:", h.port))
	check(t, err)
	check(t, conn.Close())
	s.compare(h)
}

// The commands run without pauses, and the users' secrets must survive both a rotation and a restore.
func TestClusterKeyCommands(t *testing.T) {
	if !withDisks(t) {
		return
	}
	h := newHost(t, "home", newDrive(t, 200))
	h.start(nil)
	s := newShelf(h)
	var old string // A client with this file signs with the old key. It trusts the new key, so only the node can refuse.
	key := func(h *host, step string) { h.foci("cluster-key " + step + " --key " + h.path("state/cluster.key")) }
	const secret = "the-secret-of-alice"
	write(t, h.path("secret"), secret)
	h.foci("user add alice --rights docs=r --secret " + h.path("secret"))
	backup := filepath.Join(t.TempDir(), "backup")
	h.foci("backups create --plain " + backup)
	for _, step := range [][2]string{{"add", "retire"}, {"promote", "promote"}, {"retire", "retire"}} {
		key(h, step[0])
		if step[0] == "add" {
			old = h.saveKey()[1]
		}
		if _, err := h.try("bucket ls --credential " + old); (err != nil) != (step[0] == "retire") {
			t.Errorf("the old key after %s: %v", step[0], err)
		}
		if _, err := h.try("cluster-key " + step[1] + " --key " + h.path("state/cluster.key")); err == nil {
			t.Fatalf("%s has succeeded directly after %s", step[1], step[0])
		}
	}
	h.awaitStatus(healthy)
	h.foci("invite --dir " + h.path("state"))
	h.stop(t)
	h.start(nil)

	restored := newHost(t, "new", newDrive(t, 200))
	restored.start(nil)
	retired, _ := filepath.Glob(h.path("state/cluster.key.replaced-*"))
	key(restored, "add --old-key "+strings.Join(retired, " "))
	restored.foci("restore " + backup)
	restored.foci("confirm-restore --yes --old-key-safe --original-gone")
	key(restored, "retire")
	restored.foci("invite --dir " + restored.path("state"))
	restored.stop(t)
	restored.start(nil)
	check(t, contains(restored.foci("doctor"), "no problems found"))
	alice := newS3User(t, restored.addr(1), "alice", secret, nil)
	_, err := alice.StatObject(t.Context(), "docs", "1", minio.StatObjectOptions{})
	check(t, err)
	s.compare(h)
}
