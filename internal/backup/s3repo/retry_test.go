package s3repo

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/s3store"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/network"
)

// storeWith returns a repository in a store that passes the number of each request to respond.
func storeWith(t *testing.T, respond func(w http.ResponseWriter, request int64)) *Store {
	t.Helper()
	n := bubble.SlowNet(t, time.Millisecond)
	listener, err := network.Listen(n, "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var requests atomic.Int64
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		respond(w, requests.Add(1))
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	d := &destination.Opened{Network: n, Secret: destination.Secret{AccessKey: "access", SecretKey: "secret"}}
	d.Name, d.Kind, d.Address, d.Region = "far", destination.S3, "http://"+listener.Addr().String(), "here"
	s, err := Open(d, Location{"far", "backups", ""}, 3*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.S3.Close)
	return s
}

func fail(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	_, _ = io.WriteString(w, "<Error><Code>"+code+"</Code></Error>")
}

func TestSlowUploadIsRetried(t *testing.T) {
	for failures, wantSuccess := range map[int64]bool{1: true, slowAttempts: true, 100: false} {
		bubble.Test(t, func(t *testing.T) {
			s := storeWith(t, func(w http.ResponseWriter, request int64) {
				time.Sleep(10 * time.Second)
				w.Header().Set("ETag", `"tag"`)
				if request <= failures {
					fail(w, http.StatusInternalServerError, "InternalError")
				}
			})
			if err := s.Put(t.Context(), "file", []byte("content")); (err == nil) != wantSuccess {
				t.Errorf("after %d slow failures, the upload returns %v", failures, err)
			}
		})
	}
}

func TestNotFoundOfAProxyIsAnOutage(t *testing.T) {
	for _, page := range []string{"404 page not found\n", "<html><body>Not Found</body></html>", ""} {
		bubble.Test(t, func(t *testing.T) {
			outageEnds := time.Now().Add(10 * time.Second)
			s := storeWith(t, func(w http.ResponseWriter, _ int64) {
				if time.Now().After(outageEnds) {
					fail(w, http.StatusNotFound, "NoSuchKey")
					return
				}
				w.WriteHeader(http.StatusNotFound)
				_, _ = io.WriteString(w, page)
			})
			if _, err := s.Get(t.Context(), "file", 0, 1); foci.KindOf(err) != foci.Unreachable {
				t.Errorf("%q: a read during the outage returns %v", page, err)
			}
			if err := s.Delete(t.Context(), "file"); foci.KindOf(err) != foci.Unreachable {
				t.Errorf("%q: a deletion during the outage returns %v", page, err)
			}
			time.Sleep(time.Until(outageEnds) - time.Second)
			if _, err := s.Get(t.Context(), "file", 0, 1); foci.KindOf(err) != foci.NotFound {
				t.Errorf("%q: a read that outlasts the outage returns %v", page, err)
			}
		})
	}
}

func TestFullStoreIsReportedAtOnce(t *testing.T) {
	for code, status := range map[string]int{
		"QuotaExceeded": http.StatusForbidden, "XMinioAdminBucketQuotaExceeded": http.StatusBadRequest,
		"InsufficientStorage": http.StatusInsufficientStorage,
	} {
		bubble.Test(t, func(t *testing.T) {
			var requests atomic.Int64
			s := storeWith(t, func(w http.ResponseWriter, request int64) {
				requests.Store(request)
				w.WriteHeader(status)
				_, _ = io.WriteString(w, "<Error><Code>"+code+"</Code><Message>"+strings.Repeat("advice ", 40)+"</Message></Error>")
			})
			err := s.Put(t.Context(), "file", []byte("content"))
			if !s3store.IsFull(err) || requests.Load() != 1 || !strings.Contains(err.Error(), "foci backups rm") || len(err.Error()) > 300 {
				t.Errorf("%s: after %d requests, the upload returns %v", code, requests.Load(), err)
			}
		})
	}
}

func TestFullStoreGetsTimeToCountFreedSpace(t *testing.T) {
	const id = "20260701T020000Z-5f3a9c1e"
	for deleted, wantSuccess := range map[string]bool{"data/16_0/" + id + "-1.pack": true, "backups/" + id + ".draft": false} {
		bubble.Test(t, func(t *testing.T) {
			s := storeWith(t, func(w http.ResponseWriter, request int64) {
				w.Header().Set("ETag", `"tag"`)
				switch request {
				case 1:
					w.WriteHeader(http.StatusNoContent)
				case 2, 3:
					fail(w, http.StatusForbidden, "QuotaExceeded")
				}
			})
			if err := s.Delete(t.Context(), deleted); err != nil {
				t.Fatal(err)
			}
			if err := s.Put(t.Context(), "file", []byte("content")); (err == nil) != wantSuccess {
				t.Errorf("after the deletion of %s, the upload returns %v", deleted, err)
			}
		})
	}
}
