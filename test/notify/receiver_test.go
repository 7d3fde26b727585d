package notify

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/notification"

	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const (
	signingKey = "the signing key of the test"
	// receiverVariable makes the test binary a webhook server. Its value is the address to listen on.
	receiverVariable = "FOCI_TEST_WEBHOOK"
)

// receive is the main function of the webhook server. It writes each signed event to standard output before it responds.
func receive(addr string) error {
	return http.ListenAndServe(addr, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		mac := hmac.New(sha256.New, []byte(signingKey))
		fmt.Fprintf(mac, "%s.%s.%s", r.Header.Get("Webhook-Id"), r.Header.Get("Webhook-Timestamp"), body)
		if err != nil || r.Header.Get("Webhook-Signature") != "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)) {
			w.WriteHeader(http.StatusUnauthorized)
		} else if _, err := fmt.Printf("\n%s\n", body); err != nil { // The first newline ends a line that a kill has cut off.
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
}

// receiver is a webhook server in a process of its own.
type receiver struct {
	t    testing.TB
	addr string
	log  *os.File
	cmd  *exec.Cmd

	read   int64 // read is the length of the part of the log that has been counted.
	events tally
}

func startReceiver(t testing.TB) *receiver {
	log, err := os.OpenFile(filepath.Join(t.TempDir(), "events"), os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o600)
	check(t, err)
	r := &receiver{t: t, addr: fmt.Sprint("127.0.0.1:", testports.Reserve(t, 1)), log: log}
	t.Cleanup(func() {
		r.kill()
		check(t, log.Close())
	})
	r.start()
	return r
}

func (r *receiver) start() {
	cmd := exec.Command(os.Args[0])
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), receiverVariable+"="+r.addr), r.log, os.Stderr
	check(r.t, cmd.Start())
	r.cmd = cmd
	testwait.Until(r.t, patience, "the webhook server to listen", func() error {
		conn, err := net.Dial("tcp", r.addr)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func (r *receiver) kill() {
	if r.cmd != nil {
		_ = r.cmd.Process.Kill() // The process may have ended already.
		_ = r.cmd.Wait()         // Wait reports the signal.
		r.cmd = nil
	}
}

// await waits until each of the first n keys has an event. Its time limit restarts with each new key.
func (r *receiver) await(n int) {
	for progressed := time.Now(); r.events.covered < n; time.Sleep(pollInterval) {
		before, late := len(r.events.keys), time.Since(progressed) > patience
		if r.count(); len(r.events.keys) > before {
			progressed = time.Now()
		} else if late {
			r.t.Fatalf("after %v without a new key, the webhook has %v", patience, &r.events)
		}
	}
}

// count counts the events that have arrived since the last call.
func (r *receiver) count() {
	text, err := io.ReadAll(io.NewSectionReader(r.log, r.read, 1<<40))
	check(r.t, err)
	text = text[:bytes.LastIndexByte(text, '\n')+1]
	r.read += int64(len(text))
	for line := range bytes.Lines(text) {
		if json.Valid(line) {
			r.events.add(r.t, line)
		}
	}
}

// tally counts events. It decodes them with minio-go, which knows S3's format independently of Foci.
type tally struct {
	total   int
	keys    map[string]bool
	covered int // covered is the number of the first key that has no event.
}

func (c *tally) add(t testing.TB, body []byte) {
	var message notification.Info
	if err := json.Unmarshal(body, &message); err != nil || len(message.Records) != 1 {
		t.Fatalf("the message %s is not one S3 event: %v", body, err)
	}
	e := message.Records[0]
	o := e.S3.Object
	if e.EventName != "ObjectCreated:Put" || e.S3.Bucket.Name != bucket || o.Size != int64(len(o.Key)) || o.ETag == "" || o.Sequencer == "" {
		t.Fatalf("the event %s does not report a put of the test", body)
	}
	if c.keys == nil {
		c.keys = map[string]bool{}
	}
	c.total++
	c.keys[o.Key] = true
	for c.keys[keyOf(c.covered)] {
		c.covered++
	}
}

func (c *tally) String() string {
	return fmt.Sprintf("%d events for %d keys, but none for %s", c.total, len(c.keys), keyOf(c.covered))
}
