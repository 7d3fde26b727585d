package bucketcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
)

// ErasureFlags are the flags that choose the erasure code or the replicas of a new bucket.
type ErasureFlags struct {
	Code     string // Code is a code such as "4+2", "off", or empty for the default.
	Replicas Replicas
	Yes      bool
}

// Add adds --erasure, --replicas and --yes to a command.
func (e *ErasureFlags) Add(c *cobra.Command) {
	c.Flags().StringVar(&e.Code, "erasure", "", "erasure code such as 4+2, which needs one disk or group for each shard, or off for replication (default: the cluster's default code)")
	c.Flags().Var(&e.Replicas, "replicas", "number of replicas, in a cluster with automatic placement (default: see foci layout replicas)")
	c.Flags().BoolVar(&e.Yes, "yes", false, "accept the risk of a code with one parity shard without a prompt")
}

// Parse validates the value of --erasure.
func (e *ErasureFlags) Parse(c *cobra.Command) error {
	if !c.Flags().Changed("erasure") {
		return nil
	}
	return CheckErasure(e.Code)
}

// CheckErasure validates a code such as 4+2, or the word off.
func CheckErasure(text string) error {
	if text == "" {
		return command.Usagef("the erasure code is empty: give a code such as 4+2, or off")
	}
	_, err := layout.ParseErasure(text)
	return command.Usage(err)
}

// Confirm asks the user to accept the risk of a code with one parity shard. It returns nil for any other code.
func (e *ErasureFlags) Confirm(ctx context.Context, a *command.App) error {
	risk := riskOf(e.Code)
	if risk == "" || e.Yes {
		return nil
	}
	return a.Consent(ctx, false, risk)
}

// riskOf explains the risk of a code with one parity shard, or returns "".
func riskOf(text string) string {
	if code, _ := layout.ParseErasure(text); code != nil {
		return layout.RiskOf(*code)
	}
	return ""
}

// ExplainPlacement prints how much space a new bucket takes and which failures it tolerates, unless the bucket is
// replicated on the default groups. A bucket without a name stands for all new buckets.
func ExplainPlacement(ctx context.Context, a *command.App, cl *client.Client, b *client.Bucket) {
	l := peer.Of(cl).Layout()
	p := layout.Placement{Groups: b.Groups}
	switch e := b.Erasure; {
	case e == nil:
	case e.State == "coding":
		p.Code, _ = record.ParseCode(e.Code) // A node has validated the code.
	default: // The bucket is still converting.
		p = l.TargetOf(b.Name)
	}
	if p.Equal(l.TargetOf("")) {
		return
	}
	for _, text := range topology.DescribePlacement(ctx, cl, b.Name, p) {
		a.Message("%s", text)
	}
}

// PlacementText describes the groups and the code of a new bucket. It also warns of an even number of replicas.
func PlacementText(a *command.App, cl *client.Client, b *client.Bucket) string {
	text := "on groups " + layout.GroupList(b.Groups)
	if b.Automatic {
		text = "with " + command.Plural(len(b.Groups), "replica")
	}
	switch e := b.Erasure; {
	case e == nil:
	case e.State == "coding" && b.Automatic:
		return "with erasure code " + e.Code + minSizeSuffix(ownMinSize(e))
	case e.State == "coding":
		return text + " with erasure code " + e.Code + minSizeSuffix(ownMinSize(e))
	case e.State == "growing", e.State == "recoding":
		return text + ", converting to erasure code " + e.Code + minSizeSuffix(ownMinSize(e)) + ","
	}
	switch n, l := len(b.Groups), peer.Of(cl).Layout(); {
	case n%2 != 0:
	case b.Automatic && !b.FixedReplicas && l.IsAutomatic() && n < l.Automatic.Replicas:
		a.Message("the bucket has %d of %d replicas, and gets the rest once the cluster has a disk for each", n, l.Automatic.Replicas)
	default:
		a.Message("%d %ss tolerate no more failures than %d; consider an odd number of %[2]ss", n, unitOf(b.Automatic), n-1)
	}
	return text
}
