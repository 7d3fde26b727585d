package console

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestTransactionsPage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		f := c.console(t, "*=rw")
		object := foci.Name{Bucket: "docs", Key: "<script>x</script>"}
		put := func(ctx context.Context) error {
			_, err := f.client.Session(client.SessionOptions{Ack: foci.All, Timeout: 2 * patience}).Put(ctx, object, strings.NewReader("x"), 1, client.PutOptions{})
			return err
		}
		f.await(t, "/transactions", "No request is waiting", "Requests by process")

		// A traced write has a waterfall.
		id := foci.TraceID(2).Note()
		if err := put(client.WithTrace(t.Context(), id)); err != nil {
			t.Fatal(err)
		}
		// These rows appear only if the waterfall understands the steps that clients and nodes record.
		f.await(t, "/transactions/trace?id="+id.String(), `<tr class="answered">`, `<tr class="stored">`, " to n3, class reg, group 3")

		// A forwarded write has a waterfall too.
		showsForwardedWrite(t, c)

		// A read-only credential traces a read.
		reader := c.console(t, "*=r")
		for _, name := range []string{"docs/" + object.Key, exampleObject} {
			r := reader.post(t, "/transactions/trace", url.Values{"object": {name}})
			r.want(t, http.StatusSeeOther)
			reader.await(t, r.Header.Get("Location"), `<tr class="answered">`).wantNot(t, "<script>x")
		}

		// Bad input is refused.
		f.post(t, "/transactions/trace", url.Values{"object": {"docs"}}).want(t, http.StatusBadRequest, "BUCKET/KEY")
		f.get(t, "/transactions/trace").want(t, http.StatusBadRequest, "16 hexadecimal digits")
		f.get(t, "/transactions/trace?id=xyz").want(t, http.StatusBadRequest, "16 hexadecimal digits")
		f.get(t, "/transactions/trace?id=0123456789abcdef").want(t, http.StatusOK, "No process remembers this trace")

		// A write waits for a node.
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

func showsForwardedWrite(t *testing.T, c *testCluster) {
	f := open(t, c.configWith(t, "*=rw", client.Config{Forward: foci.ForwardAlways, Stall: patience}), bubble.Transport(t))
	own, id := peer.Of(f.client), foci.TraceID(4).Note()
	testwait.True(t, patience, "the console is linked to every node", func() bool {
		return own.Paths().IsUp(c.Nodes[0].ID()) && own.Paths().IsUp(c.Nodes[1].ID()) && own.Paths().IsUp(c.Nodes[2].ID())
	})
	s := f.client.Session(client.SessionOptions{Ack: foci.All, Timeout: patience})
	if _, err := s.Put(client.WithTrace(t.Context(), id), foci.Name{Bucket: "docs", Key: "forwarded"}, strings.NewReader("x"), 1, client.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	forwarded := own.Txns().Counters.Forwarded
	trace := f.await(t, "/transactions/trace?id="+id.String(), " through forwarder node n").Body
	if badges := strings.Count(trace, "Forwarded</span>"); forwarded == 0 || badges != int(forwarded) {
		t.Errorf("the trace has %d badges for %d forwarded requests:\n%s", badges, forwarded, trace)
	}

	// The column follows the column Done.
	row := regexp.MustCompile(fmt.Sprintf(`>%s</bdi></th>\s*<td[^>]*>\d+</td><td[^>]*>%d<`, ownProcess, forwarded))
	testwait.Until(t, patience, "the console's row counts the forwarded requests", func() error {
		if page := f.await(t, "/transactions", `Done</th><th class="num wide-only">Forwarded</th>`).Body; !row.MatchString(page) {
			return fmt.Errorf("the page does not match %v:\n%s", row, page)
		}
		return nil
	})
}
