package console

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// convertBucket previews a conversion to another erasure code or to replicas, and starts it after a confirmation.
func (h *bucketSettingsHandlers) convertBucket(w http.ResponseWriter, r *http.Request) error {
	if !h.policy.viewer.isAdmin() {
		return foci.Errorf(foci.Denied, "converting a bucket needs the admin right")
	}
	b, err := h.editor.current(r)
	if err != nil {
		return err
	}
	code, page := strings.ToLower(strings.TrimSpace(r.PostFormValue("erasure"))), link("/buckets/settings", "bucket", b.Name)
	o := bucketlayout.GroupOptions{DryRun: true, Why: "foci console: convert bucket " + b.Name}
	plan, err := bucketlayout.SetErasure(r.Context(), h.client, b.Name, code, nil, o)
	switch {
	case err != nil:
	case plan.Unchanged || plan.Running:
		return h.ui.redirectUnlogged(w, r, page, "The bucket already has this redundancy, or is converting to it.")
	case !plan.Fits:
		err = &foci.Error{Kind: foci.TooLarge, Msg: "the conversion does not fit on the disks", Fix: "free some space, or add a disk"}
	default:
		if ok, err := h.ui.confirmed(w, r, confirmConversion(plan, page)); !ok {
			return err
		}
		o.DryRun, o.AcceptLowerRedundancy = false, plan.LowersRedundancy
		_, err = bucketlayout.SetErasure(r.Context(), h.client, b.Name, code, nil, o)
	}
	if err != nil {
		f := newBucketForm(bucketFields(b))
		f.Set("erasure", code)
		f.refuse("erasure", err)
		recordRefusal(r, err)
		return h.renderBucketSettings(w, r, b, f)
	}
	return h.ui.redirect(w, r, "/nodes", "The conversion of bucket "+b.Name+" has started.")
}

func confirmConversion(p *report.GroupPlan, cancel string) confirmation {
	c := confirmation{
		Title: "Convert bucket " + p.Bucket + " to " + layout.DescribeRedundancy(p.Erasure, len(p.Target)) + "?", Button: "Convert bucket", Cancel: cancel,
		Text: "Reads and writes continue during the conversion.",
	}
	add := func(what string, before, after any) {
		c.Items = append(c.Items, fmt.Sprintf("%s: %v now, and %v afterwards.", what, before, after))
	}
	if p.Space != nil {
		add("Size on disk", display.Size(p.Space.DiskBefore), display.Size(p.Space.DiskAfter))
	}
	add("Tolerated disk failures, keeping the data", topology.FailuresText(p.Before.DataDisks), topology.FailuresText(p.After.DataDisks))
	for _, row := range topology.PlaceRows(p.Before, p.After, "the data") {
		add("Tolerated "+row[0], row[1], row[2])
	}
	if p.LowersRedundancy {
		c.Items, c.Type = append(c.Items, "The conversion lowers the redundancy."), p.Bucket
	}
	return c
}
