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
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// folderHandlers serves the folders of the object browser.
type folderHandlers struct {
	ui     *renderer
	policy *policy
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

// parseWholeFolder returns the folder to which an action applies. It adds a slash to a prefix that lacks one.
// Otherwise the last part would count as a filter and be dropped, and the action would apply to the parent folder.
func parseWholeFolder(r *http.Request) (folderQuery, error) {
	q, err := parseFolderQuery(r)
	if q.Filter != "" {
		q.Prefix += q.Filter + "/"
	}
	if err == nil && q.Prefix != "" {
		err = foci.ValidateKey(q.Prefix)
	}
	return folderQuery{Bucket: q.Bucket, Prefix: q.Prefix}, err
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
	Settings                         client.Bucket
	Title                            string
	Crumbs                           []folderCrumb
	Entries                          []folderEntry
	Denied                           error         // Denied is set if the viewer may not list the folder. The viewer may still be allowed to upload.
	Shortcuts                        []folderEntry // Shortcuts leads from a denied folder to the places that the person may open.
	Missing                          bool          // Missing reports that the bucket does not exist.
	Writable, MayDelete, HasVersions bool
	MayChangeVersions                bool // MayChangeVersions reports that the page offers to restore or purge the folder.
	Access                           publicFolder
	Usage                            *client.Usage // Usage is set for the top folder of a bucket with versions, if it is known.

	FirstURL, NextURL  string
	OpenURL, ToggleURL string // ToggleURL shows or hides the deleted objects.
}

func (h *folderHandlers) showFolder(w http.ResponseWriter, r *http.Request) error {
	q, err := parseFolderQuery(r)
	if err != nil {
		return err
	}
	page := folderPage{folderQuery: q, Crumbs: folderCrumbs(q.Bucket, q.Prefix), Settings: client.Bucket{Name: q.Bucket}}
	next, err := h.loadFolder(r.Context(), &page)
	if err != nil {
		return err
	}
	if page.Denied != nil && len(page.Shortcuts) == 0 {
		if !page.Writable && !h.policy.lists(r.Context(), q.Bucket) {
			return page.Denied // Every link on the page would be denied too.
		}
		recordRefusal(r, page.Denied)
	}
	if !page.Missing && !page.Settings.FileSystem {
		page.Access, _ = h.policy.publicFolders(r, q.Bucket, q.Prefix)
	}
	if page.HasVersions && q.Prefix+q.Filter+q.After == "" {
		page.Usage = h.policy.oldVersionsOf(r.Context(), q.Bucket)
	}
	last := len(page.Crumbs) - 1
	page.Title, page.Crumbs = page.Crumbs[last].Name, page.Crumbs[:last]
	page.addLinks(next)
	if next == "" && q.After == "" {
		page.Entries = foldersFirst(page.Entries)
	}
	return h.ui.render(w, r, view{Title: q.Bucket + "/" + q.Prefix, Nav: "buckets", Template: "objects-folder", Data: &page})
}

// loadFolder adds the entries and the controls to a page. It returns the value of After for the next page. If the viewer may
// neither list nor upload, the page does not show whether the bucket exists.
func (h *folderHandlers) loadFolder(ctx context.Context, p *folderPage) (next string, err error) {
	hints, err := h.policy.hints(ctx, p.Bucket)
	if err != nil {
		return "", err
	}
	versions := listing("ListObjectVersions", p.Bucket, p.Prefix+p.Filter, "/")
	q := versions
	if !p.Deleted {
		q.Operation = "ListObjectsV2"
	}
	s, err := h.policy.grant(ctx, q)
	if err == nil {
		p.Entries, next, err = p.list(ctx, h.policy, s)
	}
	switch {
	case foci.KindOf(err) == foci.Denied:
		p.Denied, p.Shortcuts = err, h.shortcuts(ctx, p.folderQuery, hints)
	case err != nil:
		return "", err
	case len(p.Entries) == 0:
		exists, err := s.BucketExists(ctx, p.Bucket)
		p.Missing = err == nil && !exists
	}
	writer := h.policy.grantInFolder(ctx, "PutObject", p.Bucket, p.Prefix, hints.Names)
	if s = cmp.Or(s, writer); s == nil {
		return next, nil
	}
	p.Settings = s.Client().Bucket(p.Bucket) // The listing has refreshed the layout if it was outdated.
	p.HasVersions = p.Settings.Versioning != client.VersioningOff && h.policy.allows(ctx, versions)
	h.policy.redact(ctx, &p.Settings)
	p.Writable = writer != nil && !isReadOnly(&p.Settings)
	p.MayDelete = !isReadOnly(&p.Settings) && slices.ContainsFunc(p.Entries, func(e folderEntry) bool {
		if e.Folder {
			return h.policy.grantInFolder(ctx, "DeleteObject", p.Bucket, e.Key, hints.Names) != nil
		}
		return h.policy.allows(ctx, access.Query{Operation: "DeleteObject", Bucket: p.Bucket, Key: e.Key})
	})
	purge := access.Query{Operation: "DeleteObject", Bucket: p.Bucket, Key: p.Prefix + "x", Version: string(client.NullVersion)}
	p.MayChangeVersions = p.HasVersions && (p.Writable || h.policy.allows(ctx, purge))
	return next, nil
}

// isReadOnly reports whether a bucket's objects are read-only for all users of the console.
func isReadOnly(b *client.Bucket) bool { return b.FileSystem || b.Export != nil }

// shortcuts returns the places that a person may open instead of a denied folder. One is the object with the name that
// the person has typed. The others are the folders that the policies mention, if the person may list or upload there.
func (h *folderHandlers) shortcuts(ctx context.Context, q folderQuery, hints iam.Hints) (all []folderEntry) {
	typed := objectRef{Name: foci.Name{Bucket: q.Bucket, Key: q.Prefix + q.Filter}}
	if q.Filter != "" && typed.Validate() == nil {
		if _, _, err := h.policy.statVersion(ctx, typed); err == nil {
			all = append(all, folderEntry{Name: typed.Key, URL: typed.URL("object")})
		}
	}
	for _, prefix := range slices.Sorted(slices.Values(hints.Prefixes)) {
		if prefix == typed.Key && !q.Deleted {
			continue
		}
		if h.policy.allows(ctx, listing("ListObjectsV2", q.Bucket, prefix, "/")) ||
			strings.HasSuffix(prefix, "/") && h.policy.grantInFolder(ctx, "PutObject", q.Bucket, prefix, hints.Names) != nil {
			all = append(all, folderEntry{Name: prefix, Folder: true, URL: folderQuery{Bucket: q.Bucket, Prefix: prefix}.URL()})
		}
	}
	return all
}

// ActionURL returns the address of an action on the page's folder, such as "archive".
func (p *folderPage) ActionURL(action string) string {
	return folderQuery{Bucket: p.Bucket, Prefix: p.Prefix}.urlOf("/buckets/" + action)
}

// Self returns the page's own folder as an entry.
func (p *folderPage) Self() folderEntry { return folderEntry{Key: p.Prefix, Folder: true} }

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
