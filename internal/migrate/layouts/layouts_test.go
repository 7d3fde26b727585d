package layouts

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/foci-store/foci/internal/cluster/layout"
)

func parseFile(t *testing.T, path string) *layout.Layout {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	l, err := layout.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

const goldenDir = "../../cluster/layout/testdata/golden/"

func TestMigrationKeepsEverySetting(t *testing.T) {
	paths, _ := filepath.Glob(goldenDir + "*.json")
	migrated, refused := 0, 0
	for _, path := range paths {
		old := parseFile(t, path)
		if old.Unmigrated == nil {
			continue
		}
		next, err := Next(old)
		if old.IsReduced() && errors.Is(err, layout.ErrReduced) {
			refused++
			continue
		}
		if err != nil || old.IsReduced() {
			t.Fatalf("%s: got %v for a layout whose IsReduced is %t", path, err, old.IsReduced())
		}
		migrated++
		if next.Unmigrated != nil || next.Epoch != old.Epoch+1 {
			t.Errorf("%s: the result is not a migrated successor", path)
		}
		if !reflect.DeepEqual(next.Members, old.Members) || !reflect.DeepEqual(next.Moves, old.Moves) ||
			!reflect.DeepEqual(next.Buckets, old.Buckets) || !reflect.DeepEqual(next.DataKeys, old.DataKeys) {
			t.Errorf("%s: the members, moves, buckets or keys have changed", path)
		}
	}
	if migrated == 0 || refused == 0 {
		t.Errorf("%d layouts were migrated and %d were refused, want some of each", migrated, refused)
	}
}

func TestHealingKeepsItsState(t *testing.T) {
	on := layout.HealingPolicy{Enabled: true, DiskDelay: layout.MinHealingDelay, NodeDelay: layout.DefaultNodeDelay, Margin: 5}
	for name, c := range map[string]struct {
		initial uint8
		policy  *layout.HealingPolicy
		want    bool
	}{
		"created before healing existed": {3, nil, false},
		"created with healing":           {4, nil, true},
		"turned on by the operator":      {0, &on, true},
	} {
		old := parseFile(t, goldenDir+"level4.json")
		old.Unmigrated.Initial, old.Policy = c.initial, c.policy
		next, err := Next(old)
		if err != nil {
			t.Fatal(err)
		}
		if got := next.HealingPolicy(); got.Enabled != c.want || c.policy != nil && got != *c.policy {
			t.Errorf("%s: the policy is %+v", name, got)
		}
	}
}

func TestHealingStaysOnInALayoutOf090(t *testing.T) {
	old := parseFile(t, goldenDir+"level7-defaults.json")
	old.Policy = nil
	next, err := Next(old)
	if err != nil || !next.HealingPolicy().Enabled {
		t.Errorf("the migration has turned healing off, or has failed: %v", err)
	}
}
