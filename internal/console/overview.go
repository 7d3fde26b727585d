package console

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
)

// overview is the data of the overview page.
type overview struct {
	Loading bool
	Cluster string
	Epoch   foci.Epoch
	Verdict verdict
	Health  health
	Groups  []groupState
	Moves   int
	Regroup *layout.Regroup

	Objects, Bytes int64 // Objects and Bytes describe the current objects, counted in the group that has the most.
	Space          reading[client.Space]

	Diagnosis diagnosis
	Charts    []chart
}

var overviewSection = section{Name: "overview", Title: "Overview", Path: "/"}

// overviewHandlers serves the start page.
type overviewHandlers struct {
	ui      *renderer
	viewer  *viewer
	session *client.Session
	monitor *monitor
	jobs    func() []job.Status // jobs returns the latest status of the jobs without waiting.

	space *source[client.Space]
}

func (h *overviewHandlers) route(rt *router) {
	h.space = newSource(h.monitor, 15*time.Second, h.freeSpace)
	rt.fragment("overview-live", func(ctx context.Context, _ url.Values) (any, error) { return h.overview(ctx), nil })
	rt.page("/{$}", func(w http.ResponseWriter, r *http.Request) error {
		return h.ui.render(w, r, view{Title: "Overview", Nav: "overview", Template: "overview", Data: h.overview(r.Context())})
	})
}

func (h *overviewHandlers) overview(ctx context.Context) *overview {
	h.space.demand() // All sources start polling now, so that the waits for them overlap.
	if h.viewer.rights.Allows(rights.Read, "") {
		h.monitor.layout.demand()
	}
	nodes, l := h.monitor.nodes.get(ctx), h.monitor.peer.Layout()
	o := &overview{Loading: nodes.Loading(), Cluster: l.Cluster, Epoch: l.Epoch, Moves: len(l.Moves), Regroup: l.Regroup}
	if o.Loading {
		return o
	}
	o.Health, o.Groups = healthOf(nodes.Value), groupStates(l, nodes.Value)
	o.Verdict = verdictOf(quorumStates(l, o.Groups))
	if !slices.ContainsFunc(append([]string{""}, h.viewer.rights.Named()...), func(bucket string) bool { return h.viewer.rights.Allows(rights.Write, bucket) }) {
		o.Verdict.Text += " Your credential cannot write to any bucket."
	}
	o.Objects, o.Bytes = currentObjects(nodes.Value)
	o.Space, o.Diagnosis, o.Charts = h.space.get(ctx), h.diagnose(ctx, nodes.Value), charts(h.monitor.history.all())
	return o
}

// currentObjects returns the number and size of the current objects in the group that has the most.
func currentObjects(nodes []client.NodeStatus) (objects, bytes int64) {
	groupObjects, groupBytes := map[foci.Group]int64{}, map[foci.Group]int64{}
	for i := range nodes {
		if nodes[i].Node == nil {
			continue
		}
		for j := range nodes[i].Node.Backends {
			b := &nodes[i].Node.Backends[j]
			groupObjects[b.Group] += b.CurrentObjects
			groupBytes[b.Group] += b.ObjectBytes
			objects, bytes = max(objects, groupObjects[b.Group]), max(bytes, groupBytes[b.Group])
		}
	}
	return objects, bytes
}

// freeSpace returns the capacity of the default groups.
func (h *overviewHandlers) freeSpace(ctx context.Context) (client.Space, error) {
	bucket, ok := bucketInDefaultGroups(h.monitor.peer.Layout(), h.viewer.rights)
	if !ok {
		return client.Space{}, foci.Errorf(foci.Denied, "the credential has no rights on a bucket in the default groups")
	}
	return h.session.FreeSpace(ctx, bucket)
}

// bucketInDefaultGroups returns the name of a bucket that uses the default groups and that r may read or
// write. The bucket need not exist.
func bucketInDefaultGroups(l *layout.Snapshot, r rights.Rights) (string, bool) {
	for _, name := range append([]string{"console-free-space"}, r.Named()...) {
		if l.SetOf(name) == 0 && (r.Allows(rights.Read, name) || r.Allows(rights.Write, name)) {
			return name, true
		}
	}
	return "", false
}

// UsedFraction returns the part of the capacity that is not free.
func (o *overview) UsedFraction() float64 {
	return 1 - float64(o.Space.Value.Free)/float64(max(1, o.Space.Value.Total))
}
