package container

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/hardware"
)

// laptop is a machine whose operator answers the prompt about the system disk.
type laptop struct {
	firstStart
	fstab      string // fstab is the content of /etc/fstab, in which $ stands for the machine's directory.
	answer     error
	asked      int
	where      string // where is the description of the directory in the last prompt.
	isInMemory bool   // isInMemory makes each directory devN a tmpfs.
}

func (l *laptop) start(t *testing.T, disks string) error {
	path := filepath.Join(t.TempDir(), "fstab")
	must(t, os.WriteFile(path, []byte(strings.ReplaceAll(l.fstab, "$", l.root)), 0o600))
	l.change = func(e *environment) {
		e.fstabPath = path
		e.volumeOf = func(path string) hardware.Volume {
			v := volumeOf(path)
			if at := devicePattern.FindStringSubmatchIndex(v.Path); at != nil && l.isInMemory {
				v.IsInMemory, v.Mount.Point = true, v.Path[:at[3]]
			}
			return v
		}
		e.askSystemDisk = func(_, where string) error {
			l.where = where
			l.asked++
			return l.answer
		}
	}
	n, err := l.run(t, disks)
	if err == nil && len(n.Start().Unused) > 0 {
		return n.Start().Unused[0]
	}
	return err
}

func TestAnswerCoversOnlyItsDirectory(t *testing.T) {
	// The directory dev1 stands for a home partition, which also holds the keys.
	for _, home := range []string{"plain", "dev1"} {
		l := &laptop{firstStart: firstStart{root: t.TempDir(), keysDir: home}, fstab: "/dev/a / ext4 defaults 0 1\n# /dev/b $ ext4\n"}
		data := home + "/data"
		l.answer = foci.Errorf(foci.Canceled, "nothing was changed")
		wantError(t, "no", l.start(t, data), "nothing was changed")
		l.answer = nil
		must(t, l.start(t, data))
		must(t, l.start(t, data))
		wantError(t, "a further directory", l.start(t, data+" "+home+"/more"), "--allow-system-disk")
		l.fstab = "/dev/b $/" + data + " ext4 nofail 0 2\n"
		wantError(t, "a directory that has become a mount point", l.start(t, data), "--allow-system-disk")
		if l.asked != 2 {
			t.Errorf("%s: the operator was asked %d times, want 2", home, l.asked)
		}
	}
}

func TestNoPromptForAnExpectedDisk(t *testing.T) {
	for name, test := range map[string]struct{ disks, fstab string }{
		"mount point":          {"plain/my#data", "\ufeffUUID=1\t$/plain/my\\043data/  xfs nofail 0 2\r\n"},
		"below a mount point":  {"plain/disk/foci", "UUID=1 $/plain/disk xfs nofail 0 2\n"},
		"one of several disks": {"plain/data dev1", ""},
	} {
		l := &laptop{firstStart: firstStart{root: t.TempDir()}, fstab: test.fstab}
		if wantError(t, name, l.start(t, test.disks), "--allow-system-disk"); l.asked > 0 {
			t.Errorf("%s: the operator was asked", name)
		}
	}
}

func TestPromptForADirectoryInMemory(t *testing.T) {
	l := &laptop{firstStart: firstStart{root: t.TempDir()}, isInMemory: true}
	l.answer = foci.Errorf(foci.Canceled, "nothing was changed")
	wantError(t, "no", l.start(t, "dev1/data"), "nothing was changed")
	l.answer = nil
	must(t, l.start(t, "dev1/data"))
	must(t, l.start(t, "dev1/data"))
	l.root = t.TempDir()
	must(t, l.start(t, "dev1")) // This tmpfs is mounted at the named directory.
	if l.asked != 2 || !strings.Contains(l.where, "in memory") {
		t.Errorf("the operator was asked %d times about a directory that %s, want twice", l.asked, l.where)
	}
}
