package deploy

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/test/process"
)

// withDisks reports whether a test runs in its own mount namespace, in which it can plug disks in and out.
func withDisks(t *testing.T) bool {
	needSystem(t)
	t.Parallel()
	return process.InPrivateMounts(t)
}

// newDrive returns the path of a blank file system that no node knows.
func newDrive(t *testing.T, mib int) string {
	drive := t.TempDir()
	check(t, unix.Mount("tmpfs", drive, "tmpfs", 0, fmt.Sprintf("size=%dm", mib)))
	t.Cleanup(func() { _ = unix.Unmount(drive, unix.MNT_DETACH) })
	check(t, os.Mkdir(filepath.Join(drive, "lost+found"), 0o700))
	return drive
}

// host is a machine that runs foci serve with a list of disks. Its directory root stands for the system disk.
type host struct {
	*logged
	t          *testing.T
	name, root string
	masterKey  string   // masterKey is the path of the master key file, or empty.
	port       int      // port is the first of the ports for the mesh, S3 and the console.
	disks      []string // disks holds the mount points that the next start names.
	program    []string // program is the command line that stands for the word foci at the next start.

	omitsAddress bool
}

func newHost(t *testing.T, name string, drives ...string) *host {
	h := &host{t: t, name: name, root: t.TempDir(), port: testports.Reserve(t, 3), program: []string{binary}}
	write(t, h.path("settings.toml"), fmt.Sprintf("machine = %q\ndir = 'state'\nrepair.rate = '1GiB'\ndisk.hung_after = '5s'\n", name))
	for _, drive := range drives {
		h.addDisk(drive)
	}
	return h
}

// another returns a new machine that has the same master key.
func (h *host) another(name string, drives ...string) *host {
	other := newHost(h.t, name, drives...)
	other.masterKey = h.masterKey
	return other
}

func (h *host) path(name string) string { return filepath.Join(h.root, name) }

func (h *host) addr(offset int) string { return fmt.Sprint("127.0.0.1:", h.port+offset) }

// addDisk mounts a drive at a new path.
func (h *host) addDisk(drive string) {
	point, err := os.MkdirTemp(h.root, "disk")
	check(h.t, err)
	h.t.Cleanup(func() { _ = unix.Unmount(point, unix.MNT_DETACH) })
	h.disks = append(h.disks, point)
	h.plug(len(h.disks)-1, drive)
}

func (h *host) plug(i int, drive string) {
	check(h.t, unix.Mount(drive, h.disks[i], "", unix.MS_BIND, ""))
}

func (h *host) unplug(i int) { check(h.t, unix.Unmount(h.disks[i], unix.MNT_DETACH)) }

func (h *host) env() []string { return []string{"HOME=" + h.root} }

func (h *host) nodeFlags() []string {
	flags := []string{"--config", h.path("settings.toml"), "--master-key-file=" + h.masterKey}
	if h.omitsAddress {
		return flags
	}
	return append(flags, "--addr", h.addr(0))
}

func (h *host) launch(flags ...string) {
	cmd := exec.Command(h.program[0], slices.Concat(h.program[1:], []string{"serve", "--s3", h.addr(1), "--console", h.addr(2)}, h.nodeFlags(), h.disks, flags)...)
	cmd.Env = h.env()
	p := startLogged(h.t, cmd, filepath.Join(h.t.TempDir(), "log"))
	h.logged = p
	h.t.Cleanup(func() {
		if h.t.Failed() && h.logged == p {
			h.t.Logf("the log of %s:\n%s", h.name, lastLines(p.output(), 25))
		}
	})
}

// start starts the node, and checks that its output has the given texts.
func (h *host) start(flags []string, texts ...string) {
	h.t.Helper()
	h.launch(flags...)
	until(h.t, h.name+" has started", func() error {
		select {
		case <-h.ended:
			h.t.Fatalf("%s has exited", h.name)
		default:
		}
		return contains(h.output(), "serves at")
	})
	for _, want := range texts {
		check(h.t, contains(h.output(), want))
	}
}

func (h *host) refusesToStart(flags []string, want string) {
	h.t.Helper()
	h.launch(flags...)
	h.wait(h.t, false)
	check(h.t, contains(h.output(), want))
}

func (h *host) try(line string) (string, error) { return runFoci(h.env(), strings.Fields(line)...) }

func (h *host) foci(line string) string {
	h.t.Helper()
	out, err := h.try(line)
	check(h.t, err)
	return out
}

