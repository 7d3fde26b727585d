package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/s3repo"
	"github.com/foci-store/foci/internal/jobs/backups"
	"github.com/foci-store/foci/internal/operate/alerts"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/remote/recovery"
)

const (
	backupFormPath = "/jobs/backup"
	alertFormPath  = "/jobs/alert"

	// alertTestTimeout limits the wait for a test message, which stays queued afterwards.
	alertTestTimeout = time.Minute
	// undoTimeout limits the removal of a destination whose job was refused.
	undoTimeout = 15 * time.Second
)

// jobSetupHandlers adds, runs and removes backup schedules and alerts. It uses the HTTP API's requests, which accept
// only literal secrets. A form can therefore never make a node read a file or an environment variable.
type jobSetupHandlers struct {
	ui      *renderer
	client  *client.Client
	session *client.Session
}

func (h *jobSetupHandlers) route(rt *router) {
	const activity = "Setting up backups and alerts"
	for _, f := range []*jobForm{&backupForm, &diskBackupForm, &alertForm} {
		rt.page(f.path, rt.adminOnly(activity, func(w http.ResponseWriter, r *http.Request) error { return h.show(w, r, f, f.defaults, nil) }))
		rt.action(f.path, rt.adminOnly(activity, func(w http.ResponseWriter, r *http.Request) error { return h.add(w, r, f) }))
	}
	rt.action("/jobs/run", rt.adminOnly(activity, h.runBackup))
	rt.action("/jobs/forget", rt.adminOnly(activity, h.forget))
	rt.action("/jobs/test", rt.adminOnly(activity, h.testAlert))
	rt.action("/jobs/remove", rt.adminOnly(activity, h.remove))
}

// settings holds the settings of a resource, as the HTTP API takes them.
type settings = map[string]any

// jobForm describes a form that adds a job. The form also adds the job's destination, unless the user selects an
// existing destination.
type jobForm struct {
	path, title, template string
	defaults              url.Values
	kind                  destination.Kind   // kind is empty if the job has no destination.
	section               declare.Collection // section is the collection of the job.
	notice                string
	fields                map[string]string // fields is the argument of [inSettingField] for the job.

	// describe returns the settings of a new destination, and the name and the settings of the job.
	describe func(field func(string) string, to string) (newDestination settings, name string, job settings)
}

// destinationFields is the argument of [inSettingField] for a destination. An error from validating a destination names
// no setting. The form shows such an error at the address field, because a wrong address is the most common cause.
var destinationFields = map[string]string{"": "address"}

var backupForm = jobForm{
	path: backupFormPath, title: "Schedule a backup", template: "backup-form", kind: destination.S3, section: declare.Backups,
	defaults: url.Values{"name": {"nightly"}, "interval": {"24h"}, "at": {"03:00"}},
	notice:   "Added the schedule. Its first backup begins now.",
	fields:   map[string]string{"repository": "bucket"},
	describe: func(field func(string) string, to string) (settings, string, settings) {
		schedule := scheduleSettings(field, s3repo.Scheme+to+"/"+field("bucket"))
		store := settings{"address": field("address"), "region": field("region"), "secret": field("access") + "\n" + field("secret")}
		return store, field("name"), schedule
	},
}

var diskBackupForm = jobForm{
	path: backupFormPath + "/disk", title: backupForm.title, template: "disk-backup-form", section: backupForm.section,
	defaults: url.Values{"name": {"disk"}, "interval": {"24h"}, "at": {"03:00"}},
	notice:   backupForm.notice,
	fields:   map[string]string{"repository": "directory"},
	describe: func(field func(string) string, _ string) (settings, string, settings) {
		schedule := scheduleSettings(field, field("directory"))
		if field("machine") != "" {
			schedule["machine"] = field("machine")
		}
		return nil, field("name"), schedule
	},
}

// scheduleSettings returns the settings that both forms for backups have.
func scheduleSettings(field func(string) string, repository string) settings {
	schedule := settings{"repository": repository, "interval": field("interval")}
	if field("at") != "" {
		schedule["at"] = backupplan.LocalAt(field("at"), time.Now())
	}
	if field("plain") != "" {
		schedule["plain"] = true
	}
	return schedule
}

