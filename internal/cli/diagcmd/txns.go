package diagcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/server/settings"
)

func txnsCommand(a *command.App) *cobra.Command {
	var r command.Remote
	var every time.Duration
	c := &cobra.Command{
		Use:   "txns",
		Short: "Show pending transactions, resend counters and request latencies",
		Long: `Show the transactions of every node and of this client, in up to four tables:

  1. The transactions that each process has started. EXPIRED counts timeouts, and
     HINTS counts the objects of which another replica may have missed a write.
  2. The requests that each node has served, with their latency.
  3. The uploads that one replica has forwarded to the others. FALLBACKS counts
     the uploads that had to be resent directly.
  4. The pending transactions. A parked transaction waits for an unreachable node,
     and a queued transaction waits for earlier large requests.

  # Print the tables once
  foci txns
  # Print them every five seconds
  foci txns --watch --every 5s
  # Print JSON, which also lists each pending transaction
  foci txns --json`,
		RunE: func(c *cobra.Command, _ []string) error {
			if every < 100*time.Millisecond {
				return command.Usagef("--every %v: want at least 100ms", every)
			}
			cl, err := r.Dial(c.Context())
			if err != nil {
				return err
			}
			defer func() { _ = command.CloseClient(c.Context(), cl) }()
			return watchTxns(c.Context(), a, cl, r.TimeoutPerOperation, every, r.Timeout)
		},
	}
	c.Flags().BoolVar(&r.TimeoutPerOperation, "watch", false, "print the report repeatedly until interrupted")
	command.DurationVar(c.Flags(), &every, "every", 2*time.Second, "interval between reports with --watch")
	r.Add(a, c)
	return c
}

// watchTxns shows the transactions once, or until ctx ends.
func watchTxns(ctx context.Context, a *command.App, cl *client.Client, watch bool, every, timeout time.Duration) error {
	for {
		one, cancel := context.WithTimeout(ctx, timeout)
		all, err := peer.Txns(one, cl)
		if err == nil {
			guests, _ := peer.GuestTxns(one, cl) // A member that does not respond in time has the error in its report.
			all = append(all, guests...)
		}
		cancel()
		if err == nil {
			err = printTxns(a, all)
		}
		if err != nil || !watch {
			return err
		}
		if !wait.For(ctx, every) {
			return nil
		}
		if !a.JSON {
			if err := errors.Join(a.Line(""), a.Line("%s", command.FormatTime(time.Now()))); err != nil {
				return err
			}
		}
	}
}

func printTxns(a *command.App, all []peer.ProcessStatus[report.TxnStatus]) error {
	if a.JSON {
		for i := range all {
			a.PrintItem(all[i])
		}
		return nil
	}
	names := processNames(all)
	var totals, served, forwarded, pending [][]string
	for i := range all {
		p := &all[i]
		if p.Is == nil {
			totals = append(totals, []string{p.Name, "no response: " + p.Error})
			continue
		}
		k := &p.Is.Counters
		row := []string{p.Name, strconv.Itoa(len(p.Is.Pending) + p.Is.More), settings.Size(p.Is.Bytes).String()}
		for _, n := range []uint64{k.Submitted, k.Transmitted, k.Resent, k.Stalls, k.Parked, k.Done, k.Failed, k.Expired, k.Late, uint64(p.Is.Hints)} {
			row = append(row, strconv.FormatUint(n, 10))
		}
		totals = append(totals, row)
		served = append(served, servedRows(p)...)
		if k.Forwarded > 0 {
			forwarded = append(forwarded, []string{p.Name, strconv.FormatUint(k.Forwarded, 10), strconv.FormatUint(k.ForwardFallbacks, 10)})
		}
		pending = append(pending, flows(p, names)...)
	}
	if err := a.Table("PROCESS PENDING ~HELD ~SUBMITTED SENT RESENT STALLED ~PARKED DONE FAILED ~EXPIRED ~LATE ~HINTS", totals); err != nil {
		return err
	}
	return errors.Join(
		furtherTable(a, "PROCESS SERVED DONE FAILED P50 P99", served),
		furtherTable(a, "PROCESS FORWARDED FALLBACKS", forwarded),
		furtherTable(a, "PROCESS TO ~VIA CLASS ~TABLE STATE COUNT SIZE OLDEST ATTEMPTS TRACE", pending),
	)
}

