package client_test

import (
	"math"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestFences: a token is refused after a greater one of its lock, also when the object was put
// without a fence, or removed, meanwhile.
func TestFences(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s := c.dial(client.SessionOptions{})
		put := func(lock string, token uint64) error {
			t.Helper()
			_, err := putIf(t, s, "k", "x", client.PutOptions{Fence: client.Fence{Lock: lock, Token: token}})
			return err
		}
		want := func(kind foci.Kind, err error) {
			t.Helper()
			if kind == foci.NumKinds && err != nil || kind != foci.NumKinds && foci.KindOf(err) != kind {
				t.Fatalf("%v", err)
			}
		}
		const done = foci.NumKinds
		want(done, put("a", 5))
		want(done, put("a", 5))
		want(foci.PreconditionFailed, put("a", 4))
		want(done, put("b", 1))
		_, err := putIf(t, s, "k", "plain", client.PutOptions{})
		want(done, err)
		want(foci.PreconditionFailed, put("a", 4))
		_, err = s.Remove(t.Context(), name("k"))
		want(done, err)
		want(foci.PreconditionFailed, put("a", 4))
		_, err = s.RemoveIf(t.Context(), name("k"), client.Condition{Fence: client.Fence{Lock: "a", Token: 7}})
		want(done, err)
		c.stop(0) // the others know it, too
		want(foci.PreconditionFailed, put("a", 6))
		want(done, put("a", 7))
		c.start(0)
		want(done, put("c", 1))
		want(foci.PreconditionFailed, put("d", 1)) // of three locks
		want(done, put("a", math.MaxUint64))
		want(foci.PreconditionFailed, put("a", math.MaxUint64-1))
		want(foci.Invalid, put("a", 0))
		want(foci.Invalid, put("", 1))

		// With another condition both must be met.
		_, err = putIf(t, s, "k", "x", client.PutOptions{IfAbsent: true, Fence: client.Fence{Lock: "b", Token: 2}})
		want(foci.PreconditionFailed, err)
		if got := string(get(t, s, "k", client.GetOptions{})); got != "x" {
			t.Fatalf("%q", got)
		}
	})
}

func TestParseFence(t *testing.T) {
	for text, want := range map[string]client.Fence{
		"jobs/nightly:7": {Lock: "jobs/nightly", Token: 7}, "a:b:1": {Lock: "a:b", Token: 1},
		"": {}, ":": {}, ":1": {}, "a:": {}, "a:0": {}, "a:-1": {}, "a": {}, "a:18446744073709551616": {},
	} {
		f, err := client.ParseFence(text)
		if f != want || (err == nil) != (want != client.Fence{}) || err == nil && f.String() != text {
			t.Errorf("%s: %v, %v", text, f, err)
		}
	}
}
