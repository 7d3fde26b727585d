package alerts

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/alerting"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/transport/auth"
)

// FileName is the name of the file in a node's directory. A node creates the file when the cluster first has alerts.
const FileName = "alerts.json"

const (
	// pollInterval is the time between two checks of whether the node must stand in for a job.
	pollInterval = 5 * time.Second
	// refreshInterval is the greatest age of a node's copy of a destination or of a shared state.
	refreshInterval = time.Minute
	// partingTimeout is how long a stopping node waits for the file, whose disk may hang.
	partingTimeout = 2 * time.Second
	maxFile        = 64 << 20
)

// Config describes the node that runs a [Service].
type Config struct {
	// Client must have administrator rights.
	Client *client.Client
	// Keys opens the secrets of destinations. It is nil in a cluster without a key.
	Keys *auth.Keys
	Log  *slog.Logger
	// Node is this node's name, and Others returns the names of the other nodes that are up.
	Node   string
	Others func() []string
	// File is the path of the node's copy of the alerts.
	File string
}

// Service is a node's part in the alerts.
type Service struct {
	Config
	store     Store
	changed   chan struct{} // changed wakes the writer of the file.
	redefined chan struct{} // redefined wakes Run.

	mu      sync.Mutex // mu guards watches.
	watches map[string]*watch
}

// NewService returns a service that knows the alerts of the node's last run.
func NewService(c Config) *Service {
	s := &Service{
		Config: c, store: Store{c.Client.Session(client.SessionOptions{})}, watches: map[string]*watch{},
		changed: make(chan struct{}, 1), redefined: make(chan struct{}, 1),
	}
	text, err := files.ReadFile(files.OS(), c.File, maxFile)
	var all []memory
	if err == nil {
		all, err = parseFile(text)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.Log.Warn("cannot read the node's copy of the alerts, so the node needs a quorum before it can send alerts", "err", err)
	}
	for _, m := range all {
		s.watches[m.Job.ID] = &watch{Service: s, id: m.Job.ID, memory: m, machine: alerting.Machine{State: m.State, Base: m.Base}}
	}
	return s
}

// parseFile decodes the content of [FileName].
func parseFile(text []byte) (all []memory, err error) {
	if err := json.Unmarshal(text, &all); err != nil {
		return nil, err
	}
	for i := range all {
		if j := &all[i].Job; j.Kind != job.Alerts || j.Validate() != nil {
			return nil, foci.Errorf(foci.Corrupt, "entry %d does not define alerts", i+1)
		}
	}
	return all, nil
}

// Define replaces the definitions. It is the function for [runner.Runner.Defined].
func (s *Service) Define(jobs []job.Job) {
	old, watches := s.allWatches(), map[string]*watch{}
	for _, j := range jobs {
		if j.Kind == job.Alerts {
			w := cmp.Or(old[j.ID], &watch{Service: s, id: j.ID})
			w.remember(func(m *memory) { m.Job = j })
			watches[j.ID] = w
		}
	}
	s.mu.Lock()
	s.watches = watches
	s.mu.Unlock()
	wait.Signal(s.redefined)
	wait.Signal(s.changed)
}

func (s *Service) allWatches() map[string]*watch {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.watches)
}

// Open implements [runner.Open]. It never changes a definition, because the job may have been paused or removed since
// the runner decided to open it.
func (s *Service) Open(ctx context.Context, env runner.Env) (runner.Worker, error) {
	w := s.allWatches()[env.Job.ID]
	if w == nil {
		return nil, foci.Errorf(foci.NotFound, "the job has been removed")
	}
	if err := w.readDestination(ctx, w.recall().Job); err != nil {
		return nil, err
	}
	return &worker{watch: w}, nil
}

