package clustercmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/server/settings"
)

// gcFlags are the flags of gc.
type gcFlags struct {
	taskFlags
	abortAge    time.Duration
	abort       bool // abort reports whether --abort-uploads was given.
	awaitExpiry bool
}

func gcCommand(a *command.App) *cobra.Command {
	s := gcFlags{taskFlags: taskFlags{wait: true}}
	c := &cobra.Command{
		Use:   "gc",
		Short: "Free the space of deleted objects and abandoned uploads now",
		Long: `Free the space of deleted objects now, and report how much space returned. Nodes do the same
automatically within minutes. The command can rewrite much of a disk, and needs an administrator
credential.

Deleted content stays for the bucket's history age, which is one minute by default. Versions in a
versioned bucket stay until you delete them. An object over 4 MiB keeps its space while one of its
replicas is down. --abort-uploads also aborts uploads that are still running.

The exit status is 1 if a node does not report, if something could not be freed, or if a full disk still
holds garbage.

  # Free what can be freed now
  foci gc
  # Also free the objects that were deleted in the last minute
  foci gc --wait
  # Also abort the uploads that began more than a day ago
  foci gc --abort-uploads 24h`,
		RunE: func(c *cobra.Command, _ []string) error {
			if s.abort = c.Flags().Changed("abort-uploads"); s.abortAge < 0 {
				return command.Usagef("--abort-uploads %v: the age must not be negative", s.abortAge)
			}
			return s.withClient(c, func(ctx context.Context, cl *client.Client) error { return runGC(ctx, a, cl, &s) })
		},
	}
	command.DurationVar(c.Flags(), &s.abortAge, "abort-uploads", 0, "abort the unfinished uploads that are older than `AGE`, such as 24h")
	c.Flags().BoolVar(&s.awaitExpiry, "wait", false, "wait until the history of recently deleted objects has expired")
	s.Add(a, c)
	return c
}

// gcResult is the output of gc.
type gcResult struct {
	Released       int      `json:"released"`        // deleted or replaced large objects
	AbortedUploads int      `json:"aborted_uploads"` // S3 multipart uploads
	Abandoned      uint64   `json:"abandoned_bytes"` // content of unfinished uploads
	Reclaimed      uint64   `json:"reclaimed_bytes"` // disk space on all backends together
	Retained       int      `json:"retained"`        // large objects that are still kept as history
	Problems       []string `json:"problems"`

	full bool // full reports whether a disk is still full although it holds garbage.
}

func (r *gcResult) problem(format string, args ...any) {
	r.Problems = append(r.Problems, fmt.Sprintf(format, args...))
}

// addCollections adds the nodes' reports to r.
func (r *gcResult) addCollections(all []peer.ProcessStatus[report.CollectionReport]) {
	for _, p := range all {
		if p.Is == nil {
			r.problem("node %s: %s", p.Name, p.Error)
			continue
		}
		r.Released, r.Abandoned, r.Retained = r.Released+p.Is.Released, r.Abandoned+p.Is.Abandoned, r.Retained+p.Is.Retained
		if p.Is.Blocked > 0 {
			r.problem("node %s: %d objects or uploads could not be freed: %s", p.Name, p.Is.Blocked, p.Is.Why)
		}
	}
}

func runGC(ctx context.Context, a *command.App, c *client.Client, s *gcFlags) error {
	r, compaction := gcResult{Problems: []string{}}, compactionTask(c)
	before, err := compaction.poll(ctx, &s.taskFlags, false)
	if err != nil {
		return err
	}
	if s.abort {
		if r.AbortedUploads, err = abortUploads(ctx, c, s); err != nil {
			r.problem("not all S3 uploads were aborted: %v", err)
		}
	}
	emptied := a.Waiting("emptying the trash of unmounted file systems")
	if err := (fsadmin.Scheduler{Client: c}).EmptyTrash(ctx); err != nil {
		r.problem("not all trash was emptied: %v", err)
	}
	emptied()
	all, err := topology.Collect(ctx, c, topology.CollectOptions{AbortUploads: s.abort, AbortOlderThan: s.abortAge, AwaitExpiry: s.awaitExpiry, Progress: gcProgress(a)})
	if err != nil {
		return err
	}
	r.addCollections(all)
	ended := a.Waiting("compacting the logs")
	after, err := compaction.follow(ctx, &s.taskFlags)
	if ended(); err != nil {
		return err
	}
	r.addCompactions(before, after)
	if err := a.Print(r, func() error { return printGC(a, &r, s) }); err != nil || len(r.Problems) == 0 {
		return err
	}
	if r.full {
		return &foci.Error{
			Kind: foci.NotReady, Msg: "a disk is still full although it holds deleted or replaced data",
			Fix: "run foci gc again when that history has expired, delete more objects, or add a disk",
		}
	}
	return &foci.Error{Kind: foci.NotReady, Msg: "some space could not be freed", Fix: "resolve the listed problems, check with foci node ls that all nodes are up, and run foci gc again"}
}

