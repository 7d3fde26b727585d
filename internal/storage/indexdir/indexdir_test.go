package indexdir

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/jsonsum"
	"github.com/foci-store/foci/internal/storage/vfs"
)

var testID = foci.BackendID{1}

func testConfig(t *testing.T) Config {
	disk := vfs.NewCrashable()
	if err := vfs.MkdirAll(disk, "/backend"); err != nil {
		t.Fatal(err)
	}
	return Config{
		FS: disk, Dir: "/backend", Backend: testID, Device: Device{FS: vfs.NewCrashable(), Patience: time.Minute}, Root: "/ssd/foci",
		Progress: func(_, _ int64) {}, Log: slog.New(slog.DiscardHandler),
	}
}

func mustOpen(t *testing.T, c Config) *Place {
	t.Helper()
	p, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// mounted is a file system on which /ssd is a mount point.
type mounted struct {
	vfs.FS
	device pebblevfs.FileInfo // device describes a directory of a real device.
}

func (m mounted) Stat(name string) (pebblevfs.FileInfo, error) {
	info, err := m.FS.Stat(name)
	if err == nil && info.IsDir() && strings.HasPrefix(name, "/ssd") {
		return m.device, nil
	}
	return info, err
}

func TestUnmountedDeviceIsNotFilled(t *testing.T) {
	c := testConfig(t)
	device, err := vfs.OS().Stat(t.TempDir())
	if err != nil || device.DeviceID() == (pebblevfs.DeviceID{}) {
		t.Skipf("the system has no device numbers: %v", err)
	}
	use := func(isMounted bool) *Place {
		c.Device.FS = vfs.NewCrashable()
		if err := c.Device.FS.MkdirAll("/ssd", 0o750); err != nil {
			t.Fatal(err)
		}
		if isMounted {
			c.Device.FS = mounted{c.Device.FS, device}
		}
		return mustOpen(t, c)
	}
	for i, isMounted := range []bool{true, false, false, true} {
		p := use(isMounted)
		names, _ := c.Device.FS.List("/ssd")
		if (p.Dir != "") != isMounted || (p.Problem == nil) != isMounted || (len(names) > 0) != isMounted {
			t.Errorf("start %d: the index is in %q (%v), and the mount point holds %q", i, p.Dir, p.Problem, names)
		}
	}
}

// A copy of a backend's directory points to the original's index, and must leave that index alone.
func TestIndexInUseIsLeftAlone(t *testing.T) {
	c := testConfig(t)
	original := mustOpen(t, c)
	c.FS = c.FS.(*vfs.Crashable).Clone(vfs.Crash{})
	if clone := mustOpen(t, c); clone.Dir == original.Dir {
		t.Errorf("both backends use %s", clone.Dir)
	}
	if err := original.Check(c.Device.FS); err != nil {
		t.Error(err)
	}
}

func FuzzPointer(f *testing.F) {
	own := "/ssd/" + testID.String() + ".index-A"
	for _, p := range []pointer{{Dir: own, Stamp: "a"}, {Dir: "/home", Stamp: "a"}, {Former: []string{own, own + "/.."}}} {
		f.Add(jsonsum.Encode(&p))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		p, _ := parsePointer(text, testID)
		for _, dir := range p.retired().Former {
			if !strings.HasPrefix(strings.ToLower(filepath.Base(dir)), testID.String()) {
				t.Errorf("%s would be deleted", dir)
			}
		}
	})
}
