package s3store

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

func TestThrottlingPausesAllRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTransport(nil, nil, Options{})
		wantPause := func(want time.Duration, retryAfter string, statuses ...int) {
			t.Helper()
			time.Sleep(time.Nanosecond) // The clock of this test is simulated.
			began := time.Now()
			for _, status := range statuses {
				tr.observe(&http.Response{StatusCode: status, Header: http.Header{"Retry-After": {retryAfter}}}, began)
			}
			if err := tr.awaitResume(t.Context()); err != nil || time.Since(began) != want {
				t.Errorf("the responses %v cause a pause of %v, want %v: %v", statuses, time.Since(began), want, err)
			}
		}
		wantPause(0, "", 200, 403, 500)
		wantPause(minPause, "", 503, 503, 503)
		wantPause(2*minPause, "", 429)
		wantPause(3*time.Second, "3", 503)
		wantPause(maxPause, "86400", 503)
		wantPause(minPause, "", 200, 200, 200, 200, 200, 200, 200, 200, 503)
	})
}

// Neither the bandwidth limit nor a slow caller counts as a stall of the store.
func TestOnlyTheStoreCanStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTransport(nil, nil, Options{Stall: time.Millisecond, BytesPerSecond: 10}).begin(httptest.NewRequest(http.MethodGet, "/", nil))
		body := &responseBody{x, io.NopCloser(bytes.NewReader(make([]byte, 100)))}
		defer body.Close()
		if _, err := body.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour) // The clock of this test is simulated.
		if rest, err := io.ReadAll(body); err != nil || len(rest) != 99 {
			t.Errorf("%d bytes remain: %v", len(rest), err)
		}
	})
}

// A response completes a listing only if it says so.
func FuzzInspect(f *testing.F) {
	f.Add([]byte("<ListVersionsResult><IsTruncated>false</IsTruncated></ListVersionsResult>"))
	f.Add([]byte("<ListVersionsResult><IsTruncated>true</IsTruncated><NextKeyMarker>%</NextKeyMarker>"))
	f.Add([]byte("\n<?xml version='1.0'?> <Error><Code>SlowDown</Code></Error>"))
	f.Fuzz(func(t *testing.T, body []byte) {
		p := &pager{stop: func() {}}
		req := httptest.NewRequestWithContext(context.WithValue(t.Context(), pagerKey{}, p), http.MethodGet, "/b?versions&version-id-marker=v", nil)
		res := &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(body))}
		if err := inspect(req, res); p.complete && (err != nil || res.StatusCode != http.StatusOK || !bytes.Contains(body, []byte("<IsTruncated>"))) {
			t.Errorf("%q completes the listing: status %d, %v", body, res.StatusCode, err)
		}
	})
}