var alertForm = jobForm{
	path: alertFormPath, title: "Add an alert", template: "alert-form", kind: destination.Webhook, section: declare.Alerts,
	defaults: url.Values{"name": {"chat"}},
	notice:   "Added the alert. Send a test message to check it.",
	describe: func(field func(string) string, to string) (settings, string, settings) {
		// Every webhook has a signing key, although chat services ignore the signature.
		return settings{"address": field("address"), "secret": cmp.Or(field("secret"), rand.Text())}, to, settings{}
	},
}

// jobFormPage is the data of a form. Its template never shows a secret again.
type jobFormPage struct {
	Form         url.Values
	Destinations []*destination.Destination // Destinations holds the existing destinations of the suitable kind.
	Machines     []string
	// NeedsProof reports that nobody has confirmed the recovery key. NoKey says why the cluster has no such key, or is nil.
	NeedsProof bool
	NoKey      error
	Zone       string // Zone names the time zone of the console.
	Err        error  // Err is the reason why the submitted form was refused, or nil.
}

func (h *jobSetupHandlers) schedules() backups.Admin {
	return backups.Admin{Store: job.Store{Session: h.session}}
}

func (h *jobSetupHandlers) show(w http.ResponseWriter, r *http.Request, f *jobForm, values url.Values, refused error) error {
	all, err := destination.NewStore(h.session).All(r.Context())
	if err != nil {
		return cmp.Or(refused, err)
	}
	page := &jobFormPage{Form: values, Zone: time.Now().Format("MST"), Err: refused}
	page.Machines, page.NeedsProof = h.schedules().Machines(), recovery.StateOf(h.client) == recovery.Unconfirmed
	if recovery.StateOf(h.client) == recovery.None {
		page.NoKey = recovery.Require(h.client)
	}
	page.Destinations = slices.DeleteFunc(all, func(d *destination.Destination) bool { return d.Kind != f.kind })
	return h.ui.renderForm(w, r, view{Title: f.title, Nav: jobSection.Name, Template: f.template, Data: page}, refused)
}

func (h *jobSetupHandlers) add(w http.ResponseWriter, r *http.Request, f *jobForm) error {
	// Continue if the browser disconnects. Stopping between the two steps would leave a destination without a job.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), actionTimeout)
	defer cancel()
	notice := f.notice
	field := func(name string) string { return strings.TrimSpace(r.PostForm.Get(name)) }
	name, err := h.create(ctx, f, field, func(limit string) { notice += " Note on " + limit + "." })
	if err != nil {
		return h.show(w, r, f, r.PostForm, err)
	}
	recordChange(r, "Added "+name+" to the "+f.section.Section+".")
	return h.ui.redirectUnlogged(w, r, jobSection.Path, notice)
}

// create adds the destination and the job, and returns the job's name. If the job is refused, create removes the new
// destination, so that the user can send the corrected form again. It calls report for each limitation of a new store.
func (h *jobSetupHandlers) create(ctx context.Context, f *jobForm, field func(string) string, report func(string)) (string, error) {
	if ending := field("recovery"); ending != "" {
		if err := recovery.Confirm(ctx, h.client, ending); err != nil {
			return "", inField("recovery", err)
		}
	}
	existing := field("destination")
	to := cmp.Or(existing, field("name"))
	newDestination, name, jobSettings := f.describe(field, to)
	switch {
	case existing != "" && field("address")+field("region")+field("access")+field("secret") != "":
		return "", inField("destination", invalidf("either select an existing destination, or fill in the fields of a new destination"))
	case existing != "" || f.kind == "":
		return name, inSettingField(f.fields, h.change(ctx, f.section, declare.Create, name, jobSettings, nil))
	}
	newDestination["kind"] = string(f.kind)
	if err := destination.CheckName(to); err != nil {
		return "", inField("name", err)
	}
	if err := h.change(ctx, declare.Destinations, declare.Create, to, newDestination, report); err != nil {
		return "", inSettingField(destinationFields, err)
	}
	err := inSettingField(f.fields, h.change(ctx, f.section, declare.Create, name, jobSettings, nil))
	if err != nil {
		undoing, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
		defer cancel()
		err = errors.Join(err, h.change(undoing, declare.Destinations, declare.Remove, to, nil, nil))
	}
	return name, err
}

