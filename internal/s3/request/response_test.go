package request

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/limit"
)

func newTestRequest(ctx context.Context, w http.ResponseWriter) *Request {
	r := &Request{HTTP: httptest.NewRequestWithContext(ctx, "PUT", "/docs/a", nil), Log: slog.New(slog.DiscardHandler)}
	r.W = limit.NewWriter(w, r.HTTP, limit.NewBody(w, r.HTTP, time.Minute))
	return r
}

func TestQuotesAreNamedEntities(t *testing.T) {
	w := httptest.NewRecorder()
	err := newTestRequest(t.Context(), w).SendXML(http.StatusOK, `"it's" &#39;`)
	if err != nil || !strings.HasSuffix(w.Body.String(), "<string>&quot;it&apos;s&quot; &amp;#39;</string>") {
		t.Errorf("got %s, and the error %v", w.Body, err)
	}
}

func TestDisconnectedClientIsNoServerError(t *testing.T) {
	ctx, disconnect := context.WithCancel(t.Context())
	r, interrupted := newTestRequest(ctx, httptest.NewRecorder()), foci.Errorf(foci.OutcomeUnknown, "no response")
	before := r.NoteFailure(interrupted).Status
	disconnect()
	if after := r.NoteFailure(interrupted).Status; before != http.StatusInternalServerError || after != http.StatusBadRequest {
		t.Errorf("the status is %d while the client waits, and %d afterwards", before, after)
	}
}
