package diagcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/s3/livetrace"
)

const (
	requestsPollInterval = 250 * time.Millisecond
	// gatewaySearchInterval is the pause between searches for new members. It is also the delay before a failed poll
	// is retried.
	gatewaySearchInterval = time.Second
	// maxFilterText keeps a poll within the size limit of a status request.
	maxFilterText = 128
)

func requestsCommand(a *command.App) *cobra.Command {
	var r command.Remote
	var filter livetrace.Filter
	c := &cobra.Command{
		Use:   "requests",
		Short: "Watch the S3 requests of all gateways",
		Long: `Print a line for each S3 request that a gateway finishes, until Ctrl-C. The command needs an
administrator credential. It also watches gateways that start later. Messages on standard error show
which gateways it watches, and which nodes it cannot watch.

A line has the start time, gateway, user, client address, operation, bucket and key, HTTP status and
duration. A failure adds the S3 code and the reason. A question mark after the user's name means
that the signature was not verified. Lines contain no signatures, tokens or headers.

Requests never wait for this command. If the command reads too slowly, a gateway drops lines, and the
command reports how many. A request is shown only if it matches all filters.

  # Watch all requests
  foci requests
  # Find out why the requests of a user fail
  foci requests --user ann --errors
  # Print one JSON object for each slow request to a bucket
  foci requests --bucket photos --slow 500ms --json`,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := checkRequestFilter(&filter); err != nil {
				return err
			}
			cl, err := r.Dial(c.Context())
			if err != nil {
				return err
			}
			defer func() { _ = command.CloseClient(c.Context(), cl) }()
			w := &requestWatcher{app: a, peer: peer.Of(cl), filter: filter}
			return w.run(c.Context())
		},
	}
	r.Add(a, c)
	c.Flags().StringVar(&filter.Bucket, "bucket", "", "show only the requests to this bucket")
	c.Flags().StringVar(&filter.User, "user", "", "show only the requests of this user, including the user's keys and sessions")
	c.Flags().BoolVar(&filter.Errors, "errors", false, "show only the requests that failed")
	command.DurationVar(c.Flags(), &filter.Slow, "slow", 0, "show only the requests that took at least this long")
	return c
}

func checkRequestFilter(f *livetrace.Filter) error {
	if f.Bucket != "" {
		if err := foci.ValidateBucket(f.Bucket); err != nil {
			return command.Usage(err)
		}
	}
	if len(f.User) > maxFilterText {
		return command.Usagef("--user has %d bytes: want a name of at most %d", len(f.User), maxFilterText)
	}
	if f.Slow < 0 {
		return command.Usagef("--slow %v: want a positive duration, such as 500ms", f.Slow)
	}
	return nil
}

// requestWatcher polls each member of the mesh on its own goroutine, so that a dead member delays no other member.
type requestWatcher struct {
	app    *command.App
	peer   *peer.Peer
	filter livetrace.Filter

	output sync.Mutex // output serializes the writes to app.
}

// run prints requests until ctx ends. It fails if a node refuses the credential, or if the output cannot be written.
func (w *requestWatcher) run(outer context.Context) error {
	ctx, fail := context.WithCancelCause(outer)
	defer fail(nil)
	var running sync.WaitGroup
	var followed sync.Map
	for again := true; again; again = wait.For(ctx, gatewaySearchInterval) {
		for id, name := range w.members() {
			if _, known := followed.LoadOrStore(id, true); known {
				continue
			}
			running.Go(func() {
				defer followed.Delete(id)
				g := &gatewayWatch{requestWatcher: w, id: id, name: name}
				if err := g.follow(ctx); err != nil {
					fail(err)
				}
			})
		}
	}
	running.Wait()
	if outer.Err() != nil {
		return nil
	}
	return context.Cause(ctx)
}

// members returns the names of the processes that could serve S3. A separate gateway is a member outside the layout,
// and is named by its ID.
func (w *requestWatcher) members() map[foci.NodeID]string {
	names := map[foci.NodeID]string{}
	for _, r := range w.peer.Known() {
		names[r.Node] = r.Node.Short()
	}
	l := w.peer.Layout()
	for i := range l.Nodes {
		names[l.Nodes[i].ID] = l.Nodes[i].Name
	}
	delete(names, w.peer.Self().Node)
	return names
}

