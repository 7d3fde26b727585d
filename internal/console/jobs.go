package console

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

const (
	jobsInterval = 3 * time.Second // jobsInterval is the time between two polls of the jobs.
	// shownFailures is the number of failing keys that a card lists, and jobsWithFailures limits the cards that list any.
	shownFailures    = 20
	jobsWithFailures = 20
)

// jobCard describes one job, or the manual backups of one repository.
type jobCard struct {
	job.Status
	Failures []job.Failure
	Backup   *backupplan.Report // Backup is nil for the jobs that make no backups.
	Restore  string             // Restore is the command that restores the backups on a new server, or is empty.
}

// BackupBadge returns the style of a schedule's state.
func (c *jobCard) BackupBadge() string {
	switch {
	case c.Backup.State.IsProblem():
		return "bad"
	case c.Backup.State == backupplan.OK:
		return "ok"
	}
	return "info"
}

// Badge returns the style of the job's state.
func (c *jobCard) Badge() string {
	return map[job.Health]string{job.Running: "ok", job.Paused: "info", job.Waiting: "warn", job.Failing: "warn", job.Stuck: "bad"}[c.Health]
}

var jobSection = section{Name: "jobs", Title: "Backups", Path: "/jobs", nested: true}

// jobHandlers serves the page about backup schedules, alerts, mirrors and notification rules.
type jobHandlers struct {
	ui      *renderer
	viewer  *viewer
	session *client.Session
	monitor *monitor

	cards *source[[]*jobCard]
}

func (h *jobHandlers) route(rt *router) {
	h.cards = newSource(h.monitor, jobsInterval, h.pollJobs)
	rt.fragment("job-list", func(ctx context.Context, _ url.Values) (any, error) { return h.cards.get(ctx), nil })
	rt.page("/jobs", rt.adminOnly("Viewing jobs", func(w http.ResponseWriter, r *http.Request) error {
		h.cards.poll(h.monitor.ctx) // An older reading could offer the buttons of a job that has just been removed.
		return h.ui.render(w, r, view{Title: "Backups and jobs", Nav: "jobs", Template: "jobs", Data: h.cards.get(r.Context())})
	}))
}

func (h *jobHandlers) pollJobs(ctx context.Context) ([]*jobCard, error) {
	if !h.viewer.isAdmin() {
		return nil, nil
	}
	store := job.Store{Session: h.session}
	all, err := store.Statuses(ctx)
	cards, listed := make([]*jobCard, len(all)), 0
	for i := range all {
		c := &jobCard{Status: all[i]}
		if c.Kind == job.Backup {
			c.Backup = new(backupplan.ReportOf(&c.Status, time.Now()))
		}
		if cards[i] = c; c.Failing > 0 && listed < jobsWithFailures {
			listed++
			failures, _ := store.Failures(ctx, c.ID) // If the keys cannot be read, the card still shows their number.
			c.Failures = append(c.Failures, failures[:min(len(failures), shownFailures)]...)
		}
	}
	if err != nil {
		return nil, err
	}
	known, err := backupplan.ReadKnown(ctx, h.session)
	for _, r := range known.Reports(time.Now()) {
		cards = append(cards, &jobCard{Backup: &r})
	}
	h.addRestoreCommands(ctx, cards)
	return cards, err
}

func (h *jobHandlers) addRestoreCommands(ctx context.Context, cards []*jobCard) {
	if !slices.ContainsFunc(cards, func(c *jobCard) bool { return c.Backup != nil }) {
		return
	}
	stores, _ := destination.NewStore(h.session).All(ctx) // If the destinations cannot be read, the cards only lack the restore command.
	for _, c := range cards {
		if c.Backup != nil {
			c.Restore = restoreCommand(c.Backup, stores)
		}
	}
}
