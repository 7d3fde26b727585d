package e2e

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestRacers: of 64 callers that put the same absent object at once one wins, on each of many
// keys, while a node is killed in every tenth race.
func TestRacers(t *testing.T) {
	t.Parallel()
	racers, keys := 64, testmain.Size(10, 1000)
	c := startCluster(t)
	clients := make([]*client.Client, 4)
	for i := range clients {
		clients[i] = dial(t, c)
	}
	raced := make(chan int, keys)
	var killing sync.WaitGroup
	killing.Go(func() { killSome(t, c, raced) })
	for k := range keys {
		race(t, clients, foci.Name{Bucket: "races", Key: fmt.Sprint(k)}, racers)
		raced <- k
	}
	close(raced)
	killing.Wait()
}

// killSome kills a node after every tenth race, and starts it again five races later.
func killSome(t *testing.T, c *cluster, raced <-chan int) {
	down := ""
	for k := range raced {
		var err error
		switch {
		case k%10 == 1:
			down = fmt.Sprintf("n%d", 1+k/10%3)
			err = c.kill(down)
		case k%10 == 6:
			err = c.serve(down)
		}
		if err != nil {
			t.Errorf("node %s: %v", down, err)
			return
		}
	}
}

// race has callers put one object, and compares what they hear with what is there.
func race(t *testing.T, clients []*client.Client, n foci.Name, racers int) {
	var mu sync.Mutex
	won, unknown := map[string]bool{}, map[string]bool{} // guarded by mu
	var all sync.WaitGroup
	for i := range racers {
		all.Go(func() {
			s, mine := clients[i%len(clients)].Session(client.SessionOptions{}), fmt.Sprint("racer ", i)
			_, err := s.Put(t.Context(), n, strings.NewReader(mine), int64(len(mine)), client.PutOptions{IfAbsent: true})
			mu.Lock()
			defer mu.Unlock()
			switch kind := foci.KindOf(err); {
			case err == nil:
				won[mine] = true
			case kind == foci.OutcomeUnknown:
				unknown[mine] = true
			case kind != foci.PreconditionFailed && kind != foci.Busy && kind != foci.NoQuorum:
				t.Errorf("%v: %s: %v", n, mine, err)
			}
		})
	}
	all.Wait()
	got, err := readAll(t.Context(), clients[0].Session(client.SessionOptions{}), n)
	winner := string(got)
	if err != nil || len(won) > 1 || !won[winner] && (len(won) == 1 || !unknown[winner]) {
		t.Errorf("%v is %q, %v; won: %v, unknown: %v", n, winner, err, won, unknown)
	}
}
