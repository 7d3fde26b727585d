package diagcmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/server/settings"
)

func meshCommand(a *command.App) *cobra.Command {
	var f meshFilter
	limits := false
	c := a.QueryCommand(&cobra.Command{
		Use:   "mesh",
		Short: "Show the links between processes and their channels",
		Long: `Show the connections of every node and of this client, with one line for each channel:

  P50, P99           median and 99th percentile of the last 64 pings
  QUEUED, IN-FLIGHT  number and size of the messages
  MOVED              requests that were resent on another channel
  LAST-CLOSE         when and why the channel last closed or failed to open

The states suspect and down mean that the peer is unreachable. The state one-way means that only the
peer could open channels, so requests use a relay.

Further tables count relayed requests and forwarded uploads. With --limits, another table shows each
node's resource limits and their five largest users. The user - stands for all unauthenticated peers.

  # Show all links
  foci mesh
  # Show the links of node n2 that are down
  foci mesh --node n2 --state down
  # Print one JSON object per process
  foci mesh --json`,
	}, func(ctx context.Context, c *client.Client) error {
		if f.class != "" && new(foci.Class).UnmarshalText([]byte(f.class)) != nil {
			return command.Usagef("--class %.80q: want ping, state, reg, bulk or recovery", f.class)
		}
		all, err := peer.Mesh(ctx, c)
		if err != nil {
			return err
		}
		return printMesh(a, all, &f, limits)
	})
	c.Flags().StringVar(&f.node, "node", "", "only links of this node, in either direction")
	c.Flags().StringVar(&f.class, "class", "", "only channels of this class: ping, state, reg, bulk or recovery")
	c.Flags().StringVar(&f.state, "state", "", "only links or channels in this state, like open, opening, down or one-way")
	c.Flags().BoolVar(&limits, "limits", false, "also show the usage of each node's resource limits")
	return c
}

// printMesh prints the links of all processes.
func printMesh(a *command.App, all []peer.ProcessStatus[report.MeshStatus], f *meshFilter, limits bool) error {
	names := processNames(all)
	var rows, forwards, copies, shares [][]string
	for i := range all {
		p := &all[i]
		f.apply(p, names)
		if a.PrintItem(p) {
			continue
		}
		rows = append(rows, meshRows(p, names)...)
		forwards = append(forwards, forwardRow(p)...)
		copies = append(copies, forwarderRow(p)...)
		if limits {
			shares = append(shares, shareRows(p)...)
		}
	}
	if a.JSON {
		return nil
	}
	if err := a.Table(meshHeader, rows); err != nil {
		return err
	}
	if len(forwards) > 0 {
		if err := a.Table("NODE RELAYS DONE FAILED BYTES", forwards); err != nil {
			return err
		}
	}
	if len(copies) > 0 {
		if err := a.Table("FORWARDER UPLOADS COPYING DONE NOT-SENT FAILED BYTES", copies); err != nil {
			return err
		}
	}
	if len(shares) == 0 {
		return nil
	}
	return a.Table(sharesHeader, shares)
}

// meshFilter selects links and channels; empty fields select all.
type meshFilter struct{ node, class, state string }

// apply removes the links and channels that the filter does not select from a report.
func (f *meshFilter) apply(p *peer.ProcessStatus[report.MeshStatus], names map[foci.NodeID]string) {
	if p.Is == nil || *f == (meshFilter{}) {
		return
	}
	is := func(want, got string) bool { return want == "" || want == got }
	p.Is.Links = slices.DeleteFunc(p.Is.Links, func(l report.LinkStatus) bool {
		return !is(f.node, p.Name) && !is(f.node, nameOf(names, l.Peer.Node))
	})
	if f.class == "" && f.state == "" {
		return
	}
	for i := range p.Is.Links {
		l := &p.Is.Links[i]
		l.Channels = slices.DeleteFunc(l.Channels, func(c report.ChannelStatus) bool {
			return !is(f.class, c.Class.String()) || !is(f.state, c.State) && !is(f.state, linkState(l))
		})
	}
	p.Is.Links = slices.DeleteFunc(p.Is.Links, func(l report.LinkStatus) bool {
		return len(l.Channels) == 0 && (f.class != "" || !is(f.state, linkState(&l)))
	})
}

// processNames maps the ID of each process to its name.
func processNames[T any](all []peer.ProcessStatus[T]) map[foci.NodeID]string {
	names := make(map[foci.NodeID]string, len(all))
	for _, p := range all {
		names[p.ID] = p.Name
	}
	delete(names, foci.NodeID{}) // The zero ID means a transport client or "no relay", so it has no name.
	return names
}

func nameOf(names map[foci.NodeID]string, id foci.NodeID) string {
	switch name := names[id]; {
	case name != "":
		return name
	case id.IsZero():
		return "-"
	}
	return id.Short()
}

const meshHeader = "FROM TO CLASS N TABLE STATE P50 ~P99 ~QUEUED ~IN-FLIGHT ~SENT ~MOVED ~AGE ~REMOTE ~LOCAL LAST-CLOSE"

