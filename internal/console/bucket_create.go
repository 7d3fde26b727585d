package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/identity/account"
)

// createTimeout limits the wait for a new bucket. The creation continues afterwards.
const createTimeout = time.Minute

// newBucketHandlers serves the page that creates a bucket.
type newBucketHandlers struct {
	ui     *renderer
	viewer *viewer
	policy *policy
	editor *bucketEditor
	client *client.Client
}

func (h *newBucketHandlers) route(rt *router) {
	if h.viewer.restricted() {
		rt.page("/buckets/new", func(w http.ResponseWriter, r *http.Request) error {
			return h.renderNameForm(w, r, newBucketForm(url.Values{}))
		})
		rt.action("/buckets/new", h.createByName)
		return
	}
	rt.page("/buckets/new", h.newBucketPage)
	rt.action("/buckets/new", h.editor.action(h.createBucket))
}

func (h *newBucketHandlers) renderNameForm(w http.ResponseWriter, r *http.Request, f *bucketForm) error {
	return h.ui.render(w, r, view{Title: "New bucket", Nav: "buckets", Template: "bucket-new-name", Data: f})
}

// createByName serves a person who is not an administrator. As in S3, the bucket gets the cluster's default placement.
func (h *newBucketHandlers) createByName(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), createTimeout)
	defer cancel()
	f := newBucketForm(r.PostForm)
	name := strings.TrimSpace(f.Get("bucket"))
	err := foci.ValidateBucket(name)
	if err == nil {
		err = h.policy.buckets(ctx).Create(ctx, name, client.BucketOptions{Why: "foci console: create bucket " + name})
	}
	switch kind := foci.KindOf(err); {
	case err == nil:
		return h.ui.redirect(w, r, folderQuery{Bucket: name}.URL(), "Bucket "+name+" was created.")
	case kind != foci.Invalid && kind != foci.PreconditionFailed:
		return err
	}
	f.refuse("bucket", err)
	return h.renderNameForm(w, r, f)
}

// groupChoice is the checkbox of a group.
type groupChoice struct {
	Group   foci.Group
	Nodes   int
	Checked bool
}

func (h *newBucketHandlers) newBucketPage(w http.ResponseWriter, r *http.Request) error {
	v := r.URL.Query()
	if !v.Has("bucket") {
		v = url.Values{}
		b := bucketadmin.Preview(h.client, "", &client.BucketOptions{})
		if b.Erasure != nil {
			v.Set("erasure", b.Erasure.Code)
		}
		v.Set("encryption", peer.Of(h.client).Layout().DefaultEncryption)
		v.Set("compress", string(h.client.DefaultCompression()))
		for _, g := range b.Groups {
			if !b.Automatic {
				v.Add("group", strconv.Itoa(int(g)))
			}
		}
	}
	return h.renderNewBucket(w, r, newBucketForm(v))
}

func (h *newBucketHandlers) renderNewBucket(w http.ResponseWriter, r *http.Request, f *bucketForm) error {
	nodes := map[foci.Group]map[foci.NodeID]bool{}
	l := peer.Of(h.client).Layout()
	for i := range l.Backends {
		b := &l.Backends[i]
		if l.IsPlanned(b) {
			continue
		}
		if nodes[b.Group] == nil {
			nodes[b.Group] = map[foci.NodeID]bool{}
		}
		nodes[b.Group][b.Node] = true
	}
	var groups []groupChoice
	for g, members := range nodes {
		groups = append(groups, groupChoice{g, len(members), slices.Contains(f.Values["group"], strconv.Itoa(int(g)))})
	}
	slices.SortFunc(groups, func(a, b groupChoice) int { return cmp.Compare(a.Group, b.Group) })
	return h.ui.render(w, r, view{Title: "New bucket", Nav: "buckets", Template: "bucket-new", Data: struct {
		settingsForm
		Groups          []groupChoice
		Automatic       bool
		DefaultReplicas int
	}{h.editor.settingsForm(r.Context(), &client.Bucket{}, f), groups, l.IsAutomatic(), len(l.TargetOf("").Groups)}})
}

