package rollback

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// restoredDisk is a disk with two backends that have served. The other node can prove only that the main backend is an
// older copy.
type restoredDisk struct {
	Config
	main, extra foci.BackendID
	lost        []foci.BackendID // lost lists the reported losses in order.
}

func newRestoredDisk(t *testing.T) *restoredDisk {
	t.Helper()
	cfg, main := node(t, vfs.NewCrashable())
	d := &restoredDisk{Config: cfg, main: main, extra: foci.BackendID{1}}
	extra, err := store.Open(store.Options{FS: cfg.FS, Dir: "/extra", Cluster: "test", ID: d.extra, Logger: cfg.Log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := extra.Close(); err != nil {
			t.Error(err)
		}
	})
	d.Backends[d.extra] = extra
	for _, b := range d.Backends {
		if err := b.Directory().ClearNew(); err != nil {
			t.Fatal(err)
		}
	}
	host := hostOf(cfg)
	l := *host.layout.Layout
	listed := l.Backends[0]
	listed.ID, listed.Disk, listed.Dir, listed.Group, listed.Birth = d.extra, main, "", 3, extra.Directory().Birth()
	l.Backends = append(slices.Clone(l.Backends), listed)
	l.Backends[0].Disk = main
	if host.layout, err = layout.NewSnapshot(&l); err != nil {
		t.Fatal(err)
	}
	host.lost = func(id foci.BackendID) { d.lost = append(d.lost, id) }
	return d
}

// proveRollback delivers the other node's response about the main backend.
func (d *restoredDisk) proveRollback(r *Detector) {
	later := wire.Generation{Backend: d.main, Birth: d.Backends[d.main].Directory().Birth(), End: wire.LogPos{Segment: 99}}
	r.handleReply(d.Host.Layout().Nodes[1].ID, &wire.GenerationsReply{Known: []wire.Generation{later}}, r.local.Load())
}

// A crash after the main backend's renewal would otherwise lose the only evidence against the extra backend.
func TestProvenBackendIsRenewedLast(t *testing.T) {
	d := newRestoredDisk(t)
	r := New(d.Config)
	d.proveRollback(r)
	r.applyVerdict(t.Context(), d.main, (*r.local.Load())[d.main])
	if want := []foci.BackendID{d.extra, d.main}; !slices.Equal(d.lost, want) {
		t.Errorf("the lost backends are %v, want %v", d.lost, want)
	}
}

func TestLateBackendOfRestoredDisk(t *testing.T) {
	d := newRestoredDisk(t)
	extra := d.Backends[d.extra]
	delete(d.Backends, d.extra)
	r := New(d.Config)
	d.proveRollback(r)
	r.applyVerdict(t.Context(), d.main, (*r.local.Load())[d.main])
	r.AddLate(extra, "/extra", false)
	if v := r.Validate(d.extra); v != diskgen.RolledBack {
		t.Errorf("the verdict on the late backend is %v", v)
	}
}

// The node crashes between the renewals of the two backends, so the next start renews the extra backend again. The
// layout has never named the generation from the first renewal.
func TestSecondRenewalIsNotOutdated(t *testing.T) {
	d := newRestoredDisk(t)
	dir := d.Backends[d.extra].Directory()
	named := diskgen.Succession{Epoch: d.Host.Layout().Epoch, Birth: dir.Birth()}
	for range 2 {
		r := New(d.Config)
		if !r.renewGeneration(d.extra, (*r.local.Load())[d.extra]) {
			t.Fatal("the directory got no new generation")
		}
		label := dir.Label().Generation()
		if named.Outdates(label) {
			t.Errorf("the label %+v is outdated, although no other directory has been refilled", label)
		}
		if !(diskgen.Succession{Epoch: named.Epoch, Birth: foci.Birth{1}}).Outdates(label) {
			t.Errorf("the label %+v is not outdated, although another directory has been refilled", label)
		}
	}
}

// The extra backend has not opened when the main backend is reopened. Only the original disk clears the suspicion.
func TestRestoredDiskIsReopened(t *testing.T) {
	for isOriginal, want := range map[bool]diskgen.Verdict{true: diskgen.InQuorum, false: diskgen.RolledBack} {
		d := newRestoredDisk(t)
		extra := d.Backends[d.extra]
		delete(d.Backends, d.extra)
		r := New(d.Config)
		remembered := (*r.local.Load())[d.main].generation()
		if !isOriginal {
			remembered.End.Segment++
		}
		r.validator.Add(wire.Generation{Backend: d.main, Birth: remembered.Birth}) // The first open found a shorter log.
		r.handleReply(d.Host.Layout().Nodes[1].ID, &wire.GenerationsReply{Known: []wire.Generation{remembered}}, r.local.Load())
		if !r.isSuspect(d.extra) {
			t.Fatal("the extra backend is not a suspect")
		}
		r.AddLate(d.Backends[d.main], "/backend", false)
		r.AddLate(extra, "/extra", false)
		if got := r.Validate(d.extra); got != want {
			t.Errorf("original disk %v: the verdict on the extra backend is %v, want %v", isOriginal, got, want)
		}
	}
}
