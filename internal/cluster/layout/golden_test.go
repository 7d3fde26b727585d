package layout

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"testing"

	"github.com/foci-store/foci/internal/protocol/feature"
)

// goldenSum is the checksum that release 0.5.0 computes for the layouts in testdata/golden.
const goldenSum = 0x48507c3b376018b2

// golden reads a file that release 0.5.0 has written. The file level3.json has a layout that uses every field, and the
// other files have the reduced forms of that layout. Never regenerate these files. For a new field, add a file.
func golden(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile("testdata/golden/" + name + ".json")
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestGoldenEncoding(t *testing.T) {
	full := must(t)(Parse(golden(t, "level3")))
	for protocol, name := range map[uint16]string{1: "level0", 2: "level0", 3: "protocol3", 4: "level1", 5: "level2", 6: "level2", 7: "level3"} {
		l, want := full.Clone().ForProtocol(protocol), golden(t, name)
		if got := encoded(t, l); got != string(want) {
			t.Errorf("protocol %d: the encoding differs from %s.json:\n%s", protocol, name, got)
		}
		s := snapshot(t, l)
		if s.Sum() != goldenSum {
			t.Errorf("protocol %d: checksum %#x, want %#x", protocol, s.Sum(), uint64(goldenSum))
		}
		var compact bytes.Buffer
		if err := json.Compact(&compact, want); err != nil {
			t.Fatal(err)
		}
		if got, err := s.Compact(); err != nil || string(got) != compact.String()+"\n" {
			t.Errorf("protocol %d: the compact encoding differs from %s.json (error %v):\n%s", protocol, name, err, got)
		}
		if got, err := json.Marshal(*l); err != nil || string(got) != compact.String() {
			t.Errorf("protocol %d: the result of json.Marshal differs from %s.json (error %v):\n%s", protocol, name, err, got)
		}
	}
}

// TestGoldenLevel4 uses level4.json, which is level3.json with the fields of feature level 4.
func TestGoldenLevel4(t *testing.T) {
	l := must(t)(Parse(golden(t, "level4")))
	if got := encoded(t, l); got != string(golden(t, "level4")) {
		t.Errorf("the encoding differs from level4.json:\n%s", got)
	}
	reduced := l.ForProtocol(feature.Recovery.Info().Protocol)
	delete(reduced.Buckets, reductions[feature.Autonomy].mark)
	if got := encoded(t, reduced); got != string(golden(t, "level3")) {
		t.Errorf("the reduced layout differs from level3.json:\n%s", got)
	}
}

// TestGoldenHealing uses level4-healing.json, which is level4.json with the fields of healing.
func TestGoldenHealing(t *testing.T) {
	l := must(t)(Parse(golden(t, "level4-healing")))
	if got := encoded(t, l); got != string(golden(t, "level4-healing")) {
		t.Errorf("the encoding differs from level4-healing.json:\n%s", got)
	}
	reduced := l.ForProtocol(feature.Recovery.Info().Protocol)
	delete(reduced.Buckets, reductions[feature.Autonomy].mark)
	if got := encoded(t, reduced); got != string(golden(t, "level3")) {
		t.Errorf("the reduced layout differs from level3.json:\n%s", got)
	}
}

// TestGoldenExports uses level4-exports.json, which is level4.json with an export, and one that is being created.
func TestGoldenExports(t *testing.T) {
	l := must(t)(Parse(golden(t, "level4-exports")))
	if got := encoded(t, l); got != string(golden(t, "level4-exports")) {
		t.Errorf("the encoding differs from level4-exports.json:\n%s", got)
	}
	reduced := l.ForProtocol(feature.Recovery.Info().Protocol)
	if got := encoded(t, reduced); bytes.Contains([]byte(got), []byte(`"export"`)) || reduced.sum() != l.sum() {
		t.Errorf("the reduced layout has an export, or another checksum:\n%s", got)
	}
}

// TestGoldenDisks uses level5-disks.json, which is level4-healing.json with the fields of automatic placement and compression, and a spare disk.
func TestGoldenDisks(t *testing.T) {
	l := must(t)(Parse(golden(t, "level5-disks")))
	if got := encoded(t, l); got != string(golden(t, "level5-disks")) {
		t.Errorf("the encoding differs from level5-disks.json:\n%s", got)
	}
	reduced := l.ForProtocol(feature.Autonomy.Info().Protocol)
	delete(reduced.Buckets, reductions[feature.Assurance].mark)
	if got := encoded(t, reduced); got != string(golden(t, "level4-healing")) {
		t.Errorf("the reduced layout differs from level4-healing.json:\n%s", got)
	}
}

// TestGoldenMarks uses level6.json, which is level5-disks.json with the fields of feature level 6.
func TestGoldenMarks(t *testing.T) {
	l := must(t)(Parse(golden(t, "level6")))
	if got := encoded(t, l); got != string(golden(t, "level6")) {
		t.Errorf("the encoding differs from level6.json:\n%s", got)
	}
	reduced := l.ForProtocol(feature.Assurance.Info().Protocol)
	delete(reduced.Buckets, reductions[feature.Capacity].mark)
	if got := encoded(t, reduced); got != string(golden(t, "level5-disks")) || len(l.Automatic.Marks) == 0 {
		t.Errorf("the reduced layout differs from level5-disks.json, or the original has changed:\n%s", got)
	}
}

// TestGoldenRecoding uses level6-recoding.json, which is level6.json with a bucket that has two codes.
func TestGoldenRecoding(t *testing.T) {
	if got := encoded(t, must(t)(Parse(golden(t, "level6-recoding")))); got != string(golden(t, "level6-recoding")) {
		t.Errorf("the encoding differs from level6-recoding.json:\n%s", got)
	}
}

func TestGoldenLayoutUsesEveryField(t *testing.T) {
	used := make(map[string]bool)
	for _, name := range []string{"level3", "level4", "level4-healing", "level4-exports", "level5", "level5-disks", "level6", "level6-recoding"} {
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
