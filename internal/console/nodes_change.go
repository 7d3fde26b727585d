package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// layoutHandlers serves the pages that change the layout.
//
// A layout change takes two requests. The preview is a GET request, which plans the change for the
// current epoch of the layout. Its form posts the same fields with that epoch, and the nodes apply the
// change only if the layout still has the epoch. Applying a change starts a new epoch, so a form that is
// sent twice takes effect once.
type layoutHandlers struct {
	ui     *renderer
	client *client.Client
}

func (h *layoutHandlers) route(rt *router) {
	rt.page("/nodes/change", rt.adminOnly("Changing the layout", h.preview))
	rt.action("/nodes/change", rt.adminOnly("Changing the layout", h.apply))
}

// The operations of a changeForm.
const (
	opAddNode    = "add-node"
	opDrainNode  = "drain-node"
	opRemoveNode = "remove-node"
	opAddDisk    = "add-disk"
	opRemoveDisk = "remove-disk"
)

// changeTexts holds the texts of an operation. Title and Done have a %s for the subject.
type changeTexts struct{ Title, Button, About, Done string }

var changeOps = map[string]changeTexts{
	opAddNode: {"Add %s", "Add node", "A running node joins the layout. With a disk, it takes over a share of the objects.", "Added %s."},
	opAddDisk: {"Add a disk to %s", "Add disk", "The new disk takes over a share of the objects.", "Added a disk to %s."},
	opDrainNode: {
		"Drain %s", "Drain node", "The node's objects move to other disks, and its disks are removed. The node stays in the layout.",
		"Started to drain %s.",
	},
	opRemoveNode: {
		"Remove %s", "Remove node", "The node's objects move to other disks, and then the node leaves the layout. If the node is down, the objects are copied from the other replicas.",
		"Started to remove %s. You can stop the node once it is no longer listed under Nodes.",
	},
	opRemoveDisk: {
		"Remove %s", "Remove disk", "The disk's objects move to other disks. If the disk has failed, the objects are copied from the other replicas.",
		"Started to remove %s. You can delete its directory once this page stops listing the disk.",
	},
}

// changeForm holds the fields that describe a layout change.
type changeForm struct{ Op, Target, Name, Group, Dir, Weight, Limit string }

func readChangeForm(v url.Values) (changeForm, error) {
	get := func(name string) string { return strings.TrimSpace(v.Get(name)) }
	f := changeForm{get("op"), get("target"), get("name"), get("group"), get("dir"), get("weight"), get("limit")}
	if _, ok := changeOps[f.Op]; !ok {
		return f, invalidf("%.80q is not a layout change that the console can make", f.Op)
	}
	return f, nil
}

// URL returns the address of the preview. The form that applies the change posts to the same address.
func (f changeForm) URL() string {
	return link("/nodes/change", "op", f.Op, "target", f.Target, "name", f.Name, "group", f.Group, "dir", f.Dir, "weight", f.Weight, "limit", f.Limit, "preview", "yes")
}

// Adds reports whether the change adds a node or a disk, and therefore has settings.
func (f changeForm) Adds() bool { return f.Op == opAddNode || f.Op == opAddDisk }

func (f changeForm) disk() (d topology.Disk, err error) {
	d.Dir = f.Dir
	if f.Group != "" {
		g, err := strconv.ParseUint(f.Group, 10, 32)
		if err != nil || g == 0 {
			return d, invalidf("group %.80q: want a positive number", f.Group)
		}
		d.Group = foci.Group(g)
	}
	if f.Weight != "" {
		if d.Weight, err = topology.ParseWeight(f.Weight); err != nil {
			return d, invalidf("weight %.80q: %w", f.Weight, err)
		}
	}
	if f.Limit != "" {
		d.Limit, err = layout.ParseLimit(f.Limit)
	}
	return d, err
}