// Compaction leaves this much garbage in the open segment and in each sealed segment, even on a full disk.
const (
	logOverhead     = 1 << 20
	segmentOverhead = 64 << 10
)

// addCompactions adds the disk space that compaction reclaimed between two reports.
func (r *gcResult) addCompactions(before, after []peer.ProcessStatus[[]report.CompactionReport]) {
	net := func(c *report.CompactionReport) uint64 { return c.Freed - min(c.Copied, c.Freed) }
	earlier := map[foci.BackendID]uint64{}
	for _, p := range before {
		for i := 0; p.Is != nil && i < len(*p.Is); i++ {
			earlier[(*p.Is)[i].Backend] = net(&(*p.Is)[i])
		}
	}
	for _, p := range after {
		for i := 0; p.Is != nil && i < len(*p.Is); i++ {
			c := &(*p.Is)[i]
			if was, known := earlier[c.Backend]; known {
				r.Reclaimed += net(c) - min(was, net(c))
			}
			if c.Error != "" {
				r.problem("node %s, group %d: cannot compact: %s", p.Name, c.Group, c.Error)
			}
			if garbage := c.Log - min(c.Live, c.Log); c.Full && garbage > logOverhead+uint64(c.Segments)*segmentOverhead {
				r.full = true
				r.problem("node %s, group %d: the disk of %s is still full, and holds %v of garbage and retained history", p.Name, c.Group, c.Dir, settings.Size(garbage))
				if c.Left > 0 {
					r.problem("node %s, group %d: %d segments cannot be compacted: %s", p.Name, c.Group, c.Left, c.Why)
				}
			}
		}
	}
}

func printGC(a *command.App, r *gcResult, s *gcFlags) error {
	for _, p := range r.Problems {
		a.Message("%s", p)
	}
	rows := [][]string{{"large objects freed", fmt.Sprint(r.Released)}}
	if s.abort {
		rows = append(rows, []string{"S3 uploads aborted", fmt.Sprint(r.AbortedUploads)})
	}
	rows = append(rows, []string{"unfinished uploads freed", settings.Size(r.Abandoned).String()}, []string{"disk space reclaimed", settings.Size(r.Reclaimed).String()})
	if r.Retained > 0 {
		rows = append(rows, []string{"large objects kept as history", fmt.Sprint(r.Retained)})
	}
	return a.Columns(rows)
}

// gcProgressEvery is the minimum time between two progress messages of gc.
const gcProgressEvery = 5 * time.Second

// gcProgress returns a function that prints the progress of a collection.
func gcProgress(a *command.App) func([]peer.ProcessStatus[report.CollectionReport]) {
	last, announced := time.Now(), false
	return func(all []peer.ProcessStatus[report.CollectionReport]) {
		var r gcResult
		var until time.Time
		r.addCollections(all)
		for _, p := range all {
			if p.Is != nil && p.Is.WaitingUntil.After(until) {
				until = p.Is.WaitingUntil
			}
		}
		switch {
		case a.JSON:
		case !until.IsZero() && !announced:
			announced = true
			a.Message("waiting %v for the history of recently deleted objects to expire", max(time.Until(until).Round(time.Second), time.Second))
		case until.IsZero() && time.Since(last) >= gcProgressEvery:
			last = time.Now()
			a.Message("freed %d large objects and %v of unfinished uploads so far", r.Released, settings.Size(r.Abandoned))
		}
	}
}

// abortUploads aborts the S3 multipart uploads that are too old, and returns their number.
func abortUploads(ctx context.Context, c *client.Client, s *gcFlags) (aborted int, err error) {
	uploads := upload.Store{Session: c.Session(client.SessionOptions{Timeout: s.Timeout})}
	cutoff := time.Now().Add(-s.abortAge)
	for u, err := range uploads.All(ctx) {
		if err != nil {
			return aborted, err
		}
		if u.Began.After(cutoff) {
			continue
		}
		if err := uploads.Abort(ctx, u); err != nil {
			return aborted, err
		}
		aborted++
	}
	return aborted, nil
}
