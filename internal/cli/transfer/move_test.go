package transfer

import (
	"io"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// TestMoveKeepsChangedSource changes the source between the copy and the removal of a move.
func TestMoveKeepsChangedSource(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		check := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		cluster := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1)})
		c, err := client.Dial(ctx, client.Config{Network: bubble.Net(t), Remotes: cluster.Addrs[:1]})
		check(nil, err)
		defer c.Close()
		check(nil, c.CreateBucket(ctx, "versioned", client.BucketOptions{}))
		check(nil, c.SetBucket(ctx, "versioned", client.BucketSettings{Versioning: client.VersioningEnabled}))
		s := c.Session(client.SessionOptions{})
		writes := map[string]func(foci.Name){
			"put":    func(n foci.Name) { check(s.Put(ctx, n, strings.NewReader("put"), 3, client.PutOptions{})) },
			"append": func(n foci.Name) { check(s.Append(ctx, n, strings.NewReader("+"), 1)) },
		}
		read := func(n foci.Name) string {
			r, err := s.Get(ctx, n, client.GetOptions{})
			check(nil, err)
			defer r.Close()
			content, err := io.ReadAll(r)
			check(nil, err)
			return string(content)
		}
		for _, bucket := range []string{"plain", "versioned"} {
			for _, steps := range [][]string{{"put", "put"}, {"put", "append"}, {"append", "append"}, {"put", "append", "put"}, {"put", "append", "append"}} {
				from := foci.Name{Bucket: bucket, Key: strings.Join(steps, "-")}
				to := foci.Name{Bucket: bucket, Key: "moved"}
				for _, step := range steps[:len(steps)-1] {
					writes[step](from)
				}
				obj, err := s.Open(ctx, from, client.OpenOptions{})
				check(nil, err)
				writes[steps[len(steps)-1]](from)
				want := read(from)
				if err := removeMoved(ctx, obj, to); foci.KindOf(err) != foci.PreconditionFailed || !strings.Contains(err.Error(), "changed during the move") {
					t.Fatalf("%v: removing the changed source: %v", from, err)
				}
				obj.Close()
				check(ForSession(s).Move(ctx, from, to))
				if _, err := s.Stat(ctx, from); foci.KindOf(err) != foci.NotFound || read(to) != want {
					t.Errorf("%v: after the second move, the source gives %v and the target has %q; want %q", from, err, read(to), want)
				}
			}
		}
	})
}

// TestMoveUpKeepsSources moves a prefix into its parent, where one target is itself a source.
func TestMoveUpKeepsSources(t *testing.T) {
	store := newMemory()
	name := func(key string) foci.Name { return foci.Name{Bucket: "bkt", Key: key} }
	store.content[name("a/a/x")], store.content[name("a/x")] = "inner", "outer"
	c, err := New(t.Context(), Options{
		Objects: store, From: Place{Remote: true, Bucket: "bkt", Key: "a"}, To: Place{Remote: true, Bucket: "bkt"},
		Recursive: true, Move: true, Parallel: 1,
	})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.Run(t.Context(), func(Event) {})
	if foci.KindOf(err) != foci.Invalid || store.content[name("x")] != "outer" || store.content[name("a/a/x")] != "inner" {
		t.Errorf("the move returned %v and left %v", err, store.content)
	}
}