// Run stands in for the jobs that cannot run, until ctx ends.
func (s *Service) Run(ctx context.Context) {
	written := make(chan struct{})
	go func() { defer close(written); s.keepFile(ctx) }()
	var running sync.WaitGroup
	stops := map[*watch]context.CancelFunc{}
	for ctx.Err() == nil {
		watches := s.allWatches()
		for w, stop := range stops {
			if watches[w.id] != w {
				stop()
				delete(stops, w)
			}
		}
		for _, w := range watches {
			if stops[w] == nil {
				ctx, stop := context.WithCancel(ctx)
				stops[w] = stop
				running.Go(func() { w.standBy(ctx) })
			}
		}
		select {
		case <-s.redefined:
		case <-ctx.Done():
		}
	}
	running.Wait()
	select {
	case <-written:
	case <-time.After(partingTimeout):
	}
}

// keepFile writes the file whenever its content has changed. It has its own goroutine, because the disk may hang.
func (s *Service) keepFile(ctx context.Context) {
	last, failed := []byte("[]"), false
	if _, err := files.OS().Stat(s.File); err == nil {
		last = nil
	}
	for ctx.Err() == nil {
		select {
		case <-s.changed:
		case <-ctx.Done():
		}
		watches := s.allWatches()
		all := []memory{}
		for _, id := range slices.Sorted(maps.Keys(watches)) {
			all = append(all, watches[id].recall())
		}
		text, err := json.Marshal(all)
		if err == nil && !bytes.Equal(text, last) {
			err = files.OS().WriteSecret(s.File, text)
		}
		if err == nil {
			last = text
		} else if !failed {
			s.Log.Warn("cannot save the node's copy of the alerts", "err", err)
		}
		failed = err != nil
	}
}

// isFirst reports whether this node stands in for the jobs. Each side of a partition has one such node.
func (s *Service) isFirst() bool {
	return !slices.ContainsFunc(s.Others(), func(other string) bool { return other < s.Node })
}

// standBy keeps the watch's copies up to date, and runs the job's rounds while no node saves the job's state.
func (w *watch) standBy(ctx context.Context) {
	var refreshedAt, saved time.Time
	aliveAt, standing := time.Now(), false // aliveAt is on this node's clock, so that another node's wrong clock cannot hide a silent job.
	for pause := time.Duration(0); wait.For(ctx, pause); {
		j := w.recall().Job
		pause = min(pollInterval, j.Interval)
		if j.Paused {
			aliveAt, standing = time.Now(), false
			continue
		}
		if !w.isFirst() {
			aliveAt, saved = time.Now(), time.Time{}
		} else if at := w.savedAt(ctx); !at.IsZero() && !at.Equal(saved) {
			aliveAt, saved = time.Now(), at
		}
		if silent := time.Since(aliveAt) >= job.SilentAfter; silent != standing {
			standing, refreshedAt = silent, time.Time{}
			if silent {
				w.Log.Warn("no node runs the job, so this node sends its alerts", "job", j.Name)
			}
		}
		if refreshedAt.IsZero() || time.Since(refreshedAt) >= refreshInterval {
			if w.refresh(ctx, j) || standing {
				refreshedAt = time.Now()
			}
		}
		if standing {
			w.standIn(ctx, j)
		}
	}
}

// savedAt returns when the job's state was last saved, or the zero time if that is unknown.
func (w *watch) savedAt(ctx context.Context) time.Time {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	state, _ := w.store.jobs().State(ctx, w.id) // A job whose state cannot be read counts as silent.
	return state.Saved
}

// refresh updates the node's copies of the destination and of the shared state. It also stores the changes that the
// node made while it stood in for the job. It reports whether it has succeeded.
func (w *watch) refresh(ctx context.Context, j job.Job) bool {
	if w.readDestination(ctx, j) != nil {
		return false
	}
	w.turn.Lock()
	defer w.turn.Unlock()
	return w.sync(ctx) == nil
}

// standIn runs a round in place of the job. If the webhook is down as well, the log is the only place to report that
// failure.
func (w *watch) standIn(ctx context.Context, j job.Job) {
	err := w.round(ctx)
	failing := err != nil && ctx.Err() == nil && len(w.recall().State.Outbox) > 0
	if failing && !w.failing {
		w.Log.Warn("cannot deliver alerts", "job", j.Name, "err", err)
	}
	w.failing = failing
}
