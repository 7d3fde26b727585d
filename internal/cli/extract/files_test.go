package extract

import (
	"maps"
	"os"
	"runtime"
	"testing"
)

// A directory gets its permissions after its entries, so an interrupted extraction leaves that step to the next one.
func TestExtractionFinishesTheDirectoriesOfAnInterruptedOne(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the test needs permission bits")
	}
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = root.Close() }()
	if err := root.Mkdir("mine", privateFolder); err != nil {
		t.Fatal(err)
	}
	for _, run := range []string{"interrupted", "repeated"} {
		x := &tree{extraction: new(extraction), root: root, created: map[string]bool{}}
		for _, name := range []string{"mine", "saved"} {
			if err := x.makeDirectory(name); err != nil {
				t.Fatal(err)
			}
		}
		if want := map[string]bool{"saved": true}; !maps.Equal(x.created, want) {
			t.Errorf("the %s extraction would set the permissions of %v, want %v", run, x.created, want)
		}
	}
}
