package cli

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// taskFlags are the flags of a command that starts a background task of all nodes.
type taskFlags struct {
	remoteFlags
	show, wait bool
}

// addTask adds the flags to a command; the texts are the help of --status and --wait.
func (s *taskFlags) addTask(a *app, c *cobra.Command, show, wait string) {
	c.Flags().BoolVar(&s.show, "status", false, show)
	c.Flags().BoolVar(&s.wait, "wait", false, wait+"; --timeout applies to each request to the nodes")
	s.add(a, c)
}

// withClient calls do with a client.
func (s *taskFlags) withClient(c *cobra.Command, do func(context.Context, *client.Client) error) error {
	if s.show && s.wait {
		return usagef("--status and --wait exclude one another")
	}
	return s.remoteFlags.withClient(c.Context(), do)
}

// taskLook is how often --wait asks.
const taskLook = 500 * time.Millisecond

// task is a background task of the backends, of which each reports an R.
type task[R any] struct {
	ask func(ctx context.Context, start bool) ([]client.ProcessStatus[[]R], error)
	run func(*R) taskRun
}

// taskRun is what a report says about the task that was asked for.
type taskRun struct {
	node    foci.NodeID
	backend foci.BackendID
	with    foci.BackendID // of another group, if the task is about both
	asked   bool           // it has not ended
	ended   time.Time      // when the last one did
	why     *string        // why the backend does not do it
}

// once asks all nodes once. A node that does not answer within --timeout is one that
// gives no report.
func (t *task[R]) once(ctx context.Context, s *taskFlags, start bool) ([]client.ProcessStatus[[]R], error) {
	one, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	all, err := t.ask(one, start)
	switch {
	case ctx.Err() != nil:
		return nil, foci.Errorf(foci.Canceled, "given up: %w", context.Cause(ctx))
	case errors.Is(err, context.DeadlineExceeded):
		return all, nil
	}
	return all, err
}

// follow asks as the flags say, with --wait until the task has ended, and returns the
// last answer. It says why of each backend that has not done what it was asked for.
func (t *task[R]) follow(ctx context.Context, s *taskFlags) ([]client.ProcessStatus[[]R], error) {
	first, err := t.once(ctx, s, !s.show)
	if err != nil || !s.wait {
		return first, err
	}
	last := first
	for t.runs(last) {
		select {
		case <-ctx.Done(): // which the next question says
		case <-time.After(taskLook):
		}
		if last, err = t.once(ctx, s, false); err != nil {
			return nil, err
		}
	}
	t.explain(first, last)
	return last, nil
}

// runs reports whether a backend has not ended what it was asked for.
func (t *task[R]) runs(all []client.ProcessStatus[[]R]) bool {
	for _, r := range t.backends(all) {
		if r.asked {
			return true
		}
	}
	return false
}

// explain says in the last answer why a backend has not done what it was asked for, by
// the first answer: a node may have been down, or may have been restarted since.
func (t *task[R]) explain(first, last []client.ProcessStatus[[]R]) {
	before, silent := t.backends(first), map[foci.NodeID]string{}
	for i := range first {
		silent[first[i].ID] = first[i].Error
	}
	for id, now := range t.backends(last) {
		switch was, answered := before[id]; {
		case !answered:
			*now.why = "it was not asked: " + cmp.Or(silent[now.node], "its node is new")
		case *was.why != "":
			*now.why = *was.why
		case was.asked && now.ended.Equal(was.ended):
			*now.why = "it was interrupted, as by a restart of its node or a full disk: ask again"
		}
	}
}

// backends are the reports, by backend and the one with which it does the task.
func (t *task[R]) backends(all []client.ProcessStatus[[]R]) map[[2]foci.BackendID]taskRun {
	runs := map[[2]foci.BackendID]taskRun{}
	for _, p := range all {
		if p.Is != nil {
			for i := range *p.Is {
				r := t.run(&(*p.Is)[i])
				r.node = p.ID
				runs[[2]foci.BackendID{r.backend, r.with}] = r
			}
		}
	}
	return runs
}

// undone is an error if some of the nodes gave no report, or some of their backends do
// not do what they were asked for.
func (t *task[R]) undone(all []client.ProcessStatus[[]R]) error {
	silent, idle := 0, 0
	for i := range all {
		if all[i].Is == nil {
			silent++
		}
	}
	for _, r := range t.backends(all) {
		if *r.why != "" {
			idle++
		}
	}
	switch {
	case silent > 0:
		return foci.Errorf(foci.Unreachable, "%d of %d nodes gave no report", silent, len(all))
	case idle > 0:
		return foci.Errorf(foci.NotReady, "%d backends have not done it", idle)
	}
	return nil
}

// print prints what all nodes report: as JSON one object for each node, else a table with
// the row of each report, and why a node gives none.
func (t *task[R]) print(a *app, all []client.ProcessStatus[[]R], header string, row func(node string, r *R) []string) error {
	var rows [][]string
	for i := range all {
		p := &all[i]
		switch {
		case a.json:
			if err := a.print(p, nil); err != nil {
				return err
			}
		case p.Is == nil:
			a.message("node %s: %s", p.Name, p.Error)
		default:
			for j := range *p.Is {
				rows = append(rows, row(p.Name, &(*p.Is)[j]))
			}
		}
	}
	if a.json {
		return nil
	}
	return a.table(header, rows)
}
