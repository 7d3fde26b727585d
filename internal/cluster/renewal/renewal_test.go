package renewal

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// TestLooksDoNotPutOffTheNextAttempt: after an attempt that failed the next one
// comes when its pause is over, although the certificate was looked at meanwhile.
func TestLooksDoNotPutOffTheNextAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := authtest.Authority(t, auth.Key{1})
		r := New(authtest.Client(t, ca, "web", "*=rw").Certificates(), slog.New(slog.DiscardHandler))
		ctx, stop := context.WithCancel(t.Context())
		attempts := make(chan time.Time, 10)
		over := make(chan struct{})
		go func() {
			defer close(over)
			r.Run(ctx, func() []*mesh.Link {
				attempts <- time.Now()
				return nil // no node is reachable
			})
		}()
		defer func() { stop(); <-over }()

		r.Observe([]byte("another.")) // authorities than ours
		first := <-attempts
		time.Sleep(minPause - time.Second)
		r.Check() // as when a link comes up
		if pause := (<-attempts).Sub(first); pause != minPause {
			t.Errorf("the next attempt comes after %v, want %v", pause, minPause)
		}
	})
}

// A short command may end before Run has checked the certificate, or after Run has tried to renew it while no
// link was up yet. In both cases, the process must try to renew the certificate before it exits.
func TestSettleRenewsDueCertificate(t *testing.T) {
	ca := authtest.Authority(t, auth.Key{1})
	r := New(authtest.Client(t, ca, "web", "*=rw").Certificates(), slog.New(slog.DiscardHandler))
	attempts := 0
	links := func() []*mesh.Link {
		attempts++
		return nil
	}
	if r.Settle(links); attempts != 0 {
		t.Errorf("%d attempts for a certificate that is not due", attempts)
	}
	r.Observe([]byte("another."))
	if r.Settle(links); attempts != 1 {
		t.Errorf("%d attempts for a due certificate, want 1", attempts)
	}
}

// A credential in a read-only folder stays due. Each command would wait for the nodes' rate limit, only to
// discard the new certificate.
func TestSettleSkipsCredentialThatCannotBeStored(t *testing.T) {
	// Root ignores permissions, but this name leaves no room for the suffix of a temporary file.
	path := filepath.Join(t.TempDir(), strings.Repeat("n", 255))
	if err := os.Rename(authtest.File(t, authtest.Authority(t, auth.Key{1}), "web", "*=rw"), path); err != nil {
		t.Fatal(err)
	}
	credential, err := auth.LoadCredential(files.OS(), path, nil)
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	r := New(credential.Certificates(), slog.New(slog.NewTextHandler(&log, nil)))
	r.Observe([]byte("another."))
	r.Settle(func() []*mesh.Link {
		t.Error("the process requests a certificate that it cannot store")
		return nil
	})
	if !strings.Contains(log.String(), "cannot be replaced") {
		t.Errorf("the log has no warning: %q", &log)
	}
}