// request builds the change for the layout l, and binds it to the epoch of l.
func (f changeForm) request(ctx context.Context, cl *client.Client, l *topology.LayoutStatus) (q *topology.Request, err error) {
	disk, err := f.disk()
	if err != nil {
		return nil, err
	}
	switch f.Op {
	case opAddNode:
		q, err = topology.AddNode(ctx, cl, l, f.Target, f.Name, disk)
	case opAddDisk:
		q, err = topology.AddBackend(l, f.Target, disk)
	case opDrainNode:
		q, err = topology.DrainNode(l, f.Target)
	case opRemoveNode:
		q, err = topology.RemoveNode(l, f.Target)
	default:
		q, err = topology.RemoveBackend(l, f.Target)
	}
	if err != nil {
		return nil, err
	}
	q.IfEpoch, q.Why = l.Epoch, "console: "+fmt.Sprintf(changeOps[f.Op].Title, f.subject(l))
	return q, nil
}

// subject names the node or disk that the change concerns.
func (f changeForm) subject(l *topology.LayoutStatus) string {
	switch f.Op {
	case opAddNode:
		if f.Name != "" {
			return "node " + foci.Clip(f.Name)
		}
	case opRemoveDisk:
		if b, err := topology.FindBackend(l, f.Target); err == nil {
			return "disk " + b.ID.Short() + " of node " + b.Name
		}
		return "a disk"
	default:
		if n, err := topology.FindNode(l, f.Target); err == nil {
			return "node " + n.Name
		}
	}
	return "a node"
}

// changeView is the data of the page that previews a layout change.
type changeView struct {
	changeTexts
	Form    changeForm
	Layout  *topology.LayoutStatus
	Groups  []foci.Group
	Waiting []peer.NodeStatus // Waiting lists the members that can be added.
	Stale   bool              // Stale reports whether an attempt to apply an earlier preview was refused.
	Refusal error             // Refusal says why the change is not possible, or is nil.
	Plan    *planView         // Plan is nil until the form is complete and the change is possible.
}

// withoutResponder removes the responding node's name from an error if the change itself is at fault. Readers would
// mistake the responding node for the node being changed.
func withoutResponder(l *layout.Snapshot, err error) error {
	if kind := foci.KindOf(err); !peer.Answered(err) || kind != foci.Invalid && kind != foci.Busy {
		return err
	}
	for cause := err; cause != nil; cause = errors.Unwrap(cause) {
		if e, ok := cause.(*foci.Error); ok && e.Where != "" {
			refusal := *e
			refusal.Where = ""
			return l.NameNodesIn(&refusal)
		}
	}
	return err
}

// planView describes the effects of a layout change.
type planView struct {
	Removes        bool
	NewGroup       bool // NewGroup reports whether the change adds the first disk of a group.
	Transfers      []transferRow
	Objects, Bytes uint64
	Duration       time.Duration
	Impact         *report.LayoutImpact  // Impact is nil if the node's release does not compute it.
	Planned        *report.PlannedImpact // Planned is nil unless automatic placement carries the change out.
	Warnings       []string
	Risky          bool // Risky reports whether the change lowers the redundancy or overfills a disk.
}

type transferRow struct {
	topology.Transfer
	Source, Destination string
}

func newPlanView(l *topology.LayoutStatus, q *topology.Request, plan *topology.LayoutPlan) *planView {
	v := &planView{Removes: q.Warning != "", Duration: topology.EstimateDuration(l, plan)}
	v.Impact, v.Warnings, v.Risky = plan.Impact, topology.ImpactWarnings(plan.Impact), topology.NeedsConfirmation(plan.Impact)
	if v.Impact != nil && v.Impact.Planned != nil {
		v.Planned = v.Impact.Planned
		return v
	}
	v.NewGroup = len(q.AddBackends) > 0 && !slices.Contains(layoutGroups(l), q.AddBackends[0].Group)
	for _, t := range plan.Transfers {
		row := transferRow{t, topology.BackendName(l, t.From), topology.BackendName(l, t.To)}
		if len(q.AddBackends) > 0 && !slices.ContainsFunc(l.Backends, func(b topology.LayoutBackend) bool { return b.ID == t.To }) {
			row.Destination = "the new disk" // The disk gets its ID when the change is applied.
		}
		v.Transfers, v.Objects, v.Bytes = append(v.Transfers, row), v.Objects+t.Objects, v.Bytes+t.Bytes
	}
	return v
}

