package console

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

func TestTransactionsPage(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	f := c.console(t, "*=rw")
	object := foci.Name{Bucket: "docs", Key: "<script>x</script>"}
	put := func(ctx context.Context) error {
		_, err := f.client.Session(client.SessionOptions{Ack: foci.All, Timeout: 2 * patience}).Put(ctx, object, strings.NewReader("x"), 1, client.PutOptions{})
		return err
	}
	f.await(t, "/transactions", "No request is waiting", "Requests by process")

	t.Run("a write's waterfall", func(t *testing.T) {
		id := foci.TraceID(2).Note()
		if err := put(client.WithTrace(t.Context(), id)); err != nil {
			t.Fatal(err)
		}
		// These rows appear only if the waterfall understands the steps that clients and nodes record.
		f.await(t, "/transactions/trace?id="+id.String(), `<tr class="answered">`, `<tr class="stored">`, " to n3, class reg, group 3")
	})
	t.Run("a read-only credential traces a read", func(t *testing.T) {
		reader := c.console(t, "*=r")
		for _, name := range []string{"docs/" + object.Key, exampleObject} {
			r := reader.post(t, "/transactions/trace", url.Values{"object": {name}})
			r.want(t, http.StatusSeeOther)
			reader.await(t, r.Header.Get("Location"), `<tr class="answered">`).wantNot(t, "<script>x")
		}
	})
	t.Run("bad input", func(t *testing.T) {
		f.post(t, "/transactions/trace", url.Values{"object": {"docs"}}).want(t, http.StatusBadRequest, "BUCKET/KEY")
		f.get(t, "/transactions/trace").want(t, http.StatusBadRequest, "16 hexadecimal digits")
		f.get(t, "/transactions/trace?id=xyz").want(t, http.StatusBadRequest, "16 hexadecimal digits")
		f.get(t, "/transactions/trace?id=0123456789abcdef").want(t, http.StatusOK, "No process remembers this trace")
	})
	t.Run("a write waits for a node", func(t *testing.T) {
		if err := c.Stop(2); err != nil {
			t.Fatal(err)
		}
		done := make(chan error, 1)
		go func() { done <- put(t.Context()) }()
		f.await(t, "/transactions", "A path to n3", "No response from <bdi")
		if err := c.Start(2); err != nil {
			t.Fatal(err)
		}
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		f.await(t, "/transactions", "Recently delayed")
	})
}
