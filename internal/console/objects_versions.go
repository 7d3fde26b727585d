package console

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"net/url"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/bulk"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// A task on a folder can take too long for one request. Each request therefore performs one step, and responds with a
// form that starts the next step. That form holds the whole state, so any node can continue.
const (
	previewTime = 10 * time.Second // previewTime limits the time spent counting changes for a confirmation.
	stepTime    = 20 * time.Second // stepTime is the time after which a step starts work on no further object.
	stepObjects = 1000
)

const versionsPath = "/buckets/versions"

// folderVersionHandlers restores the objects of a folder, and purges their old versions.
type folderVersionHandlers struct {
	ui     *renderer
	policy *policy
}

func (h *folderVersionHandlers) route(rt *router) {
	rt.page(versionsPath, func(w http.ResponseWriter, r *http.Request) error { return h.show(w, r, nil) })
	for name, parse := range folderTasks {
		rt.action(versionsPath+"/"+name, func(w http.ResponseWriter, r *http.Request) error { return h.perform(w, r, parse) })
	}
}

// oldVersionsOf returns the usage of a bucket, or nil if the viewer may not see the old versions or the nodes are slow.
func (p *policy) oldVersionsOf(ctx context.Context, bucket string) *client.Usage {
	s := p.grantUsage(ctx, bucket, "ListObjectVersions")
	if s == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	u, err := s.Usage(ctx, bucket)
	if err != nil {
		return nil
	}
	return &u
}

// openVersions returns the folder that a request names, its bucket, and the session that lists the folder's versions.
func (h *folderVersionHandlers) openVersions(r *http.Request) (q folderQuery, b client.Bucket, s *client.Session, err error) {
	q, err = parseWholeFolder(r)
	if err == nil {
		s, err = h.policy.grant(r.Context(), listing("ListObjectVersions", q.Bucket, q.Prefix, "/"))
	}
	if err == nil {
		b, err = s.StatBucket(r.Context(), q.Bucket)
	}
	if err == nil && (b.Versioning == client.VersioningOff || isReadOnly(&b)) {
		err = invalidf("bucket %s has no versioning, so it has no versions to restore or to purge", q.Bucket)
	}
	return q, b, s, err
}

// show sends the page with the forms of all tasks. The error says why a submitted form was refused, or is nil.
func (h *folderVersionHandlers) show(w http.ResponseWriter, r *http.Request, refused error) error {
	q, b, _, err := h.openVersions(r)
	if err != nil {
		return err
	}
	h.policy.redact(r.Context(), &b)
	return h.ui.renderForm(w, r, view{Title: "Versions in " + q.Label(), Nav: "buckets", Template: "folder-versions", Data: struct {
		folderQuery
		Crumbs   []folderCrumb
		Settings client.Bucket
		Usage    *client.Usage
		Zone     string
		Form     url.Values
		Err      error
	}{q, folderCrumbs(q.Bucket, q.Prefix), b, h.policy.oldVersionsOf(r.Context(), q.Bucket), time.Now().Format("MST"), r.PostForm, refused}}, refused)
}

// perform previews a task, or performs its next step if the user has confirmed the preview.
func (h *folderVersionHandlers) perform(w http.ResponseWriter, r *http.Request, parse func(*taskForm) (*folderTask, error)) error {
	q, b, lister, err := h.openVersions(r)
	if err != nil {
		return err
	}
	if v := h.policy.viewer; !v.personal && !v.rights.Allows(rights.Write, q.Bucket) {
		return foci.Errorf(foci.Denied, "your credential may not write to bucket %s", q.Bucket)
	}
	f := &taskForm{Values: r.PostForm, folder: q, bucket: b, lister: lister}
	// A rewind and a purge ignore changes made after the preview, so they never affect a write that the user has not seen.
	f.asked, err = time.Parse(time.RFC3339Nano, f.Get("asked"))
	isPreviewed := err == nil
	if !isPreviewed {
		f.asked = time.Now()
		f.Set("asked", f.asked.Format(time.RFC3339Nano))
	}
	t, err := parse(f)
	if err != nil {
		return h.show(w, r, err)
	}
	if isPreviewed && f.Get("confirmed") == "yes" && f.Get("typed") == t.typed {
		return h.step(w, r, q, t)
	}
	if !isPreviewed {
		f.Del("confirmed")
	}
	return h.preview(w, r, q, t)
}

func (h *folderVersionHandlers) preview(w http.ResponseWriter, r *http.Request, q folderQuery, t *folderTask) error {
	runner := bulk.Runner{Bucket: q.Bucket, SkipDenied: true, Deadline: time.Now().Add(previewTime)}
	runner.Apply = func(ctx context.Context, c *bulk.Change) error {
		s, err := h.policy.grantChange(ctx, c)
		if err != nil {
			return err
		}
		return c.CheckLock(ctx, s)
	}
	plan, err := runner.Run(r.Context(), h.policy.versionsBelow(r.Context(), q), t.task)
	switch {
	case err != nil:
		return err
	case plan.Objects == 0 && plan.Next == "" && plan.Denied > 0:
		return plan.Denial
	case plan.Objects == 0 && plan.Next == "":
		return h.ui.redirectUnlogged(w, r, q.urlOf(versionsPath), sentences(t.nothing, previewNotes(plan)...))
	}
	c := t.confirmation(plan.Totals)
	c.Type, c.Cancel, c.Items = t.typed, q.urlOf(versionsPath), append(c.Items, previewNotes(plan)...)
	if plan.Next != "" {
		c.Text = "The folder is too large to count, so these figures cover only its first " + counted(plan.Listed, "object") +
			". The other objects are changed in the same way. " + c.Text
	}
	_, err = h.ui.confirmed(w, r, c)
	return err
}

