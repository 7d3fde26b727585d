package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/objectlock"
	"github.com/foci-store/foci/internal/operate/declare"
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
	c := change{declare.Quotas, f.Prefix, declare.Settings{
		"bytes": sizeSetting(f.Bytes), "objects": json.Number(cmp.Or(f.Objects, "0")), "buckets": json.Number(cmp.Or(f.Buckets, "0")),
		"max_retention": cmp.Or(f.MaxRetention, "0"),
	}}
	unchanged := func() error {
		l, err := h.newestLayout(r.Context())
		if err == nil && f.Version != "" && f.Version != l.SettingsSum(f.Prefix+"*") {
			return errChanged("the quota", remedyReopen)
		}
		return err
	}
	if err := unchanged(); err != nil {
		return err
	}
	action, call := declare.Change, declare.Call{Check: unchanged}
	if f.Version == "" {
		action = declare.Create
		call.Confirm = h.ui.confirmRisks(w, r, confirmation{Title: "Add an overlapping quota?", Button: "Add quota", Cancel: quotasPath})
	}
	switch err := c.perform(r, h.client.Session(client.SessionOptions{}), action, call); {
	case errors.Is(err, errUnconfirmed):
		return nil
	case err != nil:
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
