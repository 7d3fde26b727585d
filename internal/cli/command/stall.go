package command

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vbauerster/mpb/v8"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
)

const (
	// stallAfter is how long a command must make no progress before it looks for nodes that are down.
	stallAfter = 3 * time.Second
	// stallProbeTimeout is how long a node has to respond before it counts as down.
	stallProbeTimeout = 2 * time.Second
)

// NewProgressLine starts a progress display on standard error. [App.ExplainStalls] prints its messages above the display.
func (a *App) NewProgressLine() *mpb.Progress {
	line := mpb.New(mpb.WithOutput(a.Stderr))
	a.progressLine.Store(line)
	return line
}

// ExplainStalls prints a message when a long command makes no progress while nodes are down, even if standard error is
// not a terminal. The result of the progress function must change whenever the command advances. The needs argument
// says which steps require the nodes that are down. ExplainStalls watches until stop is called.
func (a *App) ExplainStalls(ctx context.Context, c *client.Client, progress func() int64, needs string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		watchStalls(ctx, progress, func() []string { return downNodes(ctx, c) }, func(down []string) {
			out := a.Stderr
			if line := a.progressLine.Load(); line != nil { // The display would overwrite any other output.
				out = line
			}
			WriteMessage(out, "no progress while these nodes do not respond: %s; %s (start the nodes, or run foci node ls for details)", strings.Join(down, ", "), needs)
		})
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// watchStalls calls report when progress stalls while nodes are down. It does not repeat a report while the same nodes
// are down.
func watchStalls(ctx context.Context, progress func() int64, down func() []string, report func([]string)) {
	var reported []string
	for last := progress(); wait.For(ctx, stallAfter); last = progress() {
		if progress() != last {
			continue
		}
		nodes := down()
		if ctx.Err() != nil || progress() != last {
			continue
		}
		if len(nodes) > 0 && !slices.Equal(nodes, reported) {
			report(nodes)
		}
		reported = nodes
	}
}

// downNodes returns the sorted names of the storage nodes that do not respond.
func downNodes(ctx context.Context, c *client.Client) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, stallProbeTimeout)
	defer cancel()
	for n := range peer.NodeStates(ctx, c) {
		if !n.Up && len(n.Groups) > 0 {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}
