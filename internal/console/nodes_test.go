package console

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

// settledLayout waits until no objects move, and the layout has the given numbers of nodes and disks.
func settledLayout(t *testing.T, f *fixture, nodes, disks int) (l *topology.LayoutStatus) {
	t.Helper()
	testwait.Until(t, patience, "the layout settles", func() (err error) {
		if l, err = topology.Layout(t.Context(), f.client); err == nil && (len(l.Moves) > 0 || len(l.Nodes) != nodes || len(l.Backends) != disks) {
			err = fmt.Errorf("%d moves, %d nodes and %d disks, want 0, %d and %d", len(l.Moves), len(l.Nodes), len(l.Backends), nodes, disks)
		}
		return err
	})
	return l
}

// previewChange waits for the preview of a change, and returns the form that applies the change.
func previewChange(t *testing.T, f *fixture, form changeForm, texts ...string) (action string, fields url.Values) {
	t.Helper()
	r := f.await(t, form.URL(), append(texts, `id="apply"`)...)
	action = html.UnescapeString(r.submatch(t, `id="apply" method="post" action="([^"]+)"`))
	return action, url.Values{"epoch": {r.submatch(t, `name="epoch" value="(\d+)"`)}}
}

// applyChange previews and confirms a change. The cluster also changes the layout on its own, so
// applyChange previews again if the preview is outdated, as a user would.
func applyChange(t *testing.T, f *fixture, form changeForm, texts ...string) (action string, fields url.Values) {
	t.Helper()
	testwait.Until(t, patience, "the change is applied", func() error {
		action, fields = previewChange(t, f, form, texts...)
		r := f.confirm(t, action, fields)
		r.want(t, http.StatusSeeOther)
		if to := r.Header.Get("Location"); to != "/nodes" {
			return fmt.Errorf("redirected to %s", to)
		}
		return nil
	})
	return action, fields
}

func wantOutdated(t *testing.T, f *fixture, r response) {
	t.Helper()
	r.want(t, http.StatusSeeOther)
	f.get(t, r.Header.Get("Location")).want(t, http.StatusOK, "The layout changed after your preview")
}

// startSpareNode starts a data node that is not in the layout.
func startSpareNode(t *testing.T, c *testCluster) *node.Node {
	t.Helper()
	bind, err := route.ParseBind("127.0.0.1:7000:2-0", "")
	if err != nil {
		t.Fatal(err)
	}
	n, err := node.New(node.Config{
		Cluster: "test", Dir: t.TempDir(), Role: foci.RoleData, MasterKeys: testcluster.MasterKeys, Auth: auth.WithKey(clusterKey),
		Addresses: []route.Bind{bind}, Seeds: []route.Remote{c.Layout.Nodes[0].Addrs[0].Remote()}, Logger: testcluster.Logger(),
		Network: c.Network, FS: testcluster.Unsynced(vfs.OS()),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	return n
}

func TestLayoutChangesOfDisks(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newManualCluster(t, 1).console(t, "*=rw,admin")
		l := settledLayout(t, f, 1, 1)
		for form, why := range map[changeForm]string{
			{Op: opRemoveDisk, Target: l.Backends[0].ID.String()}:        `"sentence">group 1: the group would lose its last backend`,
			{Op: opDrainNode, Target: "n1"}:                              "the group would lose its last backend",
			{Op: opRemoveNode, Target: "<script>alert(1)</script>"}:      "is not in the layout",
			{Op: opAddDisk, Target: "n1"}:                                "the group is missing",
			{Op: opAddDisk, Target: "n1", Group: "1", Weight: "0"}:       "want 1 to",
			{Op: opAddNode, Target: l.Nodes[0].ID.String(), Weight: "5"}: "give its group too",
			{Op: opAddNode, Target: l.Nodes[0].ID.String()}:              "is in the layout already",
		} {
			r := f.get(t, form.URL())
			r.want(t, http.StatusOK, "This change is not possible", why)
			r.wantNot(t, `id="apply"`, "<script>alert")
			epoch := url.Values{"epoch": {fmt.Sprint(uint64(settledLayout(t, f, 1, 1).Epoch))}}
			if r = f.confirm(t, form.URL(), epoch); r.Header.Get("Location") == "/nodes" {
				t.Errorf("%+v was applied, although its preview refuses it", form)
			}
		}
		previewChange(t, f, changeForm{Op: opAddDisk, Target: "n1", Group: "2"}, "This creates group 2")

		add := changeForm{Op: opAddDisk, Target: "n1", Group: "1", Weight: "300", Dir: filepath.Join(t.TempDir(), "a&b")}
		action, fields := previewChange(t, f, add, "75% of group 1")
		f.post(t, action, nil).want(t, http.StatusBadRequest, "preview the change first")
		if err := f.client.CreateBucket(t.Context(), "meanwhile", client.BucketOptions{}); err != nil {
			t.Fatal(err)
		}
		wantOutdated(t, f, f.post(t, action, fields))
		settledLayout(t, f, 1, 1)

		action, fields = applyChange(t, f, add)
		settledLayout(t, f, 1, 2)
		wantOutdated(t, f, f.post(t, action, fields))
		f.await(t, "/nodes/node?id="+l.Nodes[0].ID.String(), "a&amp;b", "weight 300")

		remove := changeForm{Op: opRemoveDisk, Target: l.Backends[0].ID.String()}
		action, fields = previewChange(t, f, remove, "25% of group 1")
		f.post(t, action, fields).want(t, http.StatusOK, `id="confirm"`, "Remove disk "+l.Backends[0].ID.Short())
		settledLayout(t, f, 1, 2)
		applyChange(t, f, remove)
		if left := settledLayout(t, f, 1, 1).Backends[0]; left.Dir != add.Dir {
			t.Errorf("the remaining disk is %+v, want the one in %s", left, add.Dir)
		}
		f.await(t, "/nodes/events", "console: Add a disk to node n1", "console: Remove disk")
	})
}