// placement returns the groups or replicas, the erasure code and the history limit of a new bucket. It records invalid fields in f.Errors.
func (f *bucketForm) placement(isAutomatic bool) (o client.BucketOptions) {
	var numbers []uint
	for _, text := range f.Values["group"] {
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			f.refuse("group", invalidf("%.40q is not the number of a group", text))
		}
		numbers = append(numbers, uint(n))
	}
	var err error
	if o.Groups, err = bucketadmin.Groups(numbers); len(numbers) == 0 && !isAutomatic {
		err = invalidf("choose at least one group")
	}
	f.refuse("group", err)
	if text := strings.TrimSpace(f.Get("replicas")); text != "" {
		if o.Replicas, err = strconv.Atoi(text); err != nil || o.Replicas < 1 || o.Replicas > foci.MaxGroups {
			f.refuse("replicas", invalidf("%.40q: enter a number from 1 to %d, or leave the field empty", text, foci.MaxGroups))
		}
	}
	o.Erasure, o.AcceptLowerRedundancy = cmp.Or(strings.TrimSpace(f.Get("erasure")), client.ErasureOff), true // The confirmation names the risk.
	_, err = layout.ParseErasure(o.Erasure)
	f.refuse("erasure", err)
	if text := strings.TrimSpace(f.Get("erasure-min-size")); text != "" {
		f.refuse("erasure-min-size", (*display.Size)(&o.ErasureMinSize).Set(text))
		f.refuse("erasure-min-size", erasure.CheckMinSize(o.ErasureMinSize))
	}
	age := strings.TrimSpace(f.Get("age"))
	if age == "" && strings.TrimSpace(f.Get("versions")) == "" {
		return o
	}
	o.Retention = &client.Retention{Versions: int(f.number("versions", 32)), Age: bucketadmin.DefaultAge}
	if age != "" {
		if o.Retention.Age, err = display.ParseDuration(age); err != nil {
			f.refuse("age", err)
			return o
		}
	}
	f.refuse("versions", bucketadmin.CheckHistoryLimit(*o.Retention))
	return o
}

func (h *newBucketHandlers) createBucket(w http.ResponseWriter, r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), createTimeout)
	defer cancel()
	f := newBucketForm(r.PostForm)
	b := &client.Bucket{Name: strings.TrimSpace(f.Get("bucket"))}
	if b.Name == "" {
		f.refuse("bucket", invalidf("enter a name for the bucket"))
	}
	f.refuse("bucket", foci.ValidateBucket(b.Name))
	change := f.change(b)
	if change.Quota != nil || f.Get("versioning") != "" {
		f.refuse("", invalidf("set the versioning state and the quota after the bucket has been created"))
	}
	l := peer.Of(h.client).Layout()
	o := f.placement(l.IsAutomatic())
	o.ObjectLock = change.ObjectLock
	if key := f.Get("encryption"); f.Has("encryption") && key != l.DefaultEncryption { // Otherwise the bucket follows the default.
		o.Encryption = &client.Encryption{Key: key}
	}
	o.Compression = cmp.Or(change.Compression, client.CompressionOff) // The form starts with the cluster's default.
	o.DryRun, o.Why = true, "foci console: create bucket "+b.Name
	if len(f.Errors) == 0 {
		field := ""
		if h.client.HasBucket(b.Name) {
			field = "bucket"
		}
		f.refuse(field, h.policy.buckets(ctx).Create(ctx, b.Name, o))
	}
	if len(f.Errors) > 0 {
		return h.renderNewBucket(w, r, f)
	}
	c := confirmation{Title: "Create bucket " + b.Name + "?", Button: "Create bucket", Cancel: cancelLink("/buckets/new", r.PostForm)}
	if n := o.Replicas; n > 0 && n < 3 {
		c.Items = append(c.Items, "With "+display.Plural(n, "replica")+", objects are unavailable as soon as one disk fails. To add replicas later, use foci bucket set --replicas.")
	}
	if n := len(o.Groups); n > 0 && n < 3 && n < len(l.GroupsOf("")) {
		c.Items = append(c.Items, "With "+display.Plural(n, "group")+", the bucket is unavailable as soon as one group fails. To add groups later, use foci bucket set --groups.")
	}
	if code, _ := layout.ParseErasure(o.Erasure); layout.RiskOf(*code) != "" {
		c.Items = append(c.Items, "The "+layout.RiskOf(*code)+".")
	}
	if keep := o.Retention; keep != nil {
		c.Items = append(c.Items, fmt.Sprintf("Without versioning, replaced content is deleted permanently after %v, except for %s of each object. "+
			"To change these limits later, use foci bucket set.", keep.Age, display.Plural(keep.Versions, "earlier version")))
	}
	if ok, err := h.editor.confirmChange(w, r, b, &change, c); !ok {
		return err
	}
	o.DryRun = false
	if err := h.policy.buckets(ctx).Create(ctx, b.Name, bucketadmin.WithoutDefaults(l, o)); err != nil {
		f.refuse("", err)
		return h.renderNewBucket(w, r, f)
	}
	notice := "Bucket " + b.Name + " was created."
	if n := len(o.Groups); n > 0 && n%2 == 0 && o.Erasure == client.ErasureOff {
		notice += fmt.Sprintf(" Its %d groups tolerate no more failures than %d would.", n, n-1)
	}
	return h.ui.redirect(w, r, link("/buckets/settings", "bucket", b.Name), notice+h.grantsNotice(ctx, b.Name))
}

// grantsNotice returns a sentence about the grants on a new bucket's name, or "" if there are none.
func (h *newBucketHandlers) grantsNotice(ctx context.Context, name string) string {
	grants, err := account.ReadGrants(ctx, h.client.Session(client.SessionOptions{}))
	if err != nil {
		return " The rights on its name could not be checked."
	}
	if warning := grants.Warning(name); warning != "" {
		return " Warning: " + warning + "."
	}
	return ""
}
