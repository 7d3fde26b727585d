package hostile

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/transport/auth"
)

// orders tell an attacker process what to attack and for how long. The test binary re-executes
// itself and passes the orders in the environment.
type orders struct {
	Remotes    []string      `json:"remotes"`
	Credential string        `json:"credential"` // empty for an attacker without a credential
	For        time.Duration `json:"for"`
	Spin       bool          `json:"spin"` // only burn CPU, as a baseline
}

const ordersEnv = "FOCI_HOSTILE_ORDERS"

// obey runs the attacks of a hostile process and returns its exit status: 0 when
// no attack did harm.
func obey(text string) int {
	var o orders
	if err := json.Unmarshal([]byte(text), &o); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	ctx, cancel := context.WithTimeout(context.Background(), o.For)
	defer cancel()
	if o.Spin {
		for ctx.Err() == nil {
		}
		return 0
	}
	a, err := newAttacker(ctx, &o)
	if err != nil {
		fmt.Fprintln(os.Stderr, "the attacker cannot begin:", err)
		return 2
	}
	list := byStrangers
	if a.certs != nil {
		list = byClients
	}
	return a.all(ctx, list)
}

// newAttacker collects the cluster information that is available to any client.
func newAttacker(ctx context.Context, o *orders) (*attacker, error) {
	a := &attacker{remotes: o.Remotes}
	if o.Credential == "" {
		return a, nil
	}
	creds, err := auth.LoadCredential(files.OS(), o.Credential, nil)
	if err != nil {
		return nil, err
	}
	a.certs = creds.Certificates()
	if a.client, err = client.Dial(ctx, client.Config{Remotes: o.Remotes, Credential: o.Credential}); err != nil {
		return nil, err
	}
	a.nodes, err = peer.Nodes(ctx, a.client)
	for _, n := range a.nodes {
		if n.Node == nil {
			return nil, fmt.Errorf("node %s: %s", n.Name, n.Error)
		}
	}
	return a, err
}

// all runs the attacks concurrently.
func (a *attacker) all(ctx context.Context, list []attack) (status int) {
	errs := make([]error, len(list))
	var wg sync.WaitGroup
	for i := range list {
		wg.Go(func() { errs[i] = list[i].run(ctx, a) })
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n", list[i].name, err)
			status = 1
		}
	}
	return status
}
