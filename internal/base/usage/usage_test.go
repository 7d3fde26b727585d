package usage

import (
	"os"
	"runtime"
	"testing"
	"time"
)

func TestProcessorCountsWork(t *testing.T) {
	before := Processor()
	if before <= 0 {
		t.Skip("this system does not tell")
	}
	for began := time.Now(); Processor() == before; {
		if time.Since(began) > time.Minute {
			t.Fatal("a minute of work took no processor time")
		}
	}
}

func TestResident(t *testing.T) {
	if r := Resident(); runtime.GOOS == "linux" && r < 1<<20 {
		t.Errorf("%d bytes", r)
	}
	for statm, want := range map[string]uint64{"9000 1234 5 6 0 7 0\n": 1234 * 4096, "": 0, "9000 x": 0} {
		if got := residentOf(statm, 4096); got != want {
			t.Errorf("%q: %d, want %d", statm, got, want)
		}
	}
}

func TestFilesAreCounted(t *testing.T) {
	before, limit := Files()
	if limit == 0 {
		t.Skip("this system does not tell")
	}
	f, err := os.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if after, _ := Files(); after <= before || before == 0 || after > limit {
		t.Errorf("%d files were open, then %d; at most %d", before, after, limit)
	}
}