func meshRows(p *peer.ProcessStatus[report.MeshStatus], names map[foci.NodeID]string) [][]string {
	if p.Is == nil {
		return [][]string{{p.Name, "-", "-", "-", "-", "no response", "-", "-", "-", "-", "-", "-", "-", "-", "-", p.Error}}
	}
	var rows [][]string
	slices.SortStableFunc(p.Is.Links, func(a, b report.LinkStatus) int {
		return strings.Compare(nameOf(names, a.Peer.Node), nameOf(names, b.Peer.Node))
	})
	for i := range p.Is.Links {
		l := &p.Is.Links[i]
		to := nameOf(names, l.Peer.Node)
		shown := 0
		for j := range l.Channels {
			if c := &l.Channels[j]; c.State != "idle" {
				shown++
				rows = append(rows, append([]string{p.Name, to}, channelRow(l, c)...))
			}
		}
		if shown == 0 {
			rows = append(rows, []string{
				p.Name, to, "-", "-", "-", linkState(l), "-", "-", strconv.Itoa(l.Waiting),
				amount(l.InFlight, l.Bytes), "-", strconv.FormatInt(l.Moved, 10), "-", "-", "-", lastClose(l.LastClose, l.LastAt),
			})
		}
	}
	return rows
}

// forwardRow returns the table row for the requests that a process has relayed, or nil if it has
// relayed none.
func forwardRow(p *peer.ProcessStatus[report.MeshStatus]) [][]string {
	if p.Is == nil || p.Is.Forwarded == (report.RelayStatus{}) {
		return nil
	}
	f := &p.Is.Forwarded
	return [][]string{{
		p.Name, strconv.FormatInt(f.Now, 10), strconv.FormatInt(f.Done, 10), strconv.FormatInt(f.Failed, 10), settings.Size(f.Bytes).String(),
	}}
}

// forwarderRow returns the table row for the content that a node has forwarded to other replicas, or nil
// if it has forwarded none.
func forwarderRow(p *peer.ProcessStatus[report.MeshStatus]) [][]string {
	if p.Is == nil || p.Is.Forwarder == (report.ForwarderStatus{}) {
		return nil
	}
	f, row := &p.Is.Forwarder, []string{p.Name}
	for _, n := range []int64{f.Uploads, f.Now, f.Done, f.NotSent, f.Failed} {
		row = append(row, strconv.FormatInt(n, 10))
	}
	return [][]string{append(row, settings.Size(f.Bytes).String())}
}

func channelRow(l *report.LinkStatus, c *report.ChannelStatus) []string {
	state := c.State
	if !l.Up {
		state = linkState(l) + ":" + state
	}
	table, age, remote, local := "-", "-", "-", "-"
	if c.Local != "" {
		table, age, remote, local = fmt.Sprint(c.Peer.Table), command.FormatAge(c.Age), c.Peer.Addr, c.Local
	}
	trip := func(d time.Duration) string {
		if d == 0 {
			return "-" // no ping was answered
		}
		return command.FormatAge(d)
	}
	last := "-" // For an open channel, the last close is only shown with --json.
	if c.State != "open" || !l.Up {
		last = lastClose(c.LastClose, c.LastAt)
	}
	return []string{
		c.Class.String(), strconv.Itoa(c.Index), table, state, trip(c.RTTp50), trip(c.RTTp99), amount(int64(c.Queued), c.QueuedB),
		amount(int64(c.InFlight), c.Bytes), strconv.FormatInt(c.Sent, 10), strconv.FormatInt(c.Moved, 10), age, remote, local, last,
	}
}

// linkState returns the state of a link as one word.
func linkState(l *report.LinkStatus) string {
	if l.OneWay {
		return "one-way"
	}
	return l.State
}

// amount formats a number of messages, and their bytes if there are any.
func amount(messages, bytes int64) string {
	if bytes == 0 {
		return strconv.FormatInt(messages, 10)
	}
	return fmt.Sprintf("%d/%v", messages, settings.Size(bytes))
}

// lastClose formats when and why the last channel ended.
func lastClose(why string, at time.Time) string {
	if why == "" {
		return "-"
	}
	return command.FormatAge(time.Since(at)) + " ago: " + why
}

const sharesHeader = "NODE LIMIT USED OF HELD-BY"

// shareRows returns a table row for each of a node's limits that is in use, with the principals
// that use the most.
func shareRows(p *peer.ProcessStatus[report.MeshStatus]) [][]string {
	if p.Is == nil {
		return nil
	}
	var rows [][]string
	for limit, is := range p.Is.Shares.All() {
		if is.Used == 0 {
			continue
		}
		number := func(n int64) string { return strconv.FormatInt(n, 10) }
		if strings.Contains(limit, "bytes") {
			number = func(n int64) string { return settings.Size(n).String() }
		}
		var holders []string
		for i := range is.Top {
			holders = append(holders, fmt.Sprintf("%s:%s", is.Top[i].Name(), number(is.Top[i].Used)))
		}
		rows = append(rows, []string{p.Name, limit, number(is.Used), number(is.Limit), strings.Join(holders, ",")})
	}
	return rows
}
