package backupplan

import (
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/base/display"
)

// Inventory holds the condition of a schedule's finished backups by their IDs. The cluster stores the inventory, because a
// repository that was emptied looks like a new repository.
type Inventory map[string]Condition

// Condition is the state of one backup in an [Inventory]. The values are stored.
type Condition string

// The values of [Condition]. The last three values are losses, which are reported until an operator acts.
const (
	Sound        Condition = "ok"
	Acknowledged Condition = "known"   // The backup is damaged, and an operator has acknowledged the damage.
	Broken       Condition = "damaged" // The backup needs a file that is missing or damaged.
	Expired      Condition = "expired" // The backup was in the condition Broken when the retention removed it.
	Vanished     Condition = "missing" // The backup is gone, although neither the retention nor a command has removed it.
)

// maxInventory keeps a memo within the runner's limit of 64 KiB.
const maxInventory = 1400

// With returns the IDs of the backups in a condition, oldest first.
func (v Inventory) With(c Condition) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(v)), func(id string) bool { return v[id] != c })
}

// Acknowledge stops the reporting of all current losses.
func (v Inventory) Acknowledge() {
	for id, c := range v {
		switch c {
		case Broken:
			v[id] = Acknowledged
		case Expired, Vanished:
			delete(v, id)
		}
	}
}

// Trim limits the size of the inventory. It drops the oldest backups of the most frequent condition, so that every kind of
// loss is still reported.
func (v Inventory) Trim() { v.trim(maxInventory) }

func (v Inventory) trim(limit int) {
	for len(v) > limit {
		counts, most := map[Condition]int{}, Sound
		for _, c := range v {
			counts[c]++
			if counts[c] > counts[most] {
				most = c
			}
		}
		delete(v, v.With(most)[0])
	}
}

// Losses describes the losses, or returns "" if there are none.
func (v Inventory) Losses() string {
	var texts []string
	describe := func(c Condition, before, after string) {
		ids := v.With(c)
		if len(ids) == 0 {
			return
		}
		span := ids[0]
		if len(ids) > 1 {
			span += " to " + ids[len(ids)-1]
		}
		texts = append(texts, before+display.Plural(len(ids), "backup")+" ("+span+")"+after)
	}
	describe(Vanished, "", " vanished from the store")
	describe(Broken, "files are missing or damaged in ", "")
	describe(Expired, "files were missing or damaged in ", " that the retention has removed since")
	return strings.Join(texts, "; ")
}
