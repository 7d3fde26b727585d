package console

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/objectlock"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/access"
)

const quotasPath = "/buckets/quotas"

// quotaHandlers serves the quotas of prefixes.
type quotaHandlers struct {
	ui     *renderer
	policy *policy
	client *client.Client
}

func (h *quotaHandlers) route(rt *router) {
	const activity = "Changing a quota"
	rt.page(quotasPath, h.show)
	rt.action(quotasPath, rt.adminOnly(activity, h.save))
	rt.action(quotasPath+"/remove", rt.adminOnly(activity, h.remove))
}

// visiblePrefixes returns up to limit prefixes with quotas, starting after the given prefix. A quota's usage figures
// cover all buckets with its prefix, so the viewer must be allowed to create each of those buckets.
func (p *policy) visiblePrefixes(ctx context.Context, after string, limit int) (prefixes []string) {
	v := visitOf(ctx)
	seesAll := p.viewer.isAdmin() || v == nil && p.viewer.rights.Allows(rights.Write, "")
	for _, q := range bucketlayout.PrefixQuotas(p.own.Client()) {
		if len(prefixes) == limit {
			break
		}
		if q.Prefix > after && (seesAll || v != nil && access.MayCreateAll(v.Client(), q.Prefix)) {
			prefixes = append(prefixes, q.Prefix)
		}
	}
	return prefixes
}

// quotaPage is one page of quotas, with an administrator's form.
type quotaPage struct {
	Quotas []bucketlayout.PrefixUsage
	Next   string
	Form   quotaForm
	Err    error // Err is the reason why the submitted form was refused, or nil.
}

// MaxRetention formats the maximum retention of one of the page's quotas.
func (*quotaPage) MaxRetention(days int64) string { return maxRetentionText(days) }

// quotaForm holds a quota as the fields of a form. An empty field means no limit.
type quotaForm struct {
	Prefix, Bytes, Objects, Buckets, MaxRetention string
	// Version is the [layout.Layout.SettingsSum] of the quota that the user has opened. It is empty for a new quota.
	Version string
}

func quotaFormOf(l *layout.Layout, prefix string) quotaForm {
	if !l.PrefixQuotas.Has(prefix) {
		return quotaForm{MaxRetention: maxRetentionText(layout.DefaultMaxRetentionDays)}
	}
	text := func(limit int64, format func(int64) string) string {
		if limit == 0 {
			return ""
		}
		return format(limit)
	}
	q, decimal := l.PrefixQuotas[prefix], func(n int64) string { return strconv.FormatInt(n, 10) }
	return quotaForm{prefix, text(q.Bytes, exactSize), text(q.Objects, decimal), text(q.Buckets, decimal), text(q.MaxRetentionDays, maxRetentionText), l.SettingsSum(prefix + "*")}
}

func maxRetentionText(days int64) string { return objectlock.Maximum(days).String() }

// options validates the form.
func (f *quotaForm) options() (o bucketlayout.PrefixQuotaOptions, _ error) {
	var size display.Size
	if err := size.Set(cmp.Or(spaceBeforeUnit.ReplaceAllString(f.Bytes, "$1"), "0")); err != nil {
		return o, inField("bytes", invalidf("size limit: %v", err))
	}
	objects, objectsErr := strconv.ParseUint(cmp.Or(f.Objects, "0"), 10, 63)
	buckets, bucketsErr := strconv.ParseUint(cmp.Or(f.Buckets, "0"), 10, 63)
	notNumber := invalidf("the limits on objects and buckets must be whole numbers, or empty for no limit")
	switch {
	case objectsErr != nil:
		return o, inField("objects", notNumber)
	case bucketsErr != nil:
		return o, inField("buckets", notNumber)
	}
	var retention objectlock.Maximum
	if err := retention.Set(cmp.Or(f.MaxRetention, "0")); err != nil {
		return o, inField("max-retention", invalidf("maximum retention: %v", err))
	}
	o.MaxRetentionDays = new(int64(retention))
	o.Bytes, o.Objects, o.Buckets = new(int64(size)), new(int64(objects)), new(int64(buckets))
	o.IfAbsent, o.Why = f.Version == "", "foci console: set the quota of prefix "+f.Prefix
	return o, inField("prefix", layout.CheckPrefix(f.Prefix))
}

