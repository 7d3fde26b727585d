package client_test

import (
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestHostedClientLivesAsLongAsItsHost(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		host := newCluster(t, 1).dialWith(client.Config{})
		hosted := map[string]*client.Client{"hosted": client.Hosted(host), "nested": client.Hosted(client.Hosted(host))}
		for key, c := range hosted {
			if err := c.Close(); err != nil {
				t.Fatal(err)
			}
			put(t, c.Session(ackAll), key, nil)
			checked(host.Session(ackAll).Stat(t.Context(), name(key)))(t)
		}
		if err := host.Close(); err != nil {
			t.Fatal(err)
		}
		for key, c := range hosted {
			select {
			case <-c.Done():
			default:
				t.Errorf("the %s client is open after its host was closed", key)
			}
		}
	})
}