// furtherTable prints an empty line and a table, unless the table has no rows.
func furtherTable(a *command.App, header string, rows [][]string) error {
	if len(rows) == 0 {
		return nil
	}
	return errors.Join(a.Line(""), a.Table(header, rows))
}

// servedRows returns a table row for each class of requests that a process has served.
func servedRows(p *peer.ProcessStatus[report.TxnStatus]) (rows [][]string) {
	for i := range p.Is.Served {
		s := &p.Is.Served[i]
		rows = append(rows, []string{
			p.Name, s.Class.String(), strconv.FormatUint(s.Done, 10), strconv.FormatUint(s.Failed, 10), command.FormatQuantile(&s.Took, 0.5), command.FormatQuantile(&s.Took, 0.99),
		})
	}
	return rows
}

// flow is the key by which pending transactions are grouped.
type flow struct {
	to, via foci.NodeID
	class   foci.Class
	table   foci.Table
	state   string
	// forwarded reports that via is a forwarder rather than a relay.
	forwarded bool
}

// flows groups the pending transactions of a process into table rows, oldest first.
func flows(p *peer.ProcessStatus[report.TxnStatus], names map[foci.NodeID]string) [][]string {
	type sum struct {
		flow
		count, attempts int
		size            int64
		oldest          time.Duration
		trace           foci.TraceID // trace of the oldest transaction
	}
	sums := map[flow]*sum{}
	for i := range p.Is.Pending {
		t := &p.Is.Pending[i]
		f := flow{t.Peer, t.Via, t.Class, t.Table, t.State, t.Forwarded}
		s := sums[f]
		if s == nil {
			s = &sum{flow: f}
			sums[f] = s
		}
		s.count++
		s.size += t.Size
		if s.attempts = max(s.attempts, t.Attempts); t.Age >= s.oldest {
			s.oldest, s.trace = t.Age, t.Trace
		}
	}
	list := make([]*sum, 0, len(sums))
	list = slices.AppendSeq(list, maps.Values(sums))
	slices.SortFunc(list, func(a, b *sum) int { return cmp.Compare(b.oldest, a.oldest) })
	var rows [][]string
	for _, s := range list {
		via := nameOf(names, s.via)
		if s.forwarded {
			via += " (forwarder)"
		}
		rows = append(rows, []string{
			p.Name, nameOf(names, s.to), via, s.class.String(), fmt.Sprint(s.table), s.state,
			strconv.Itoa(s.count), settings.Size(s.size).String(), command.FormatAge(s.oldest), strconv.Itoa(s.attempts), s.trace.String(),
		})
	}
	if p.Is.More > 0 {
		rows = append(rows, []string{p.Name, fmt.Sprintf("and %d more", p.Is.More)})
	}
	return rows
}

func traceCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "trace ID",
		Short: "Show the recorded steps of an operation across all nodes",
		Long: `Show the steps that the nodes recorded for the operation with this trace ID. Each line has the time,
the process and the step. Steps are ordered by the clocks of the processes that recorded them.

An operation started with --trace has every step recorded. For other operations, only slow or resent
steps are recorded, under the ID that foci txns shows. Each process keeps its last 4,096 steps.

  # Trace a put, which prints its trace ID
  foci put --trace docs/hello.txt hello.txt
  # Show that trace again
  foci trace 0123456789abcdef`,
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		id, err := foci.ParseTraceID(args[0])
		if err != nil {
			return command.Usage(err)
		}
		cl, err := r.Dial(c.Context())
		if err != nil {
			return err
		}
		defer func() { _ = command.CloseClient(c.Context(), cl) }()
		return printTrace(c.Context(), a, cl, id)
	})
}

func printTrace(ctx context.Context, a *command.App, c *client.Client, id foci.TraceID) error {
	steps, err := peer.Trace(ctx, c, id)
	for i := range steps {
		s := &steps[i]
		if err := a.Print(s, func() error {
			return a.Line("%s", command.StepLine(s, steps[0].At))
		}); err != nil {
			return err
		}
	}
	if err == nil && len(steps) == 0 {
		err = foci.Errorf(foci.NotFound, "no process has recorded steps for trace %v", id)
	}
	return err
}
