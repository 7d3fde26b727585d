package healer

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/healplan"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/healing"
)

// Host is the node that a Healer runs on. Its methods are called concurrently.
type Host interface {
	// ID returns the node's ID.
	ID() foci.NodeID
	// Layout returns the node's layout, or nil if the node has none yet.
	Layout() *layout.Snapshot
	// Leader returns the keepers' leader as far as the node knows, or zero. It sends no request.
	Leader() foci.NodeID
	// Disks asks a node, which may be this node, for the state of its disks. An error means that the node is down.
	Disks(ctx context.Context, node foci.NodeID) (*status.Disks, error)
	// SpeaksOtherProtocol reports whether the last attempt to connect to a node has failed because of the node's protocol.
	SpeaksOtherProtocol(node foci.NodeID) bool
	// Commit makes the next layout the successor of the base layout. It records the why argument in the history, unless
	// that argument is empty. It fails with [foci.StaleLayout] if the layout has changed since base.
	Commit(ctx context.Context, base *layout.Snapshot, next *layout.Layout, why string) error
}

// Healer observes the cluster, and commits the changes that healing decides on. Its methods are safe for concurrent use.
type Healer struct {
	host        Host
	log         *slog.Logger
	wake        chan struct{} // wake has capacity 1, and makes Run compute its pause again.
	forecasting sync.WaitGroup

	mu       sync.Mutex
	latest   *status.Healing // latest is nil unless the node is a keeper and has finished a round. It is immutable.
	forecast *forecast       // forecast is nil if and only if the latest field is nil.
	asked    chan struct{}   // asked is closed when the next round has a result. It is nil if nobody waits.
	actions  map[healing.Kind]uint64
}

// watch is the state of a node's rounds while the node is a keeper. Only Run uses it.
type watch struct {
	decider  *healplan.Decider
	began    time.Time // began is the origin of the decider's monotonic clock.
	observed *healplan.Observation
	logged   map[waitKey]bool // logged holds the present waits that this leader has logged.
	failure  string           // failure is the error of the last commit, or empty.
	last     round

	forecaster healplan.Forecaster // forecaster belongs to the goroutine of the running forecast.
	forecast   *forecast           // forecast is the newest forecast, or nil.
}

// New returns a healer that logs its actions and waits to log.
func New(host Host, log *slog.Logger) *Healer {
	return &Healer{host: host, log: log, wake: make(chan struct{}, 1), actions: make(map[healing.Kind]uint64)}
}

// Wake tells the healer that the layout has changed.
func (h *Healer) Wake() {
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

// Run repeats the rounds whenever the node is a keeper, until ctx ends.
func (h *Healer) Run(ctx context.Context) {
	defer h.forecasting.Wait()
	var w *watch
	for {
		var due <-chan time.Time
		if l := h.host.Layout(); !isWatcher(l, h.host.ID()) {
			w = nil
			h.publish(nil, nil, h.takeAsked())
		} else {
			if w == nil {
				now := time.Now()
				w = &watch{decider: healplan.New(), began: now, last: round{layout: l, ended: now, hasMore: l.IsAutomatic()}}
			}
			due = time.After(w.last.pause(l, h.isAsked()) - time.Since(w.last.ended))
		}
		select {
		case <-ctx.Done():
			return
		case <-h.wake:
		case <-due:
			h.runRound(ctx, w)
		}
	}
}

func (h *Healer) runRound(ctx context.Context, w *watch) {
	asked, l := h.takeAsked(), h.host.Layout()
	w.observed = Observe(ctx, h.host, l, w.observed)
	if ctx.Err() != nil { // Every node seems to be down.
		return
	}
	d := w.decider.Step(time.Since(w.began), l, w.observed)
	leads := h.host.Leader() == h.host.ID()
	acts := leads && d.Action != nil
	if !acts {
		w.failure = ""
	}
	w.renewForecast(&h.forecasting, l, asked != nil)
	h.publish(reportOf(l, &d, leads, w.failure), w.forecast, asked)
	if leads {
		w.logged = h.logWaits(d.Waits, w.logged)
	} else {
		w.logged = nil
	}
	hasMore := acts && h.commit(ctx, w, l, &d)
	w.last = round{layout: l, ended: time.Now(), hasMore: hasMore, maintenance: d.Maintenance, isPlacing: isPlacing(l, &d)}
}

// waitKey identifies a wait without its remaining time.
type waitKey struct {
	reason    healing.Reason
	backend   foci.BackendID
	node      foci.NodeID
	text, fix string
}

// logWaits logs the waits that are not in the logged argument. It returns the set to pass in the next call.
func (h *Healer) logWaits(waits []healing.Wait, logged map[waitKey]bool) map[waitKey]bool {
	next := make(map[waitKey]bool, len(waits))
	for _, w := range waits {
		level, attrs := slog.LevelWarn, []any{"reason", string(w.Reason), "why", w.Text}
		if w.Reason.EndsByItself() {
			level = slog.LevelInfo
		}
		if w.Left > 0 {
			attrs = append(attrs, "remaining", w.Left.Round(time.Second))
		}
		if w.Fix != nil {
			attrs = append(attrs, "fix", w.Fix.String())
		}
		key := waitKey{w.Reason, w.Backend, w.Node, w.Text, w.Fix.String()}
		if !logged[key] {
			h.log.Log(context.Background(), level, "healing waits", attrs...)
		}
		next[key] = true
	}
	return next
}

// commit proposes a decision's layout. It reports whether the layout has changed, so that the decision is outdated.
func (h *Healer) commit(ctx context.Context, w *watch, base *layout.Snapshot, d *healplan.Decision) bool {
	a, why, level := d.Action, "", slog.LevelWarn
	if a.IsPlacement() {
		why, level = status.PlacementPrefix+a.Text, slog.LevelInfo
	} else if !a.IsRoutine() {
		why = status.HealingPrefix + a.Text
	}
	err := h.host.Commit(ctx, base, d.Next, why)
	switch {
	case ctx.Err() != nil:
		return false
	case foci.KindOf(err) == foci.StaleLayout:
		return true
	case err != nil:
		if w.failure != err.Error() {
			h.log.Warn("healing cannot change the layout, and will try again", "action", string(a.Kind), "why", a.Text, "err", err)
		}
		w.failure = err.Error()
		return false
	}
	w.failure = ""
	if !a.IsRoutine() {
		h.log.Log(ctx, level, "healing acts", "action", string(a.Kind), "why", a.Text, "epoch", d.Next.Epoch)
		h.mu.Lock()
		defer h.mu.Unlock()
		h.actions[a.Kind]++
	}
	return true
}

func reportOf(l *layout.Snapshot, d *healplan.Decision, leads bool, failure string) *status.Healing {
	r := &status.Healing{Epoch: l.Epoch, IsLeader: leads, Error: failure}
	if l.IsAutomatic() {
		r.Placement = &status.PlacementProgress{Epoch: l.Epoch, Final: d.IsPlaced, BytesLeft: d.BytesLeft}
	}
	for _, w := range d.Waits {
		wait := status.HealingWait{
			Reason: string(w.Reason), Node: peer.NodeName(l, w.Node), Backend: w.Backend, Group: w.Group,
			Why: w.Text, Remedy: w.Fix.String(), Remaining: w.Left,
		}
		for _, step := range w.Fix {
			wait.Steps = append(wait.Steps, status.RemedyStep(step))
		}
		r.Waits = append(r.Waits, wait)
	}
	for _, m := range d.Maintenance {
		r.Maintenance = append(r.Maintenance, layout.Maintenance(m))
	}
	return r
}

func (h *Healer) isAsked() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.asked != nil
}

