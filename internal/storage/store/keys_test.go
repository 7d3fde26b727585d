package store

import (
	"bufio"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/usage"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// keysLimits are what a backend with so many keys may take at most, in MiB of resident
// memory, and until it serves after a kill.
var keysLimits = []struct {
	keys   int
	memory int
	start  time.Duration
}{
	{2_000_000, 110, 3 * time.Second},
	{20_000_000, 200, 3 * time.Second},
}

// TestManyKeys fills a backend in a process of its own, measures that process's memory,
// ends it with SIGKILL, and measures how long the next start takes. It takes minutes, so
// it wants to be asked:
//
//	FOCI_KEYS=2000000 go test ./internal/storage/store -run TestManyKeys -v
func TestManyKeys(t *testing.T) {
	if dir := os.Getenv("FOCI_KEYS_DIR"); dir != "" {
		fillAndWait(t, dir)
		return
	}
	keys, _ := strconv.Atoi(os.Getenv("FOCI_KEYS"))
	if keys == 0 {
		t.Skip("takes minutes: set FOCI_KEYS=2000000")
	}
	o := benchOptions(t)
	began := time.Now()
	memory := filledAndKilled(t, o.Dir)
	filled := time.Since(began)
	began = time.Now()
	s := open(t, o)
	start := time.Since(began)
	for i := 0; i < keys; i += 1 + keys/1000 {
		r := manyRecord(i)
		if state, err := s.Have(r.ID, r.Version, r.Hash, record.Shard{}); state != wire.HaveStored || err != nil {
			t.Fatalf("key %d: %v, %v", i, state, err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d keys: %d MiB resident, ready %v after the kill; %d MiB on the disk; filled in %v",
		keys, memory, start.Round(time.Millisecond), diskOf(t, o.Dir)>>20, filled.Round(time.Second))
	for _, l := range keysLimits {
		if keys <= l.keys {
			if memory > l.memory || start > l.start {
				t.Errorf("at most %d MiB and %v are allowed", l.memory, l.start)
			}
			return
		}
	}
}

// manyRecord is the i-th record; an acknowledged one is there after the kill.
func manyRecord(i int) record.Record {
	return storetest.Record(record.OpPut, fmt.Sprintf("some/folder/object-%d", i), 1, make([]byte, 16), nil)
}

// fillAndWait is the other process: it fills the backend, says how much memory it has,
// and waits for its end.
func fillAndWait(t *testing.T, dir string) {
	keys, err := strconv.Atoi(os.Getenv("FOCI_KEYS"))
	if err != nil {
		t.Fatal(err)
	}
	s := open(t, Options{Dir: dir, Cluster: "bench", Now: func() int64 { return storetest.Now }})
	slots := make(chan struct{}, 2048)
	for i := range keys {
		slots <- struct{}{}
		s.Put(&wire.Store{Record: manyRecord(i)}, func(_ bool, err error) {
			if err != nil {
				t.Error(err)
			}
			<-slots
		})
	}
	for range cap(slots) {
		slots <- struct{}{}
	}
	for i := range 1000 { // what reads keep in memory
		if _, _, err := s.Query(manyRecord(i).ID, 0); err != nil {
			t.Error(err)
		}
	}
	debug.FreeOSMemory()
	fmt.Printf("\nresident %d\n", residentMiB(t))
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// filledAndKilled returns what the other process had in memory, in MiB.
func filledAndKilled(t *testing.T, dir string) (memory int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestManyKeys$", "-test.timeout=0")
	cmd.Env = append(os.Environ(), "FOCI_KEYS_DIR="+dir)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer stdin.Close() // it ends the process, too
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if n, _ := fmt.Sscanf(lines.Text(), "resident %d", &memory); n == 1 {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
			return memory
		}
		fmt.Fprintln(&said, lines.Text())
	}
	t.Fatalf("the other process failed: %v\n%s", cmd.Wait(), said.String())
	return 0
}

func residentMiB(t *testing.T) int {
	bytes := usage.Resident()
	if bytes == 0 {
		t.Skip("this system does not tell resident memory")
	}
	return int(bytes >> 20)
}

// diskBytes is what an object of 1 KiB with a name of 32 bytes may take on the disk, log
// and index together.
const diskBytes = 1255

// TestDiskPerObject stores objects of 1 KiB. It wants to be asked, too.
func TestDiskPerObject(t *testing.T) {
	if os.Getenv("FOCI_KEYS") == "" {
		t.Skip("takes a while: set FOCI_KEYS")
	}
	const objects = 100_000
	random := rand.NewChaCha8([32]byte{})
	o := benchOptions(t)
	s := open(t, o)
	for from := 0; from < objects; from += 1000 {
		ended := make(chan error, 1000)
		for i := from; i < from+1000; i++ {
			content := make([]byte, 1024)
			_, _ = random.Read(content)
			r := storetest.Record(record.OpPut, "", int64(i), content, nil)
			r.Version = foci.Version{Time: storetest.Now + int64(i)*40e3, Nonce: random.Uint64()}
			r.Name.Key = fmt.Sprintf("%0*d", 32-len(r.Name.Bucket), i)
			r.ID = foci.ObjectID(r.Name)
			s.Put(&wire.Store{Record: r}, func(_ bool, err error) { ended <- err })
		}
		for range 1000 {
			if err := <-ended; err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	each := diskOf(t, o.Dir) / objects
	t.Logf("%d bytes for each object", each)
	if each > diskBytes {
		t.Errorf("%d bytes for each object of 1 KiB, at most %d are allowed", each, diskBytes)
	}
}

// diskOf is what the files below a directory take on the disk.
func diskOf(t *testing.T, dir string) (n int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			n += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}
