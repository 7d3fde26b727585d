package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/lifecycle"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// A preview lists the whole bucket, so these constants limit its duration and its number of rows.
const (
	rulePreviewTimeout = 5 * time.Second
	rulePreviewRows    = 50
)

var errRulesChanged = foci.Errorf(foci.PreconditionFailed, "someone else changed the lifecycle rules after you opened this page; check the rules below, and try again")

// lifecycleHandlers serves the page of a bucket's lifecycle rules.
type lifecycleHandlers struct {
	ui     *renderer
	viewer *viewer
	policy *policy
	editor *bucketEditor
}

func (h *lifecycleHandlers) route(rt *router) {
	rt.page("/buckets/lifecycle", h.lifecyclePage)
	rt.action("/buckets/lifecycle/add", h.editor.action(h.addRule))
	rt.action("/buckets/lifecycle/remove", h.editor.action(h.removeRule))
}

// ruleRow describes a lifecycle rule.
type ruleRow struct {
	*s3xml.LifecycleRule
	Number  int // Number is the rule's position, starting at 1.
	Scope   string
	Actions []string
}

func describeRule(b *client.Bucket, r *s3xml.LifecycleRule, i int) ruleRow {
	row := ruleRow{LifecycleRule: r, Number: i + 1, Scope: "all objects"}
	var conditions []string
	if r.Filter.Prefix != "" {
		conditions = append(conditions, fmt.Sprintf("whose key starts with %q", r.Filter.Prefix))
	}
	for _, t := range r.Filter.Tags {
		conditions = append(conditions, fmt.Sprintf("with the tag %q", t.Key+"="+t.Value))
	}
	for _, n := range r.Filter.LargerThan {
		conditions = append(conditions, "larger than "+formatSize(n))
	}
	for _, n := range r.Filter.SmallerThan {
		conditions = append(conditions, "smaller than "+formatSize(n))
	}
	if len(conditions) > 0 {
		row.Scope = "objects " + strings.Join(conditions, ", ")
	}
	add := func(when bool, text string) {
		if when {
			row.Actions = append(row.Actions, text+".")
		}
	}
	expire, keep := "Permanently deletes objects ", ""
	if b.Versioning == client.VersioningEnabled {
		expire = "Hides objects behind a delete marker "
	}
	if r.KeepNoncurrent > 0 {
		keep = ", except for the newest " + strconv.Itoa(r.KeepNoncurrent) + " of each key"
	}
	add(r.ExpireDays > 0, expire+display.Plural(r.ExpireDays, "day")+" after they were written")
	add(!r.ExpireDate.IsZero(), expire+"from "+r.ExpireDate.Format(time.DateOnly)+" on")
	add(r.NoncurrentDays > 0, "Permanently deletes old versions "+display.Plural(r.NoncurrentDays, "day")+" after they were replaced"+keep)
	add(r.NoncurrentDays == 0 && r.KeepNoncurrent > 0, "Permanently deletes old versions of any age"+keep)
	add(r.ExpireMarkers, "Removes delete markers that hide no version")
	add(r.AbortDays > 0, "Aborts multipart uploads "+display.Plural(r.AbortDays, "day")+" after they began")
	return row
}

// rulePreview is what one run of lifecycle rules would delete.
type rulePreview struct {
	Rows         []lifecycle.Deletion // Rows holds the first deletions.
	Count, Bytes int64                // Bytes counts only permanent deletions.
	Partial      bool                 // Partial reports that the time ran out before the end of the bucket.
	Err          error
}

