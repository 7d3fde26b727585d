package bucketcmd

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

const (
	damageTimeout = time.Second     // damageTimeout limits the check for damage if a node is down.
	namesTimeout  = 5 * time.Second // namesTimeout leaves the nodes time to look up the names of damaged objects.
	maxNamed      = 5               // maxNamed is the number of damaged objects that a warning names.
)

// warnOfDamage prints a warning if a node knows of damaged records. A change of groups finishes even if it cannot copy the content
// of such a record, so the operator must not conclude that every object is protected.
func warnOfDamage(ctx context.Context, a *command.App, cl *client.Client) {
	if !hasDamage(ctx, cl) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, namesTimeout)
	defer cancel()
	scrubs, _ := topology.Scrubs(ctx, cl, false) // Without the reports, the warning names no object.
	a.Message("some objects are damaged, and stay unreadable unless a group has an intact copy: %s", damagedObjects(scrubs))
}

func hasDamage(ctx context.Context, cl *client.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, damageTimeout)
	defer cancel()
	nodes, _ := peer.Nodes(ctx, cl) // The change has succeeded, and foci doctor reports the damage too.
	return slices.ContainsFunc(nodes, func(n peer.NodeStatus) bool {
		return n.Node != nil && slices.ContainsFunc(n.Node.Backends, func(b report.BackendReport) bool { return b.Damaged > 0 })
	})
}

// damagedObjects names the first damaged objects in the nodes' scrub reports, and the command that lists all damage.
func damagedObjects(nodes []peer.ProcessStatus[[]report.ScrubReport]) string {
	var names []string
	for _, n := range nodes {
		if n.Is == nil {
			continue
		}
		for _, r := range *n.Is {
			for _, b := range r.Bad {
				if b.Key != "" {
					names = append(names, strconv.Quote(b.Bucket+"/"+b.Key))
				}
			}
		}
	}
	if len(names) == 0 {
		return "see foci scrub --status and foci bucket check"
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return strings.Join(names[:min(len(names), maxNamed)], ", ") + "; foci scrub --status has the full list"
}
