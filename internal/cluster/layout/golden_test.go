package layout

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"testing"
)

// golden reads a layout that a release has written. Never regenerate these files. For a new field, add a file.
func golden(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile("testdata/golden/" + name + ".json")
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// completeGolden lists the golden layouts that together use every field, and reducedGolden lists reduced forms of level3.json.
var (
	completeGolden = []string{"level3", "level4", "level4-healing", "level4-exports", "level5", "level5-disks", "level6", "level6-recoding"}
	reducedGolden  = []string{"level0", "level1", "level2", "protocol3"}
)

// laterGolden lists the golden layouts with the fields that formats 7 and 8 have added.
var laterGolden = []string{"level7-conversion", "level7-defaults", "level7-gateways", "level7-protection", "level7-recovery", "level7-refill", "level8-creation", "level8-encryption"}

func TestGoldenEncoding(t *testing.T) {
	for _, name := range slices.Concat(completeGolden, reducedGolden) {
		want := golden(t, name)
		l := must(t)(Parse(want)).Clone()
		if l.Unmigrated == nil || l.IsReduced() != slices.Contains(reducedGolden, name) {
			t.Errorf("%s.json counts as migrated, or is wrongly classified as reduced (%t)", name, l.IsReduced())
		}
		if name == "level5" { // The file has compressed buckets, which Marshal writes only for a full layout.
			continue
		}
		if got := encoded(t, l); got != string(want) {
			t.Errorf("the encoding differs from %s.json:\n%s", name, got)
		}
		var compact bytes.Buffer
		if err := json.Compact(&compact, want); err != nil {
			t.Fatal(err)
		}
		if got, err := snapshot(t, l).Compact(); err != nil || string(got) != compact.String()+"\n" {
			t.Errorf("the compact encoding differs from %s.json (error %v):\n%s", name, err, got)
		}
		if got, err := json.Marshal(*l); err != nil || string(got) != compact.String() {
			t.Errorf("the result of json.Marshal differs from %s.json (error %v):\n%s", name, err, got)
		}
	}
}

func TestGoldenLayoutUsesEveryField(t *testing.T) {
	used := make(map[string]bool)
	for _, name := range slices.Concat(completeGolden, laterGolden) {
		var l Layout
		if err := json.Unmarshal(golden(t, name), &l); err != nil {
			t.Fatal(err)
		}
		markUsedFields(reflect.ValueOf(l), used)
	}
	for field, isUsed := range used {
		if !isUsed {
			t.Errorf("no golden layout sets the field %s", field)
		}
	}
}

// markUsedFields records, for each exported field within v, whether the field is nonzero anywhere.
func markUsedFields(v reflect.Value, used map[string]bool) {
	switch v.Kind() {
	case reflect.Pointer:
		markUsedFields(v.Elem(), used)
	case reflect.Slice, reflect.Map:
		for _, element := range v.Seq2() {
			markUsedFields(element, used)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				name := v.Type().String() + "." + field.Name
				used[name] = used[name] || !value.IsZero()
				markUsedFields(value, used)
			}
		}
	}
}