func (h *lifecycleHandlers) previewRules(ctx context.Context, bucket string, rules []s3xml.LifecycleRule, at time.Time) *rulePreview {
	p := new(rulePreview)
	deadline := time.Now().Add(rulePreviewTimeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	p.Err = h.policy.buckets(ctx).Preview(ctx, bucket, rules, at, func(d lifecycle.Deletion) error {
		if p.Count++; d.Action != lifecycle.AddMarker {
			p.Bytes += d.Size
		}
		if len(p.Rows) < rulePreviewRows {
			p.Rows = append(p.Rows, d)
		}
		return nil
	})
	if p.Err != nil && !time.Now().Before(deadline) {
		p.Partial, p.Err = true, nil
	}
	return p
}

// nextRun summarizes the preview of a new rule.
func (p *rulePreview) nextRun(v *viewer) string {
	switch {
	case p.Err != nil:
		return "The effect of the next run is not known: " + v.errorText(p.Err)
	case p.Count == 0 && p.Partial:
		return "The bucket could not be checked completely, so the effect of the next run is not known."
	case p.Count == 0:
		return "Nothing in the bucket is due for deletion under this rule yet."
	}
	least := ""
	if p.Partial {
		least = "at least "
	}
	return fmt.Sprintf("The next run expires %s%s, such as %q, and permanently deletes %s%s.", least, display.Plural(int(p.Count), "item"), p.Rows[0].Key, least, formatSize(p.Bytes))
}

// currentRules returns the bucket that a request names, and its lifecycle rules.
func (h *lifecycleHandlers) currentRules(r *http.Request) (*client.Bucket, *bucketadmin.Lifecycle, error) {
	b, err := h.editor.current(r)
	switch {
	case err != nil:
		return nil, nil, err
	case b.Export != nil:
		return nil, nil, invalidf("bucket %s is a read-only export, so it cannot have lifecycle rules", b.Name)
	case b.FileSystem:
		return nil, nil, invalidf("bucket %s holds a file system, so it cannot have lifecycle rules", b.Name)
	case !h.viewer.isAdmin() && !h.viewer.personal:
		return b, new(bucketadmin.Lifecycle), nil // The page explains that the rules cannot be read.
	}
	l, err := h.policy.buckets(r.Context()).Lifecycle(r.Context(), b.Name)
	return b, l, err
}

func (h *lifecycleHandlers) lifecyclePage(w http.ResponseWriter, r *http.Request) error {
	return h.renderLifecycle(w, r, newBucketForm(r.URL.Query()))
}

// renderLifecycle sends the page with the bucket's stored rules.
func (h *lifecycleHandlers) renderLifecycle(w http.ResponseWriter, r *http.Request, f *bucketForm) error {
	b, l, err := h.currentRules(r)
	if err != nil {
		return err
	}
	var rows []ruleRow
	for i := range l.Rules {
		l.Rules[i].Problem = plainFault(l.Rules[i].Problem)
		rows = append(rows, describeRule(b, &l.Rules[i], i))
	}
	var preview *rulePreview
	if days := f.number("days", 16); f.Has("days") && len(f.Errors) == 0 && len(rows) > 0 {
		preview = h.previewRules(r.Context(), b.Name, l.Rules, time.Now().AddDate(0, 0, int(days)))
	}
	return h.ui.render(w, r, view{Title: "Lifecycle rules of " + b.Name, Nav: "buckets", Template: "bucket-lifecycle", Data: struct {
		Bucket    *client.Bucket
		Form      *bucketForm
		Rules     []ruleRow
		Version   string
		Preview   *rulePreview
		MayChange bool
	}{b, f, rows, l.Version.String(), preview, h.policy.allowsSetting(r.Context(), "DeleteBucketLifecycle", b.Name)}})
}

// plainFault removes the S3 error code from an error.
func plainFault(err error) error {
	if fault, ok := errors.AsType[*s3err.Fault](err); ok {
		return invalidf("%s", fault.Msg)
	}
	return err
}

// rule returns the rule that the form describes. It records invalid fields in f.Errors.
func (f *bucketForm) rule() *bucketadmin.Rule {
	r := &bucketadmin.Rule{ID: strings.TrimSpace(f.Get("id")), Prefix: f.Get("prefix"), ExpireMarkers: f.checked("markers")}
	for field, days := range map[string]*int{"expire": &r.ExpireDays, "noncurrent": &r.NoncurrentDays, "abort": &r.AbortDays} {
		if *days = int(f.number(field, 32)); *days == 0 && strings.TrimSpace(f.Get(field)) != "" {
			f.refuse(field, invalidf("enter at least 1 day, or leave the field empty"))
		}
	}
	r.KeepNoncurrent = int(f.number("keep", 32))
	switch {
	case len(f.Errors) > 0:
	case r.ExpireMarkers && r.ExpireDays > 0:
		f.refuse("markers", invalidf("one rule cannot both expire objects and remove delete markers; add two rules"))
	case *r == bucketadmin.Rule{ID: r.ID, Prefix: r.Prefix}:
		f.refuse("", invalidf("the rule does nothing; enter at least one number, or choose to remove delete markers"))
	}
	return r
}

func (h *lifecycleHandlers) addRule(w http.ResponseWriter, r *http.Request) error {
	b, l, err := h.currentRules(r)
	if err != nil {
		return err
	}
	if err := h.policy.buckets(r.Context()).Authorize(r.Context(), "PutBucketLifecycleConfiguration", b.Name); err != nil {
		return err
	}
	f := newBucketForm(r.PostForm)
	if rule := f.rule(); len(f.Errors) == 0 {
		f.refuse("", plainFault(l.Add(rule)))
	}
	if len(f.Errors) > 0 {
		return h.renderLifecycle(w, r, f)
	}
	last := len(l.Rules) - 1
	row := describeRule(b, &l.Rules[last], last)
	c := confirmation{
		Title: "Add this lifecycle rule to " + b.Name + "?", Button: "Add rule", Cancel: cancelLink("/buckets/lifecycle", r.Form), Items: row.Actions,
		Text: "The rule applies to " + row.Scope + ", including the existing ones. It runs about once a day, and its deletions cannot be undone.",
	}
	if r.PostForm.Get("confirmed") == "" {
		c.Items = append(c.Items, h.previewRules(r.Context(), b.Name, l.Rules[last:], time.Now()).nextRun(h.viewer))
	}
	if ok, err := h.ui.confirmedFor(w, r, string(b.Versioning), c); !ok { // Versioning decides whether an expiry is permanent.
		return err
	}
	return h.saveRules(w, r, l, "The lifecycle rule was added.")
}

func (h *lifecycleHandlers) removeRule(w http.ResponseWriter, r *http.Request) error {
	b, l, err := h.currentRules(r)
	if err != nil {
		return err
	}
	f := newBucketForm(r.PostForm)
	if f.Get("version") != l.Version.String() { // The rules have changed, so the form's position may refer to another rule.
		f.refuse("", errRulesChanged)
		return h.renderLifecycle(w, r, f)
	}
	n, err := strconv.Atoi(f.Get("rule"))
	if err != nil || n < 1 || n > len(l.Rules) {
		return invalidf("bucket %s has no lifecycle rule %.40q", b.Name, f.Get("rule"))
	}
	c := confirmation{
		Title: fmt.Sprintf("Remove lifecycle rule %d?", n), Button: "Remove rule", Cancel: link("/buckets/lifecycle", "bucket", b.Name),
		Text: "The rule for " + describeRule(b, &l.Rules[n-1], n-1).Scope + " stops deleting data. Data that it has already deleted does not return.",
	}
	if ok, err := h.ui.confirmed(w, r, c); !ok {
		return err
	}
	if err := l.Remove(n - 1); err != nil {
		return err
	}
	return h.saveRules(w, r, l, "The lifecycle rule was removed.")
}

func (h *lifecycleHandlers) saveRules(w http.ResponseWriter, r *http.Request, l *bucketadmin.Lifecycle, notice string) error {
	err := h.policy.buckets(r.Context()).SaveLifecycle(r.Context(), r.FormValue("bucket"), l)
	if err == nil {
		return h.ui.redirect(w, r, link("/buckets/lifecycle", "bucket", r.FormValue("bucket")), notice)
	}
	switch foci.KindOf(err) {
	case foci.Denied:
		return err
	case foci.PreconditionFailed:
		err = errRulesChanged
	}
	f := newBucketForm(r.PostForm)
	f.refuse("", err)
	return h.renderLifecycle(w, r, f)
}
