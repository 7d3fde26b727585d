package diagcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

func eventsCommand(a *command.App) *cobra.Command {
	var r command.Remote
	var follow bool
	c := &cobra.Command{
		Use:   "events",
		Short: "Show recent events on all nodes",
		Long: `Show recent state changes on all nodes, oldest first. Events include peers that became unreachable
or recovered, full or failed disks, new layouts, certificate changes, and nodes that start, stop, or
leave or rejoin the quorum.

Each node keeps about 500 events in memory, and also writes them to its log. Timestamps come from
each node's own clock.

  # Show recent events
  foci events
  # Keep printing new events until Ctrl-C
  foci events --follow
  # Print one JSON object per event
  foci events --json`,
		RunE: func(c *cobra.Command, _ []string) error {
			cl, err := r.Dial(c.Context())
			if err != nil {
				return err
			}
			defer func() { _ = command.CloseClient(c.Context(), cl) }()
			return showEvents(c.Context(), a, cl, r.Timeout, follow)
		},
	}
	r.Add(a, c)
	c.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing new events until interrupted")
	return c
}

// eventsPollInterval is the interval at which --follow polls the nodes.
const eventsPollInterval = time.Second

// nodeEvent is an event with its node.
type nodeEvent struct {
	Node string `json:"node"`
	report.Event
}

func showEvents(ctx context.Context, a *command.App, c *client.Client, timeout time.Duration, follow bool) error {
	seen, silent := map[foci.NodeID]time.Time{}, map[foci.NodeID]bool{}
	for {
		limited, cancel := context.WithTimeout(ctx, timeout)
		all, err := peer.Events(limited, c, seen)
		cancel()
		if ctx.Err() != nil || err != nil && !follow {
			return err
		}
		var fresh []nodeEvent
		for i := range all {
			p := &all[i]
			if p.Is == nil {
				if !silent[p.ID] {
					a.Message("node %s did not report its events: %s", p.Name, p.Error)
				}
				silent[p.ID] = true
				continue
			}
			silent[p.ID] = false
			for _, e := range *p.Is {
				fresh, seen[p.ID] = append(fresh, nodeEvent{p.Name, e}), e.At
			}
		}
		slices.SortStableFunc(fresh, func(x, y nodeEvent) int { return x.At.Compare(y.At) })
		for i := range fresh {
			if err := a.Print(&fresh[i], func() error { return a.Line("%s", command.EscapeText(fresh[i].String())) }); err != nil {
				return err
			}
		}
		if !follow {
			if len(fresh) == 0 && len(silent) > 0 {
				return command.ErrReported
			}
			return nil
		}
		if !wait.For(ctx, eventsPollInterval) {
			return nil
		}
	}
}

// String formats the event as one line.
func (e *nodeEvent) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s  %-8s %-5s %-11s %s", e.At.Local().Format("2006-01-02 15:04:05"), e.Node, e.Level, e.Part, e.What)
	for _, k := range slices.Sorted(maps.Keys(e.About)) {
		if k != "err" {
			fmt.Fprintf(&b, " %s=%s", k, e.About[k])
		}
	}
	if err := e.About["err"]; err != "" {
		b.WriteString(": " + err) // The error goes last because it may be long.
	}
	return b.String()
}
