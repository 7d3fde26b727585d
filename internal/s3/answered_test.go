package s3

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestEachCallIsTold: with its context, its name and its status, also when it is refused.
func TestEachCallIsTold(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		own := client.Hosted(startCluster(t, 1).Nodes[0].Peer())
		type mark struct{}
		var told []string
		session := own.Session(client.SessionOptions{})
		s := New(Config{
			Session: session, Ready: func() bool { return true }, Clients: account.NewDirectory(nil, account.Users{Session: session}),
			Begin: func(r *http.Request) *http.Request {
				return r.WithContext(context.WithValue(r.Context(), mark{}, r.Header.Get("Traceparent")))
			},
			Answered: func(ctx context.Context, operation string, status int, began time.Time) {
				if since := time.Since(began); since < 0 || since > time.Minute {
					t.Errorf("it began %v ago", since)
				}
				told = append(told, fmt.Sprint(ctx.Value(mark{}), " ", operation, " ", status))
			},
		})
		for _, c := range []struct{ method, target, want string }{
			{"PUT", "/docs/a", "x PutObject 403"}, // it is not signed
			{"PATCH", "/docs/a", "x unknown 405"},
		} {
			told = nil
			r := httptest.NewRequest(c.method, c.target, strings.NewReader(""))
			r.Header.Set("Traceparent", "x")
			s.ServeHTTP(httptest.NewRecorder(), r)
			if len(told) != 1 || told[0] != c.want {
				t.Errorf("%s %s: %q, want %q", c.method, c.target, told, c.want)
			}
		}
	})
}