// taskProgress is the data of the page between two steps.
type taskProgress struct {
	folderQuery
	Title, Done string
	Listed      int64
	Action      string
	Fields      url.Values
	Err         error // Err is the reason why the last step has stopped, or nil.
}

func (h *folderVersionHandlers) step(w http.ResponseWriter, r *http.Request, q folderQuery, t *folderTask) error {
	var total bulk.Totals
	after, err := url.QueryUnescape(r.PostForm.Get("after")) // A browser would rewrite the line breaks in a key.
	if err := cmp.Or(err, json.Unmarshal([]byte(cmp.Or(r.PostForm.Get("totals"), "{}")), &total)); err != nil {
		return invalidf("the form is malformed; start again: %v", err)
	}
	runner := bulk.Runner{
		Bucket: q.Bucket, SkipDenied: h.policy.viewer.personal, MaxObjects: stepObjects, Deadline: time.Now().Add(stepTime),
		Apply: func(ctx context.Context, c *bulk.Change) error { return h.policy.applyChange(r.WithContext(ctx), c) },
	}
	rest := folderQuery{Bucket: q.Bucket, Prefix: q.Prefix, After: after}
	res, err := runner.Run(r.Context(), h.policy.versionsBelow(r.Context(), rest), t.task)
	if res.Objects > 0 {
		recordObjectChange(r, q.ref().Name, t.done(res.Totals))
	}
	recordRefusal(r, cmp.Or(err, res.Denial))
	if err != nil { // The next step lists these objects again.
		res.Totals = bulk.Totals{Objects: res.Objects, Versions: res.Versions, Bytes: res.Bytes, Removed: res.Removed}
	}
	total.Add(res.Totals)
	done := sentences(t.done(total), omissions(total)...)
	if err == nil && res.Next == "" {
		return h.ui.redirectUnlogged(w, r, q.URL(), sentences(done, t.afterwards))
	}
	totals, _ := json.Marshal(total) // Numbers can always be encoded.
	fields := r.PostForm
	fields.Set("totals", string(totals))
	fields.Set("after", url.QueryEscape(cmp.Or(res.Next, after)))
	page := taskProgress{q, t.running, done, total.Listed, r.URL.RequestURI(), fields, err}
	return h.ui.render(w, r, view{Title: t.running, Nav: "buckets", Template: "folder-progress", Data: page})
}

// versionsBelow lists the versions in a folder and in all its subfolders, after the key q.After. If the viewer may list
// only with a delimiter, it lists one folder after the other. It fails rather than omit a version.
func (p *policy) versionsBelow(ctx context.Context, q folderQuery) iter.Seq2[client.ObjectVersion, error] {
	return func(yield func(client.ObjectVersion, error) bool) {
		o := client.ListVersionsOptions{Prefix: q.Prefix, AfterKey: q.After}
		s, err := p.grant(ctx, listing("ListObjectVersions", q.Bucket, q.Prefix, ""))
		if foci.KindOf(err) == foci.Denied {
			o.Delimiter = "/"
			s, err = p.grant(ctx, listing("ListObjectVersions", q.Bucket, q.Prefix, o.Delimiter))
		}
		if err != nil {
			yield(client.ObjectVersion{}, foci.Errorf(foci.KindOf(err), "cannot list the folder %q: %w", q.Prefix, err))
			return
		}
		descend := func(prefix string) bool {
			for v, err := range p.versionsBelow(ctx, folderQuery{Bucket: q.Bucket, Prefix: prefix, After: q.After}) {
				if !yield(v, err) || err != nil {
					return false
				}
			}
			return true
		}
		// A listing skips the whole subfolder that q.After names, but an object can have the name of its folder.
		if folder, _ := splitKey(q.After); o.Delimiter != "" && folder == q.After && isChildFolder(q.Prefix, folder) && !descend(folder) {
			return
		}
		for v, err := range s.ListVersions(ctx, q.Bucket, o) {
			if v.Prefix && !descend(v.Key) || !v.Prefix && !yield(v, err) {
				return
			}
		}
	}
}

// isChildFolder reports whether a folder lies directly in another folder.
func isChildFolder(parent, folder string) bool {
	if folder == "" {
		return false
	}
	above, _ := splitKey(folder[:len(folder)-1])
	return above == parent
}

// grantChange returns the session for a change, if S3 would allow the requests that have the same effect.
func (p *policy) grantChange(ctx context.Context, c *bulk.Change) (*client.Session, error) {
	ref := objectRef{Name: c.Name, Version: c.ID}
	switch {
	case c.Action == bulk.Undelete && p.viewer.personal:
		return p.grantUndelete(ctx, c.Name)
	case c.Action == bulk.Restore:
		ref.Version = cmp.Or(c.Source.VersionID, client.NullVersion)
		if err := p.check(ctx, ref.queryOn("GetObject", c.Source)); err != nil {
			return nil, err
		}
		return p.grantRestore(ctx, ref, &client.ObjectVersion{Key: ref.Key, ID: ref.Version, Written: c.Source.Written, Size: c.Source.Size, Meta: c.Source.Meta})
	}
	return p.grant(ctx, ref.query("DeleteObject"))
}

func (p *policy) applyChange(r *http.Request, c *bulk.Change) error {
	s, err := p.grantChange(r.Context(), c)
	switch {
	case err != nil:
		return err
	case c.Action != bulk.Restore:
		return c.Apply(r.Context(), s)
	}
	return p.copyBack(r, objectRef{c.Name, c.Source.VersionID}, c.Source.Meta, &c.Copy.PutOptions, func() error { return c.Apply(r.Context(), s) })
}
