package mount

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// freezeView follows the freeze object. A freeze gives a snapshot, a backup or a check a stable view of the pages.
//
// The owner creates the freeze object. Each mount then stops changing pages and deleting garbage, checkpoints, and
// writes the freeze's ID into its session object. The owner waits until every session object has that ID. A mount
// removes the freeze object if the owner's session has ended. freeze_attempts.go explains how the owner keeps the pause
// short if a mount is dead or slow.
//
// The [freezer] writes this mount's acknowledgments, and runs the freezes that this mount owns.
type freezeView struct {
	*env
	catalog  *catalogView
	stall    *stall
	session  *session
	peers    *peerTable
	recovery *recoverer

	current   fsformat.Freeze // current is the freeze of any mount, or the zero value.
	inAdvance bool            // inAdvance reports that the current field holds a notice, and that this mount has already stopped making changes because of the notice.
}

// stopsChanges reports whether a freeze forbids changes.
func (v *freezeView) stopsChanges() bool {
	if mutant.On(mutant.ChangesAfterEarlyAcknowledgment) && v.inAdvance {
		return v.session.record.Frozen != v.current.AnnouncedID()
	}
	return v.current.Owner != 0 && !v.current.Thawed || v.inAdvance
}

// stopInAdvance stops the mount's changes for as long as the current notice lasts.
func (v *freezeView) stopInAdvance() { v.inAdvance = true }

// read updates the mount's view of the freeze object.
func (v *freezeView) read(t *task) object {
	for {
		obj := t.get(fsformat.FreezeKey)
		freeze, err := fsformat.DecodeFreeze(obj.data)
		if err == nil || obj.missing() {
			// Read the catalog, because a snapshot may have been taken, and changes must not resume in the old
			// generation.
			if (freeze != v.current && !mutant.On(mutant.ResumeWithoutCatalog)) || !v.session.ready {
				v.requireCatalog(t)
			}
			v.inAdvance = v.inAdvance && freeze == v.current
			v.current = freeze
			return obj
		}
		v.reportDamage(fsformat.FreezeKey)
		t.remove(fsformat.FreezeKey)
	}
}

// watch follows the changes of the freeze object. obj is the object's initial state.
func (v *freezeView) watch(t *task, obj object) {
	var seen foci.Version
	for {
		wait := v.cfg.Super.TTL
		if owner := v.current.Owner; owner != 0 && owner != v.session.id {
			p := v.peers.get(owner)
			// A silent owner blocks every mount, so even a patient session recovers it after one TTL.
			v.recovery.inspectAs(t, p, false)
			if p.ended {
				t.removeIf(fsformat.FreezeKey, obj.revision)
			}
			wait = v.cfg.pollInterval()
		}
		known := foci.Later(seen, obj.version)
		// During a freeze the wait is short, and on a slow link it always times out before the response arrives.
		// The object is therefore read again after every such wait.
		if seen = t.await(fsformat.FreezeKey, known, wait); seen != known || v.current.Owner != 0 {
			obj = v.read(t)
		}
	}
}

// requireCatalog reads the catalog, and waits until the catalog is intact. A mount that missed a snapshot would
// overwrite that snapshot's pages. If the session is still starting, and so has no changes, the mount fails instead of
// waiting.
func (v *freezeView) requireCatalog(t *task) {
	for !v.catalog.read(t) {
		if !v.session.ready {
			t.failMount(EIO)
		}
		t.sleep(v.cfg.Super.TTL)
	}
}

// waitsForStall reports whether a freeze is waiting for this mount's stalled changes. The freeze's owner has
// read no pages yet, so the mount may go on deleting.
func (v *freezeView) waitsForStall() bool {
	return v.stall.active() && v.stopsChanges() && v.session.record.Frozen != v.current.AnnouncedID()
}