func (w *requestWatcher) message(format string, args ...any) {
	w.output.Lock()
	defer w.output.Unlock()
	w.app.Message(format, args...)
}

// gatewayWatch is the state of the goroutine that polls one member.
type gatewayWatch struct {
	*requestWatcher
	id     foci.NodeID
	name   string
	cursor livetrace.Cursor
	// identified reports whether the member's name has been read since the last failure.
	identified bool
	// failing reports whether the user was told that the member cannot be watched.
	failing bool
}

// follow polls the member until ctx ends or the member leaves the mesh. An error ends the command.
func (g *gatewayWatch) follow(ctx context.Context) error {
	defer g.stop(ctx)
	for {
		b, err := g.poll(ctx)
		pause := gatewaySearchInterval
		switch kind := foci.KindOf(err); {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			if err := g.print(&b); err != nil {
				return err
			}
			if b.More {
				continue
			}
			pause = requestsPollInterval
		case kind == foci.Denied && g.identified:
			return err
		case kind == foci.NotFound && g.identified && g.cursor.Watch == "":
			g.failing = false // The member serves no S3, but its gateway may open later.
		default:
			if !g.failing {
				g.message("cannot watch node %s, so any S3 requests that it serves are missing: %v", g.name, err)
			}
			g.identified, g.failing = false, true
			if _, present := g.members()[g.id]; !present {
				return nil
			}
		}
		if !wait.For(ctx, pause) {
			return nil
		}
	}
}

func (g *gatewayWatch) poll(ctx context.Context) (livetrace.Batch, error) {
	if !g.identified {
		var r report.NodeReport
		if err := g.peer.Ask(ctx, g.id, wire.AskNode, &r); err != nil {
			return livetrace.Batch{}, err
		}
		g.name = cmp.Or(r.Name, g.name)
		g.identified = true
	}
	return g.send(ctx, livetrace.Poll{Cursor: g.cursor, Filter: g.filter})
}

func (g *gatewayWatch) send(ctx context.Context, p livetrace.Poll) (b livetrace.Batch, err error) {
	text, err := json.Marshal(p)
	if err == nil {
		err = g.peer.Ask(ctx, g.id, wire.AskRequests+string(text), &b)
	}
	return b, err
}

// stop frees the watch on the gateway.
func (g *gatewayWatch) stop(ctx context.Context) {
	if g.cursor.Watch == "" || g.failing {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_, _ = g.send(ctx, livetrace.Poll{Cursor: g.cursor, Stop: true}) // If the request fails, the watch expires by itself.
}

// print writes a batch, reports any gap before the batch, and advances the cursor.
func (g *gatewayWatch) print(b *livetrace.Batch) error {
	switch {
	case g.cursor.Watch != "" && g.cursor.Watch != b.Watch:
		g.message("watching gateway %s again; it restarted or was not polled in time, so requests may be missing", g.name)
	case g.cursor.Watch == "" || g.failing:
		g.message("watching gateway %s", g.name)
	}
	if b.Dropped > 0 {
		g.message("gateway %s dropped %d lines that were not read in time; use a filter to get fewer lines", g.name, b.Dropped)
	}
	g.cursor, g.failing = b.Cursor, false
	g.output.Lock()
	defer g.output.Unlock()
	for i := range b.Lines {
		l := &b.Lines[i]
		l.Gateway = g.name
		if err := g.app.Print(l, func() error { return g.app.Line("%s", formatRequest(l)) }); err != nil {
			return err
		}
	}
	return nil
}

func formatRequest(l *livetrace.Line) string {
	user, name := cmp.Or(l.User, "-"), cmp.Or(l.Bucket, "-")
	if l.Unverified {
		user += "?"
	}
	if l.Key != "" {
		name += "/" + l.Key
	}
	text := fmt.Sprintf("%s  %s  %s  %s  %s  %s  %d  %v", l.Time.Local().Format("15:04:05.000"), l.Gateway, user,
		cmp.Or(l.Address, "-"), l.Operation, name, l.Status, l.Duration.Round(10*time.Microsecond))
	if l.Code != "" {
		text += "  " + l.Code + ": " + l.Reason
	}
	return text
}
