package mesh

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestEqualTables sends requests that are not answered: half of them go by each of two equally
// good route tables, and one that is sent again goes by another channel.
func TestEqualTables(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server := startNode(t, 1, func(c *Config) {
			c.Listen = []Listener{{Addr: "127.0.0.1:0", Table: 0}, {Addr: "127.0.0.1:0", Table: 1}}
		})
		client := startClient(t, func(c *Config) { c.Classes[foci.Bulk].Tables = foci.Tables{{0, 1}} })
		first, second := addrOf(server.Addrs()[0].String()), addrOf(server.Addrs()[1].String())
		second.Table = 1
		l, err := client.AddPeer(Peer{Node: server.id, Addrs: []route.Address{first, second}, Eager: true})
		if err != nil {
			t.Fatal(err)
		}
		send := func(q *Request) foci.Table {
			q.Class, q.Method = foci.Bulk, methodHold
			got := ask(t, l, q)
			in := <-server.held
			_, table := q.Channel()
			t.Cleanup(func() {
				in.Reply(nil, nil)
				get(t, got)
			})
			return table
		}
		send(new(Request))
		waitFor(t, "a channel in each table", func() bool { return l.lanes[foci.Bulk].Load() != nil })
		by := map[foci.Table]int{}
		for range 7 {
			by[send(new(Request))]++
		}
		if by[0] < 3 || by[1] < 3 {
			t.Errorf("requests by table: %v", by)
		}
		for _, ch := range *l.open[foci.Bulk].Load() {
			if table := send(&Request{Avoid: ch.ID}); table == ch.Peer.Table {
				t.Errorf("a request that avoids channel %d goes by table %d again", ch.ID, table)
			}
		}
	})
}