func (h *layoutHandlers) preview(w http.ResponseWriter, r *http.Request) error {
	ctx, query := r.Context(), r.URL.Query()
	f, err := readChangeForm(query)
	if err != nil {
		return err
	}
	l, err := topology.Layout(ctx, h.client)
	if err != nil {
		return err
	}
	v := &changeView{changeTexts: changeOps[f.Op], Form: f, Layout: l, Groups: layoutGroups(l), Stale: query.Has("stale")}
	v.Title = fmt.Sprintf(v.Title, f.subject(l))
	if f.Op == opAddNode {
		v.Waiting = h.waiting(ctx)
	}
	if !f.Adds() || query.Has("preview") {
		v.Refusal = h.plan(ctx, v)
	}
	return h.ui.render(w, r, view{Title: v.Title, Nav: "nodes", Template: "nodes-change", Data: v})
}

// waiting returns the running data nodes that are not in the layout.
func (h *layoutHandlers) waiting(ctx context.Context) []peer.NodeStatus {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	guests, _ := peer.Guests(ctx, h.client) // After a timeout, the guests that did not respond are listed as down.
	return slices.DeleteFunc(guests, func(n peer.NodeStatus) bool { return !n.Up || n.Role != foci.RoleData })
}

// plan asks the cluster for the effects of the change, and sets v.Plan.
func (h *layoutHandlers) plan(ctx context.Context, v *changeView) error {
	q, err := v.Form.request(ctx, h.client, v.Layout)
	if err != nil {
		return err
	}
	plan, err := topology.PlanLayout(ctx, h.client, &q.LayoutChange)
	if err != nil {
		return withoutResponder(peer.Of(h.client).Layout(), err)
	}
	if err := topology.CheckKeepers(v.Layout); err != nil {
		return err
	}
	if v.Form.Op == opAddNode {
		v.Form.Target = q.AddNodes[0].ID.String() // Use the ID, because the address could belong to another node when the form is sent.
	}
	v.Plan = newPlanView(v.Layout, q, plan)
	return nil
}

func (h *layoutHandlers) apply(w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	f, err := readChangeForm(r.URL.Query())
	if err != nil {
		return err
	}
	epoch, err := strconv.ParseUint(r.PostForm.Get("epoch"), 10, 64)
	if err != nil {
		return invalidf("the form does not include the layout epoch of a preview; preview the change first")
	}
	l, err := topology.Layout(ctx, h.client)
	if err != nil {
		return err
	}
	previewAgain := func() error { return h.ui.redirect(w, r, f.URL()+"&stale=yes", "") }
	if uint64(l.Epoch) != epoch {
		return previewAgain()
	}
	q, err := f.request(ctx, h.client, l)
	if err != nil {
		return err
	}
	texts, subject := changeOps[f.Op], f.subject(l)
	if q.Warning != "" {
		c := confirmation{Title: fmt.Sprintf(texts.Title, subject) + "?", Text: texts.About, Button: texts.Button, Cancel: f.URL()}
		if ok, err := h.ui.confirmed(w, r, c); !ok {
			return err
		}
	}
	// The form has this field only if its preview warned of lower redundancy. If the change lowers the redundancy
	// although the preview did not warn, the nodes refuse the change.
	q.AcceptLower = l.Automatic && r.PostForm.Get("lower") == "yes"
	_, err = topology.ChangeLayout(ctx, h.client, &q.LayoutChange)
	switch {
	case err != nil && foci.KindOf(err) == foci.PreconditionFailed:
		return previewAgain()
	case err != nil:
		return err
	}
	return h.ui.redirect(w, r, "/nodes", fmt.Sprintf(texts.Done, subject))
}
