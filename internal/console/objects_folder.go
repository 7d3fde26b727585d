package console

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// folderHandlers serves the folders of the object browser.
type folderHandlers struct {
	ui      *renderer
	viewer  *viewer
	policy  *policy
	client  *client.Client
	session *client.Session
}

func (h *folderHandlers) route(rt *router) {
	rt.page("/buckets/browse", h.showFolder)
	rt.action("/buckets/open", h.openFolder)
}

// browsingQuery returns the parameters of a request to the object browser. Unlike [url.URL.Query], it
// fails for a malformed parameter, because dropping that parameter would select another object.
func browsingQuery(r *http.Request) (url.Values, error) {
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, invalidf("the address is malformed: %v", err)
	}
	if rights.IsReserved(q.Get("bucket")) {
		return nil, invalidf("bucket %.80q is reserved for the cluster's own records, which the console does not show", q.Get("bucket"))
	}
	return q, foci.ValidateBucket(q.Get("bucket"))
}

func parseFolderQuery(r *http.Request) (folderQuery, error) {
	v, err := browsingQuery(r)
	q := folderQuery{Bucket: v.Get("bucket"), After: v.Get("after"), Deleted: v.Has("deleted")}
	q.Prefix, q.Filter = splitKey(v.Get("prefix"))
	return q, err
}

// splitKey splits a key after its last slash. Unlike the functions of package path, it cleans nothing.
func splitKey(key string) (folder, name string) {
	i := strings.LastIndexByte(key, '/') + 1
	return key[:i], key[i:]
}

// URL returns the address of the page that q selects.
func (q folderQuery) URL() string { return q.urlOf("/buckets/browse") }

func (q folderQuery) urlOf(path string) string {
	deleted := ""
	if q.Deleted {
		deleted = "1"
	}
	return link(path, "bucket", q.Bucket, "prefix", q.Prefix+q.Filter, "after", q.After, "deleted", deleted)
}

// folderCrumb is a link to a bucket or folder on the way to an object.
type folderCrumb struct{ Name, URL string }

// folderCrumbs returns the links to a bucket and to each folder of a prefix that is empty or ends in a slash.
func folderCrumbs(bucket, prefix string) []folderCrumb {
	crumbs := []folderCrumb{{bucket, folderQuery{Bucket: bucket}.URL()}}
	start := 0
	for i := range len(prefix) {
		if prefix[i] == '/' {
			crumbs = append(crumbs, folderCrumb{cmp.Or(prefix[start:i], "(no name)"), folderQuery{Bucket: bucket, Prefix: prefix[:i+1]}.URL()})
			start = i + 1
		}
	}
	return crumbs
}

// folderPage is the data of the page of a folder.
type folderPage struct {
	folderQuery
	Settings client.Bucket
	Title    string
	Crumbs   []folderCrumb
	Entries  []folderEntry
	Denied   error // Denied is set if the credential may not list the bucket. It may still be allowed to upload.
	Missing  bool  // Missing reports that the bucket does not exist.
	Writable bool

	FirstURL, NextURL  string
	OpenURL, ToggleURL string // ToggleURL shows or hides the deleted objects.
}

func (h *folderHandlers) showFolder(w http.ResponseWriter, r *http.Request) error {
	q, err := parseFolderQuery(r)
	if err != nil {
		return err
	}
	if err := h.viewer.checkVisible(q.Bucket); err != nil {
		return err
	}
	page := folderPage{folderQuery: q, Crumbs: folderCrumbs(q.Bucket, q.Prefix)}
	var next string
	switch page.Entries, next, err = h.listFolder(r.Context(), q); {
	case foci.KindOf(err) == foci.Denied:
		page.Denied = err
		recordRefusal(r, err)
	case err != nil:
		return err
	case len(page.Entries) == 0:
		exists, err := h.session.BucketExists(r.Context(), q.Bucket)
		page.Missing = err == nil && !exists
	}
	page.Settings = h.client.Bucket(q.Bucket) // The listing has refreshed an outdated layout.
	page.Writable = h.viewer.mayChangeObjects(&page.Settings)
	last := len(page.Crumbs) - 1
	page.Title, page.Crumbs = page.Crumbs[last].Name, page.Crumbs[:last]
	page.addLinks(next)
	if next == "" && q.After == "" {
		page.Entries = foldersFirst(page.Entries)
	}
	return h.ui.render(w, r, view{Title: q.Bucket + "/" + q.Prefix, Nav: "buckets", Template: "objects-folder", Data: &page})
}

// listFolder is like [folderQuery.list], but checks the bucket's policy.
func (h *folderHandlers) listFolder(ctx context.Context, q folderQuery) (entries []folderEntry, next string, err error) {
	call := "ListObjects"
	if q.Deleted {
		call = "ListObjectVersions"
	}
	if err := h.policy.authorizeListing(ctx, call, q.Bucket, q.Prefix+q.Filter); err != nil {
		return nil, "", err
	}
	return q.list(ctx, h.session)
}

// foldersFirst moves the folders before the objects. It suits only a listing that has one page, because
// pages follow the order of the keys.
func foldersFirst(entries []folderEntry) []folderEntry {
	folders := slices.DeleteFunc(slices.Clone(entries), func(e folderEntry) bool { return !e.Folder })
	return append(folders, slices.DeleteFunc(entries, func(e folderEntry) bool { return e.Folder })...)
}

func (p *folderPage) addLinks(next string) {
	q := p.folderQuery
	if q.After = next; next != "" {
		p.NextURL = q.URL()
	}
	if q.After = ""; p.After != "" {
		p.FirstURL = q.URL()
	}
	p.OpenURL = folderQuery{Bucket: q.Bucket, Prefix: q.Prefix, Deleted: q.Deleted}.urlOf("/buckets/open")
	q.Deleted = !q.Deleted
	p.ToggleURL = q.URL()
}

// openFolder goes to the path that the user typed. The path is relative to the folder in the query, or
// starts with a bucket if the query has none. The form uses POST, because a GET form could not send that
// folder's name unchanged.
func (h *folderHandlers) openFolder(w http.ResponseWriter, r *http.Request) error {
	typed := r.PostForm.Get("path")
	if r.URL.RawQuery == "" {
		bucket, prefix, _ := strings.Cut(strings.TrimSpace(typed), "/")
		return h.ui.redirect(w, r, folderQuery{Bucket: bucket, Prefix: prefix}.URL(), "")
	}
	q, err := parseFolderQuery(r)
	if err != nil {
		return err
	}
	if q.Filter = typed; r.PostForm.Has("folder") {
		q.Filter = strings.TrimSuffix(typed, "/") + "/"
	}
	return h.ui.redirect(w, r, q.URL(), "")
}