// takeAsked returns the channel of the requests that wait for a round, or nil. Later requests wait for a later round.
func (h *Healer) takeAsked() chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	asked := h.asked
	h.asked = nil
	return asked
}

// publish stores the result of a round, and wakes the requests that wait on the given channel, which may be nil.
func (h *Healer) publish(r *status.Healing, f *forecast, asked chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.latest, h.forecast = r, f
	if asked != nil {
		close(asked)
	}
}

// freshWait is how long [Healer.Status] waits for a new round. A round takes longer only if a node hangs.
const freshWait = 2 * time.Second

// Status returns the result of a round. Unless another node is known to lead, it first starts a new round, so that the
// result agrees with the status reports that the requester has just collected from the nodes. It fails with NotReady if
// the node is not a keeper, or has not finished a round.
func (h *Healer) Status(ctx context.Context) (*status.Healing, error) {
	leader := h.host.Leader()
	leads := leader == h.host.ID()
	if leads || leader.IsZero() {
		h.refresh(ctx)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.latest == nil {
		return nil, &foci.Error{Kind: foci.NotReady, Msg: "the node is not a keeper, or has not examined the disks yet", Fix: "try again"}
	}
	r := *h.latest
	r.IsLeader = leads
	if gaps := h.forecast.result(); gaps != nil {
		r.Gaps = *gaps
	} else {
		r.GapsPending = true
	}
	return &r, nil
}

// refresh waits for a new round and its forecast, but at most for freshWait.
func (h *Healer) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, freshWait)
	defer cancel()
	select {
	case <-h.askForRound():
	case <-ctx.Done():
	}
	h.mu.Lock()
	f := h.forecast
	h.mu.Unlock()
	if f != nil {
		select {
		case <-f.done:
		case <-ctx.Done():
		}
	}
}

func (h *Healer) askForRound() <-chan struct{} {
	defer h.Wake()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.asked == nil {
		h.asked = make(chan struct{})
	}
	return h.asked
}

// Counts holds the figures for a node's metrics.
type Counts struct {
	IsEnabled, IsLeader bool
	Maintenance         int                         // Maintenance counts the layout's maintenance entries.
	Vacancies           map[layout.VacancyState]int // Vacancies counts the layout's vacancies.
	Waits               map[healing.Reason]int      // Waits is empty unless the node is the leader.
	Actions             map[healing.Kind]uint64     // Actions counts the actions that this process has committed.
}

// Counts returns the figures of the latest round. It starts no round.
func (h *Healer) Counts() Counts {
	c := Counts{IsLeader: h.host.Leader() == h.host.ID(), Vacancies: map[layout.VacancyState]int{}, Waits: map[healing.Reason]int{}}
	if l := h.host.Layout(); l != nil {
		c.IsEnabled, c.Maintenance = l.HealingPolicy().Enabled, len(l.Maintenance)
		for _, v := range l.Vacancies {
			c.Vacancies[v.State]++
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	c.Actions = maps.Clone(h.actions)
	if c.IsLeader && h.latest != nil {
		for _, w := range h.latest.Waits {
			c.Waits[healing.Reason(w.Reason)]++
		}
	}
	return c
}
