package backups

import (
	"context"
	"time"

	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/remote/backupplan"
)

// track records the condition of a backup in the inventory.
func (r *round) track(id string, c backupplan.Condition) {
	m := &r.memo
	if m.Inventory[id] == c {
		return
	}
	if m.Inventory == nil {
		m.Inventory = backupplan.Inventory{}
	}
	m.Inventory[id] = c
	if c == backupplan.Broken || c == backupplan.Vanished {
		m.DamageFound = time.Now().UTC()
		r.log.Warn("a kept backup is damaged or missing; run foci doctor", "backup", id, "state", string(c))
	}
}

// takeInventory compares the inventory with a listing of the repository.
func (r *round) takeInventory(ctx context.Context, all []repo.Backup) error {
	listed, owner := map[string]bool{}, r.plan.Schedule
	for _, b := range all {
		before, known := r.memo.Inventory[b.ID]
		isOwn := known || b.Manifest != nil && b.Manifest.Schedule == owner
		listed[b.ID] = b.Complete
		switch {
		case !b.Complete || !isOwn:
		case b.IsSound():
			r.track(b.ID, backupplan.Sound)
		case before != backupplan.Acknowledged && before != backupplan.Expired:
			r.track(b.ID, backupplan.Broken)
		}
	}
	for id, before := range r.memo.Inventory {
		if listed[id] || before == backupplan.Expired {
			continue
		}
		switch removed, err := repo.IsMarkedRemoved(ctx, r.store, id); {
		case err != nil:
			return err
		case removed:
			delete(r.memo.Inventory, id)
		default:
			r.track(id, backupplan.Vanished)
		}
	}
	return nil
}

// untrack notes that the retention is about to remove a backup. A lost backup stays in the inventory. Otherwise a short
// retention could end the report of the loss before anybody has seen it.
func (r *round) untrack(id string) {
	if c := r.memo.Inventory[id]; c == backupplan.Broken || c == backupplan.Expired {
		r.track(id, backupplan.Expired)
	} else {
		delete(r.memo.Inventory, id)
	}
}
