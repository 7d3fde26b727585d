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

// received counts the events that have arrived since the last call, and returns the totals.
func (r *receiver) received() *tally {
	text, err := io.ReadAll(io.NewSectionReader(r.log, r.read, 1<<40))
	check(r.t, err)
	text = text[:bytes.LastIndexByte(text, '\n')+1]
	r.read += int64(len(text))
	for line := range bytes.Lines(text) {
		if json.Valid(line) {
			r.events.add(r.t, line)
		}
	}
	return &r.events
}

// tally counts events. It decodes them with minio-go, which knows S3's format independently of Foci.
type tally struct {
	events     int
	sequencers map[string]string // sequencers has the sequencer of each key.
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
	if c.sequencers == nil {
		c.sequencers = map[string]string{}
	}
	c.events++
	c.sequencers[o.Key] = o.Sequencer
}

// covers fails unless each of the first n keys has an event.
func (c *tally) covers(n int) error {
	for i := range n {
		if c.sequencers[keyOf(i)] == "" {
			return fmt.Errorf("%d keys have an event, but not %s", len(c.sequencers), keyOf(i))
		}
	}
	return nil
}