// change creates or removes one resource. The user has confirmed any removal.
// The function report gets each message for the administrator, unless it is nil.
func (h *jobSetupHandlers) change(ctx context.Context, in declare.Collection, action, name string, s settings, report func(string)) error {
	_, err := in.Perform(ctx, h.client, action, name, s, declare.Call{Why: "foci console", AcceptRisks: action == declare.Remove, Notify: report})
	return inFieldIfTaken("name", err)
}

// sentJob returns the job that a form names. The job must have one of the given kinds.
func (h *jobSetupHandlers) sentJob(r *http.Request, kinds ...job.Kind) (job.Job, error) {
	j, err := job.Store{Session: h.session}.Get(r.Context(), r.PostForm.Get("job"))
	if err == nil && (j.ID != r.PostForm.Get("id") || !slices.Contains(kinds, j.Kind)) {
		err = errChanged("the job", remedyReopen)
	}
	return j, err
}

func (h *jobSetupHandlers) runBackup(w http.ResponseWriter, r *http.Request) error {
	j, err := h.sentJob(r, job.Backup)
	switch {
	case err != nil:
		return err
	case j.Paused:
		return foci.Errorf(foci.PreconditionFailed, "the schedule is paused: resume it with foci backups schedule resume %s", j.Name)
	}
	if err := (job.Store{Session: h.session}).Compare(r.Context(), j.Name); err != nil {
		return err
	}
	return h.ui.redirect(w, r, jobSection.Path, "Started a backup of the schedule "+j.Name+".")
}

func (h *jobSetupHandlers) forget(w http.ResponseWriter, r *http.Request) error {
	location := r.PostForm.Get("repository")
	text := "Foci stops reporting on this repository, and deletes nothing. If the repository is gone, the next backup to this location begins a new one."
	if ok, err := h.ui.confirmed(w, r, confirmation{Title: "Forget " + location + "?", Text: text, Button: "Forget"}); !ok {
		return err
	}
	if _, err := h.schedules().Forget(r.Context(), location); err != nil {
		return err
	}
	return h.ui.redirect(w, r, jobSection.Path, "Forgot the repository "+location+".")
}

func (h *jobSetupHandlers) testAlert(w http.ResponseWriter, r *http.Request) error {
	j, err := h.sentJob(r, job.Alerts)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), alertTestTimeout)
	defer cancel()
	if err := (alerts.Store{Session: h.session}).Test(ctx, j.Destination); err != nil {
		return err
	}
	return h.ui.redirect(w, r, jobSection.Path, "The webhook "+j.Destination+" has accepted the test message.")
}

// remove keeps the destination of a schedule, because a restore needs that destination.
func (h *jobSetupHandlers) remove(w http.ResponseWriter, r *http.Request) error {
	j, err := h.sentJob(r, job.Backup, job.Alerts)
	if err != nil {
		return err
	}
	f, name, text := &backupForm, j.Name, "No further backups are made. The existing backups and any destination stay."
	if j.Kind == job.Alerts {
		f, name, text = &alertForm, j.Destination, "No further alerts are sent. The destination is removed too, unless other jobs or users need it."
	}
	if ok, err := h.ui.confirmed(w, r, confirmation{Title: "Remove " + j.Name + "?", Text: text, Button: "Remove"}); !ok {
		return err
	}
	if err := h.change(r.Context(), f.section, declare.Remove, name, nil, nil); err != nil {
		return err
	}
	if j.Kind == job.Alerts {
		if err := h.removeUnused(r.Context(), name); err != nil {
			return err
		}
	}
	return h.ui.redirect(w, r, jobSection.Path, "Removed "+j.Name+".")
}

// removeUnused removes a destination, unless a job uses it, or users may configure notifications to it.
func (h *jobSetupHandlers) removeUnused(ctx context.Context, name string) error {
	d, err := destination.NewStore(h.session).Get(ctx, name)
	if err == nil && len(d.Users)+len(d.Buckets) == 0 {
		err = h.change(ctx, declare.Destinations, declare.Remove, name, nil, nil)
	}
	if kind := foci.KindOf(err); kind == foci.NotFound || kind == foci.PreconditionFailed {
		return nil
	}
	return err
}