func TestLayoutChangesOfNodes(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManualCluster(t, 1)
		f := c.console(t, "*=rw,admin")
		name := foci.Name{Bucket: "photos", Key: "cat"}
		if _, err := f.session.Put(t.Context(), name, strings.NewReader("meow"), 4, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		f.get(t, "/nodes/change?op=add-node").want(t, http.StatusOK, "No node is waiting", "--cluster test")
		id := startSpareNode(t, c).ID().String()
		f.await(t, "/nodes", "Add to layout", "target="+id)
		f.await(t, "/nodes/change?op=add-node", `<option value="`+id)

		applyChange(t, f, changeForm{Op: opAddNode, Target: id, Name: "spare", Group: "1"}, "50% of group 1")
		settledLayout(t, f, 2, 2)
		f.await(t, "/nodes", `data-node="spare"`)

		for _, op := range []string{opDrainNode, opRemoveNode} {
			action, fields := previewChange(t, f, changeForm{Op: op, Target: id})
			if r := f.post(t, action, fields); r.Header.Get("Location") == "/nodes" {
				t.Fatalf("%s was applied without confirmation", op)
			}
		}
		applyChange(t, f, changeForm{Op: opDrainNode, Target: id})
		settledLayout(t, f, 2, 1)
		f.await(t, "/nodes/node?id="+id, "No disks")
		applyChange(t, f, changeForm{Op: opRemoveNode, Target: id}, "No objects need to move")
		settledLayout(t, f, 1, 1)
		f.await(t, "/nodes/node?id="+id, "This node is not in the layout")
		r, err := f.session.Get(t.Context(), name, client.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		_ = r.Close()
	})
}

func TestNodePages(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newManualCluster(t, 4) // The nodes n1 and n4 share group 1.
		admin, reader := c.console(t, "*=rw,admin"), c.console(t, "*=r")
		fourth := "/nodes/node?id=" + c.Layout.Nodes[3].ID.String()
		admin.await(t, fourth, "op=drain-node", "op=remove-node", "op=add-disk", "op=remove-disk", " free")
		admin.post(t, "/nodes/repair", nil).want(t, http.StatusSeeOther)
		admin.await(t, "/nodes/repair", "5 of 5 pairs in sync", "Balanced", "Repair now")

		for path, text := range map[string]string{"/nodes": "4 of 4", fourth: "weight 100", "/nodes/repair": "pairs in sync"} {
			reader.await(t, path, text, "need the right <code>admin</code>").wantNot(t, "/nodes/change", "<form")
		}
		change := changeForm{Op: opAddDisk, Target: "n1", Group: "1"}
		reader.get(t, change.URL()).want(t, http.StatusOK, "needs administrator rights")
		reader.confirm(t, change.URL(), url.Values{"epoch": {"1"}}).want(t, http.StatusForbidden)
		reader.post(t, "/nodes/repair", nil).want(t, http.StatusForbidden)

		if err := c.Stop(3); err != nil {
			t.Fatal(err)
		}
		reader.await(t, "/nodes", "3 of 4</span>", "Down")
		reader.await(t, fourth, "The node does not respond")
		reader.await(t, "/nodes/events", "1 node did not report", `peer <b><bdi class="name">n4`)

		// The objects of n1 can only move to the stopped node, so the move stays visible.
		applyChange(t, admin, changeForm{Op: opDrainNode, Target: "n1"})
		reader.await(t, "/nodes/repair", "takes over 50% of group 1", "Blocked", "node does not respond")
	})
}

func TestMoveProgress(t *testing.T) {
	l := &topology.LayoutStatus{
		Backends: []topology.LayoutBackend{{Group: 1, Share: 1}, {Group: 1}, {Group: 2, Share: 1}, {Group: 3, Share: 1}},
		Moves:    []report.MoveReport{{Backend: foci.BackendID{2}, Group: 1, Share: 0.5, Objects: 100}, {Group: 3, Share: 1, Objects: 2500}},
	}
	n := new(report.NodeReport)
	for i, objects := range []uint64{1000, 100, 3000} { // The last backend is down.
		l.Backends[i].ID[0] = byte(i + 1)
		n.Backends = append(n.Backends, report.BackendReport{ID: l.Backends[i].ID, Objects: objects})
	}
	rows := moveRows(l, []peer.NodeStatus{{Node: n}})
	if m := rows[0]; m.Total != 500 || m.Progress() != 0.2 {
		t.Errorf("a move within a group: %v of %d, want 0.2 of 500", m.Progress(), m.Total)
	}
	if m := rows[1]; m.Total != 2000 || m.Progress() != maxMoveProgress {
		t.Errorf("a move from the other groups: %v of %d, want 0.99 of 2000", m.Progress(), m.Total)
	}
}