// awaitStatus waits until foci status shows all the texts, and returns its output.
func (h *host) awaitStatus(texts ...string) (out string) {
	h.t.Helper()
	isShown := false
	defer func() {
		if !isShown {
			h.t.Log(h.try("doctor"))
		}
	}()
	until(h.t, fmt.Sprintf("the status of %s shows %q", h.name, texts), func() error {
		out, _ = h.try("status --verbose") // The exit status is not 0 while the cluster has a finding.
		flat := strings.Join(strings.Fields(out), " ")
		if slices.ContainsFunc(texts, func(want string) bool { return !strings.Contains(flat, want) }) {
			return errors.New(out)
		}
		return nil
	})
	isShown = true
	return out
}

// awaitSpareMachine waits until the cluster is healthy and would keep serving without any one machine, and until foci
// status shows the texts. It reads the tolerance from the JSON output, because in the text output the row "keeps data"
// has the same words.
func (h *host) awaitSpareMachine(texts ...string) {
	h.t.Helper()
	until(h.t, "the cluster tolerates the failure of a machine", func() error {
		out, _ := h.try("status --json") // A warning makes the command fail.
		var s doctor.Summary
		if err := json.NewDecoder(strings.NewReader(out)).Decode(&s); err != nil {
			return err
		}
		if machines := s.Tolerates.Machines; machines == nil || *machines == 0 {
			return errors.New(out)
		}
		return nil
	})
	h.awaitStatus(append(texts, healthy)...)
}

// invitation returns the flags with which the named machine joins h.
func (h *host) invitation(name, flags string) []string {
	return append(strings.Fields(h.foci("invite --dir "+h.path("state")+" "+flags)), "--name", name)
}

// saveKey returns the flags that give another machine a copy of the cluster key.
func (h *host) saveKey() []string {
	path := filepath.Join(h.t.TempDir(), "saved.key")
	write(h.t, path, read(h.t, h.path("state/cluster.key")))
	return []string{"--key", path}
}

func (h *host) survive(disks []string, flags ...string) error {
	_, err := runFoci(h.env(), slices.Concat([]string{"survive"}, h.nodeFlags(), disks, flags)...)
	return err
}

// shelf holds the objects that a test has stored in the bucket docs through S3, as the cluster's first user.
type shelf struct {
	t       *testing.T
	secret  string
	objects map[string][]byte
}

func newShelf(h *host) *shelf {
	s := &shelf{t: h.t, secret: strings.Fields(read(h.t, h.path("state/s3.keys")))[3], objects: map[string][]byte{}}
	check(h.t, s.through(h).MakeBucket(h.t.Context(), "docs", minio.MakeBucketOptions{}))
	s.add(h, 12)
	return s
}

func (s *shelf) through(h *host) s3User {
	return newS3User(s.t, h.addr(1), "admin", s.secret, h.transport())
}

// transport trusts the file that the node has written for S3 clients. It returns nil if the node has only served plain HTTP.
func (h *host) transport() *http.Transport {
	text, err := os.ReadFile(h.path("state/s3-ca.pem"))
	if err != nil {
		return nil
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	return &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
}

// add stores small objects, objects that are large enough for shards, and a new version of an existing object.
// A count of three covers all of these cases.
func (s *shelf) add(h *host, count int) {
	s.t.Helper()
	u := s.through(h)
	for i := range count {
		key, body := fmt.Sprint(len(s.objects)*min(i, 1)), make([]byte, 100+i%3*200<<10)
		_, _ = rand.NewChaCha8([32]byte{byte(i), byte(len(s.objects))}).Read(body)
		_, err := u.PutObject(s.t.Context(), "docs", key, bytes.NewReader(body), int64(len(body)), minio.PutObjectOptions{})
		check(s.t, err)
		s.objects[key] = body
	}
}

func (s *shelf) get(h *host, key string) ([]byte, error) {
	r, _, _, err := minio.Core{Client: s.through(h).Client}.GetObject(s.t.Context(), "docs", key, minio.GetObjectOptions{})
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// compare lists and reads all objects, and then stores more.
func (s *shelf) compare(h *host) {
	s.t.Helper()
	listed := 0
	for o := range s.through(h).ListObjects(s.t.Context(), "docs", minio.ListObjectsOptions{}) {
		check(s.t, o.Err)
		got, err := s.get(h, o.Key)
		if err != nil || !bytes.Equal(got, s.objects[o.Key]) {
			s.t.Fatalf("object %s differs on %s: %v", o.Key, h.name, err)
		}
		listed++
	}
	if listed != len(s.objects) {
		s.t.Fatalf("%s lists %d of %d objects", h.name, listed, len(s.objects))
	}
	s.add(h, testmain.Size(3, 12))
}