// newestLayout returns a layout that has the changes which were made through other nodes.
func (h *quotaHandlers) newestLayout(ctx context.Context) (*layout.Layout, error) {
	p := peer.Of(h.client)
	err := p.AwaitNewestLayout(ctx)
	return p.Layout().Layout, err
}

func (h *quotaHandlers) show(w http.ResponseWriter, r *http.Request) error {
	l, err := h.newestLayout(r.Context())
	if err != nil {
		return err
	}
	return h.render(w, r, &quotaPage{Form: quotaFormOf(l, r.URL.Query().Get("prefix"))})
}

func (h *quotaHandlers) render(w http.ResponseWriter, r *http.Request, page *quotaPage) (err error) {
	ctx, s := r.Context(), h.policy.own
	prefixes := h.policy.visiblePrefixes(ctx, r.URL.Query().Get("after"), bucketPageSize+1)
	if len(prefixes) > bucketPageSize {
		prefixes, page.Next = prefixes[:bucketPageSize], prefixes[bucketPageSize-1]
	}
	if len(prefixes) > 0 && h.policy.viewer.restricted() { // The view's own client may not read the counters.
		s, err = h.policy.grant(ctx, onBucket("CreateBucket", prefixes[0]+"aa"))
	}
	if len(prefixes) > 0 && err == nil {
		page.Quotas, err = bucketlayout.PrefixUsages(ctx, s, prefixes...)
	}
	if err != nil {
		return err
	}
	v := view{Title: "Quotas", Nav: "buckets", Template: "quotas", Data: page}
	if page.Err != nil {
		v.Status = describe(page.Err).Status
	}
	return h.ui.render(w, r, v)
}

func (h *quotaHandlers) save(w http.ResponseWriter, r *http.Request) error {
	field := func(name string) string { return strings.TrimSpace(r.PostForm.Get(name)) }
	f := quotaForm{field("prefix"), field("bytes"), field("objects"), field("buckets"), field("max-retention"), field("version")}
	l, err := h.newestLayout(r.Context())
	if err != nil {
		return err
	}
	o, err := f.options()
	if err != nil {
		return h.render(w, r, &quotaPage{Form: f, Err: err})
	}
	cl := h.client
	switch overlap := layout.Overlap(f.Prefix, l.PrefixQuotas); {
	case f.Version != "" && f.Version != l.SettingsSum(f.Prefix+"*"):
		return errChanged("the quota", remedyReopen)
	case f.Version != "":
		watch := new(peer.Watch)
		watch.SawBucket(l, f.Prefix+"*")
		cl = peer.With(cl, peer.Options{Watch: watch})
	case overlap != "" && !l.PrefixQuotas.Has(f.Prefix):
		c := confirmation{Title: "Add an overlapping quota?", Text: "Note that " + overlap + ".", Button: "Add quota", Cancel: quotasPath}
		if o.AcceptOverlap, err = h.ui.confirmed(w, r, c); !o.AcceptOverlap {
			return err
		}
	}
	if err := bucketlayout.SetPrefixQuota(r.Context(), cl, f.Prefix, o); err != nil {
		return h.render(w, r, &quotaPage{Form: f, Err: inFieldIfTaken("prefix", err)})
	}
	return h.ui.redirect(w, r, quotasPath, "Saved the quota of the prefix "+f.Prefix+".")
}

func (h *quotaHandlers) remove(w http.ResponseWriter, r *http.Request) error {
	prefix := r.PostForm.Get("prefix")
	if err := layout.CheckPrefix(prefix); err != nil {
		return err
	}
	if ok, err := h.ui.confirmed(w, r, confirmation{
		Title: "Remove the quota of the prefix " + prefix + "?", Button: "Remove quota", Cancel: quotasPath,
		Text: "The buckets stay, and can then grow without this limit.",
	}); !ok {
		return err
	}
	if err := bucketlayout.RemovePrefixQuota(r.Context(), h.client, prefix, "foci console: remove the quota of prefix "+prefix); err != nil {
		return err
	}
	return h.ui.redirect(w, r, quotasPath, "Removed the quota of the prefix "+prefix+".")
}
