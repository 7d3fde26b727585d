package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// taskFlags are the flags of a command that starts a background task, such as a scrub, on all
// nodes.
type taskFlags struct {
	command.Remote
	statusOnly, wait bool
}

// addTask defines the flags on c. statusHelp and waitHelp are the help texts of --status and --wait.
func (s *taskFlags) addTask(a *command.App, c *cobra.Command, statusHelp, waitHelp string) {
	c.Flags().BoolVar(&s.statusOnly, "status", false, statusHelp)
	c.Flags().BoolVar(&s.wait, "wait", false, waitHelp+"; --timeout applies to each request to the nodes")
	s.Add(a, c)
}

// WithClient validates the flags, connects to the cluster, and calls do.
func (s *taskFlags) withClient(c *cobra.Command, do func(context.Context, *client.Client) error) error {
	if s.statusOnly && s.wait {
		return command.Usagef("--status and --wait cannot be used together")
	}
	return s.Remote.WithClient(c.Context(), do)
}

// pollInterval is the polling interval of --wait.
const pollInterval = 500 * time.Millisecond

// task starts and monitors one kind of background task. R is the type of a backend's report.
type task[R any] struct {
	client         *client.Client
	requestReports func(ctx context.Context, c *client.Client, start bool) ([]peer.ProcessStatus[[]R], error)
	run            func(*R) taskRun
	// add adds a backend's report to the sum of the other reports of its disk.
	add   func(sum, r *R)
	names diskNames
}

// taskRun is the part of a backend's report that all kinds of task have in common.
type taskRun struct {
	node        foci.NodeID
	backend     foci.BackendID
	peerBackend foci.BackendID // peerBackend is the backend of another group, for a task that involves a pair.
	requested   bool           // requested is true from the request for a run until that run finishes.
	ended       time.Time      // ended is when the last run finished.
	errorText   *string        // ErrorText points to the report's error text, which markIncomplete may overwrite.
}

// poll requests a report from every node, and also starts the task if the start argument is true. A node that does not
// respond within --timeout has no report in the result.
func (t *task[R]) poll(ctx context.Context, s *taskFlags, start bool) ([]peer.ProcessStatus[[]R], error) {
	one, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	all, err := t.requestReports(one, t.client, start)
	switch {
	case ctx.Err() != nil:
		return nil, foci.Errorf(foci.Canceled, "the command was stopped: %w", context.Cause(ctx))
	case errors.Is(err, context.DeadlineExceeded):
		return all, nil
	}
	return all, err
}

// follow starts the task unless --status was given, and returns the nodes' reports. With --wait, it
// polls until the task has finished, and returns the final reports with an error text for each
// backend that did not complete the task.
func (t *task[R]) follow(ctx context.Context, s *taskFlags) ([]peer.ProcessStatus[[]R], error) {
	first, err := t.poll(ctx, s, !s.statusOnly)
	if err != nil || !s.wait {
		return first, err
	}
	last := first
	for t.isRunning(last) {
		select {
		case <-ctx.Done(): // The next call of poll returns the error.
		case <-time.After(pollInterval):
		}
		if last, err = t.poll(ctx, s, false); err != nil {
			return nil, err
		}
	}
	t.markIncomplete(first, last)
	return last, nil
}

// isRunning reports whether any backend is still working on the requested task.
func (t *task[R]) isRunning(all []peer.ProcessStatus[[]R]) bool {
	for _, r := range t.backends(all) {
		if r.requested {
			return true
		}
	}
	return false
}

// markIncomplete compares the final reports with the first reports. If a backend did not complete the task,
// markIncomplete sets the error text of that backend's final report. The backend's node may have been down when the
// task started, or may have restarted since.
func (t *task[R]) markIncomplete(first, last []peer.ProcessStatus[[]R]) {
	before, silent := t.backends(first), map[foci.NodeID]string{}
	for i := range first {
		silent[first[i].ID] = first[i].Error
	}
	for id, final := range t.backends(last) {
		switch initial, answered := before[id]; {
		case !answered:
			*final.errorText = "the disk did not receive the request: " + cmp.Or(silent[final.node], "its node joined after the request was sent")
		case *initial.errorText != "":
			*final.errorText = *initial.errorText
		case initial.requested && final.ended.Equal(initial.ended):
			*final.errorText = "the task was interrupted, for example by a node restart or a full disk: run the command again"
		}
	}
}

// backends indexes the reports by backend and, for a task that involves a pair, by the other
// backend.
func (t *task[R]) backends(all []peer.ProcessStatus[[]R]) map[[2]foci.BackendID]taskRun {
	runs := map[[2]foci.BackendID]taskRun{}
	for _, p := range all {
		if p.Is != nil {
			for i := range *p.Is {
				r := t.run(&(*p.Is)[i])
				r.node = p.ID
				runs[[2]foci.BackendID{r.backend, r.peerBackend}] = r
			}
		}
	}
	return runs
}

// rowOf returns the same key for the reports that share a row of the table.
func (t *task[R]) rowOf(r taskRun) [2]foci.BackendID {
	return [2]foci.BackendID{t.names.id(r.backend), t.names.id(r.peerBackend)}
}

// incompleteError returns an error if any node did not report, or any backend reported an error.
func (t *task[R]) incompleteError(all []peer.ProcessStatus[[]R]) error {
	silent, idle := 0, map[[2]foci.BackendID]bool{}
	for i := range all {
		if all[i].Is == nil {
			silent++
		}
	}
	for _, r := range t.backends(all) {
		if *r.errorText != "" {
			idle[t.rowOf(r)] = true
		}
	}
	switch {
	case silent > 0:
		return foci.Errorf(foci.Unreachable, "%d of %d nodes did not report", silent, len(all))
	case len(idle) > 0:
		return foci.Errorf(foci.NotReady, "%s did not complete the task", command.Plural(len(idle), t.names.noun()))
	}
	return nil
}

// print prints the reports of all nodes. With --json, it prints one object per node. Otherwise it
// prints a table with one row per backend or disk, and a message for each node that did not report.
func (t *task[R]) print(a *command.App, all []peer.ProcessStatus[[]R], header string, row func(node string, r *R) []string) error {
	var rows [][]string
	for i := range all {
		p := &all[i]
		switch {
		case a.JSON:
			a.PrintItem(p)
		case p.Is == nil:
			a.Message("node %s: %s", p.Name, p.Error)
		default:
			first := len(rows)
			for _, r := range mergeReports(*p.Is, func(r *R) [2]foci.BackendID { return t.rowOf(t.run(r)) }, t.add) {
				rows = append(rows, row(p.Name, &r))
			}
			if t.names.byDisk() { // The order in which a node reports its backends means nothing to a user.
				slices.SortFunc(rows[first:], slices.Compare)
			}
		}
	}
	return a.Table(t.names.header(header), rows)
}
