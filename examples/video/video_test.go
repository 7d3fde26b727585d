package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// TestVideo ingests a film and watches it: all clips in the order of the list, and a part of
// one.
func TestVideo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := testcluster.Start(t, testcluster.Config{})
		c, err := client.Dial(t.Context(), client.Config{Remotes: k.Addrs[:1], Network: k.Network})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		s := c.Session(client.SessionOptions{})
		film := make([]byte, 3<<20)
		_, _ = rand.Read(film)
		file := filepath.Join(t.TempDir(), "film.ts")
		if err := os.WriteFile(file, film, 0o600); err != nil {
			t.Fatal(err)
		}
		if clips, err := ingest(t.Context(), s, file, 1<<20); clips != 4 || err != nil { // cut between packets
			t.Fatal(clips, err)
		}
		web := bubble.Server(t, &viewers{s})
		get := func(path, part string, status int) []byte {
			t.Helper()
			q, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, web.URL+path, nil)
			if part != "" {
				q.Header.Set("Range", part)
			}
			r, err := web.Client().Do(q)
			if err != nil {
				t.Fatal(err)
			}
			defer r.Body.Close()
			b, err := io.ReadAll(r.Body)
			if err != nil || r.StatusCode != status {
				t.Fatalf("%s: status %d, %v; want %d", path, r.StatusCode, err, status)
			}
			return b
		}
		var seen []byte
		for clip := range bytes.Lines(get("/film.ts/list.m3u", "", http.StatusOK)) {
			if clip = bytes.TrimSpace(clip); clip[0] != '#' {
				seen = append(seen, get("/film.ts/"+string(clip), "", http.StatusOK)...)
			}
		}
		if !bytes.Equal(seen, film) {
			t.Errorf("%d bytes came, which are not the film", len(seen))
		}
		if part := get("/film.ts/0001.ts", "bytes=1000-1999", http.StatusPartialContent); !bytes.Equal(part, film[1000:2000]) {
			t.Errorf("%d bytes of a part came, or others", len(part))
		}
		get("/film.ts/0009.ts", "", http.StatusNotFound)
		get("/film.ts/0001.ts", "bytes=99999999-", http.StatusRequestedRangeNotSatisfiable)
	})
}

// TestGracePeriod interrupts the server during a request. The server must not return, and thereby
// end the process, before the request has finished.
func TestGracePeriod(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		ln := bubble.Listen(t)
		var returned atomic.Bool
		served := make(chan error, 1)
		go func() {
			err := serveUntil(ctx, ln, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				interrupt()
				<-time.After(100 * time.Millisecond) // a slow viewer
				if returned.Load() {
					t.Error("the server returned while a request was running")
				}
			}))
			returned.Store(true)
			served <- err
		}()
		q, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+ln.Addr().String(), nil)
		r, err := bubble.Client(t).Do(q)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}
