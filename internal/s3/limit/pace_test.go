package limit

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// pipeListener accepts the connections that are sent on its channel.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}
func (l pipeListener) Close() error { close(l); return nil }
func (pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// pipeClient is the client of a request over an in-memory connection.
type pipeClient struct {
	net.Conn
	in *bufio.Reader
}

// serve starts an HTTP server that wraps requests as the gateway does, and sends it the headers
// of a request with a body of size bytes. An error of the handler becomes the response.
func serve(t *testing.T, size int, headers string, handle func(*Writer, *http.Request, *Body) error) *pipeClient {
	server := &http.Server{Handler: http.HandlerFunc(func(raw http.ResponseWriter, r *http.Request) {
		body := NewBody(raw, r, StallTimeout)
		w := NewWriter(raw, r, body)
		err := handle(w, r, body)
		if err == nil {
			err = r.Context().Err()
		}
		if w.Status == 0 {
			w.Header().Set("Content-Length", "0")
			status := http.StatusOK
			if err != nil {
				status = s3err.Of(err).Status
			}
			w.WriteHeader(status)
		}
		w.Finish()
	})}
	client, conn := net.Pipe()
	l := make(pipeListener, 1)
	l <- conn
	go func() { _ = server.Serve(Listener{l, StallTimeout}) }()
	t.Cleanup(func() {
		_, _ = client.Close(), server.Close()
		<-time.After(time.Second) // Package http pauses when it closes some connections.
	})
	if _, err := fmt.Fprintf(client, "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n%s\r\n", size, headers); err != nil {
		t.Fatal(err)
	}
	return &pipeClient{client, bufio.NewReader(client)}
}

// send writes count pieces of size bytes, each after a pause. It stops at the first error.
func (c *pipeClient) send(count, size int, pause time.Duration) {
	piece := make([]byte, size)
	for range count {
		<-time.After(pause)
		if _, err := c.Write(piece); err != nil {
			return
		}
	}
}

func (c *pipeClient) want(t *testing.T, status int) *http.Response {
	t.Helper()
	res, err := http.ReadResponse(c.in, nil)
	if err != nil || res.StatusCode != status {
		t.Fatalf("response %v, %v, want status %d", res, err, status)
	}
	return res
}

// wantClosed waits for the end of the connection, which must come within limit.
func (c *pipeClient) wantClosed(t *testing.T, limit time.Duration) {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(limit + time.Second))
	if _, err := io.Copy(io.Discard, c.in); err != nil {
		t.Errorf("the connection is still open: %v", err)
	}
}

func discard(_ *Writer, _ *http.Request, body *Body) error {
	_, err := io.Copy(io.Discard, body)
	return err
}

func TestSlowUploadIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := serve(t, 100*paceBytes, "", discard)
		c.send(100, paceBytes, StallTimeout-time.Second)
		c.want(t, http.StatusOK)
	})
}

// The time that the gateway takes before, between and after reads does not count as a stall.
func TestSlowGatewayIsNoStall(t *testing.T) {
	for _, size := range []int{0, 10, paceBytes} {
		synctest.Test(t, func(t *testing.T) {
			c := serve(t, size, "Expect: 100-continue\r\n", func(_ *Writer, _ *http.Request, body *Body) error {
				for _, n := range []int{size / 2, size / 2, 1} {
					<-time.After(time.Hour)
					if _, err := io.ReadFull(body, make([]byte, n)); err != nil && err != io.EOF {
						return err
					}
				}
				<-time.After(time.Hour)
				return nil
			})
			if size > 0 {
				c.want(t, http.StatusContinue)
				c.send(2, size/2, 0)
			}
			c.want(t, http.StatusOK)
		})
	}
}

func TestStalledUploadIsCutOff(t *testing.T) {
	for _, pieces := range []int{0, 8} { // The client sends nothing, or a trickle.
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			c := serve(t, 100, "", discard)
			c.send(pieces, 1, 7*time.Second)
			c.want(t, s3err.RequestTimeout.Status)
			if took := time.Since(began); took != StallTimeout {
				t.Errorf("the upload was cut off after %v, want %v", took, StallTimeout)
			}
			c.wantClosed(t, lingerIdle)
		})
	}
}

func TestSlowDownload(t *testing.T) {
	const size = 4 << 20
	for pause, complete := range map[time.Duration]bool{StallTimeout - time.Second: true, 2 * StallTimeout: false} {
		synctest.Test(t, func(t *testing.T) {
			res := serve(t, 0, "", func(w *Writer, _ *http.Request, _ *Body) error {
				w.Header().Set("Content-Length", fmt.Sprint(size))
				w.WriteHeader(http.StatusOK)
				_, err := w.Write(make([]byte, size))
				return err
			}).want(t, http.StatusOK)
			var err error
			for got := 0; got < size && err == nil; got += paceBytes {
				_, err = io.ReadFull(res.Body, make([]byte, paceBytes))
				<-time.After(pause)
			}
			if (err == nil) != complete {
				t.Errorf("with pauses of %v: %v, want complete = %v", pause, err, complete)
			}
		})
	}
}

func refuse(*Writer, *http.Request, *Body) error { return s3err.AccessDenied }

// A client that sends no body after a refusal gets the response and cannot keep the connection.
func TestRefusedSilentClient(t *testing.T) {
	for _, headers := range []string{"Expect: 100-continue\r\n", ""} {
		for _, size := range []int{10, 1 << 20} {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				c := serve(t, size, headers, refuse)
				c.want(t, http.StatusForbidden)
				if took := time.Since(began); took > lingerIdle || took > 0 && headers != "" {
					t.Errorf("%q, %d bytes: the refusal took %v", headers, size, took)
				}
				c.wantClosed(t, lingerIdle)
			})
		}
	}
}

// Decoders of forms and of aws-chunked bodies stop before the last bytes of a body.
func TestUnreadEndKeepsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := serve(t, 4, "Expect: 100-continue\r\n", func(_ *Writer, _ *http.Request, body *Body) error {
			_, err := io.ReadFull(body, make([]byte, 2))
			return err
		})
		c.want(t, http.StatusContinue)
		go c.send(2, 2, time.Millisecond)
		if c.want(t, http.StatusOK).Close {
			t.Error("the connection is closed")
		}
	})
}

// A refused client may finish sending its body, but not for an unlimited time.
func TestRefusedSendingClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := serve(t, 1<<30, "", refuse)
		c.want(t, http.StatusForbidden)
		if _, err := io.Copy(c, strings.NewReader(strings.Repeat("x", 8<<20))); err != nil {
			t.Errorf("the connection broke while the body was sent: %v", err)
		}
		began := time.Now()
		c.send(1000, paceBytes, lingerIdle/2)
		if took := time.Since(began); took > lingerTotal+2*lingerIdle {
			t.Errorf("the body was accepted for %v", took)
		}
	})
}

// Package http would wait without a limit for the body before it sends such a response.
func TestImplicitStatusDoesNotWaitForBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := serve(t, 10, "", func(w *Writer, _ *http.Request, _ *Body) error {
			w.Header().Set("Content-Length", "2")
			_, err := io.WriteString(w, "ok")
			return err
		})
		_ = c.SetReadDeadline(time.Now().Add(StallTimeout))
		c.want(t, http.StatusOK)
		c.wantClosed(t, lingerIdle)
	})
}
