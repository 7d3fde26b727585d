package clustercmd_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
)

const forgetAdvice = "gone for good, run foci backups forget"

// startWithBackupDisk starts servers with a confirmed recovery key, and returns the mount point of a backup disk.
func startWithBackupDisk(t *testing.T, n int) (c *testserver.Cluster, disk string) {
	t.Helper()
	c = clitest.StartServers(t, n)
	disk = filepath.Join(t.TempDir(), "backup")
	succeed(t, os.Mkdir(disk, 0o700))
	return c, disk
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// unmount leaves an empty mount point. The function remount checks that it has stayed empty.
func unmount(t *testing.T, disk string) (remount func()) {
	t.Helper()
	succeed(t, os.Rename(disk, disk+".away"))
	succeed(t, os.Mkdir(disk, 0o700))
	return func() {
		t.Helper()
		succeed(t, os.Remove(disk))
		succeed(t, os.Rename(disk+".away", disk))
	}
}

func putText(t *testing.T, name, text string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "content")
	clitest.WriteFile(t, file, []byte(text))
	clitest.MustRun(t, "put", name, file)
}

func TestScheduleToALocalDisk(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, disk := startWithBackupDisk(t, 1)
		dir := filepath.Join(disk, "foci")
		putText(t, "docs/a", "the content")
		clitest.WantOutput(t, true, "to "+regexp.QuoteMeta(dir)+" on "+testserver.Name(0), "backups", "schedule", "add", "daily", dir)
		runSchedule(t)
		clitest.WantOutput(t, true, `ok +\S+ +encrypted +daily`, "backups", "status")
		clitest.MustRun(t, "restore", dir, "--bucket", "docs", "--as", "copy")
		clitest.WantOutput(t, true, "^the content", "get", "copy/a")

		remount := unmount(t, disk)
		clitest.WantOutput(t, false, "has vanished", "backups", "schedule", "run", "daily")
		clitest.WantOutput(t, false, "has vanished", "backups", "create", dir)
		clitest.WantOutput(t, false, `schedule daily \(vanished\)`, "doctor")
		clitest.MustRun(t, "backups", "schedule", "rm", "daily")
		clitest.WantOutput(t, false, "has vanished", "backups", "schedule", "add", "daily", dir)
		remount()
		clitest.MustRun(t, "backups", "schedule", "add", "daily", dir)
		runSchedule(t)

		unmount(t, disk)
		clitest.WantOutput(t, false, "has vanished", "backups", "schedule", "run", "daily")
		clitest.MustRun(t, "backups", "forget", dir)
		runSchedule(t)
		clitest.WantOutput(t, true, `^[^\n]*\n[^\n]* ok [^\n]*daily\n$`, "backups", "status")
	})
}

func TestPlainBackupsAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, disk := startWithBackupDisk(t, 1)
		plainNotes := func() []doctor.Finding {
			var s doctor.Summary
			out, _ := clitest.MustRun(t, "status", "--json")
			succeed(t, json.Unmarshal([]byte(out), &s))
			return slices.DeleteFunc(s.Notes, func(f doctor.Finding) bool { return f.Code != doctor.BackupPlain })
		}
		putText(t, "docs/a", "the content")
		clitest.MustRun(t, "backups", "create", filepath.Join(disk, "manual"), "--plain")
		clitest.MustRun(t, "backups", "schedule", "add", "daily", filepath.Join(disk, "daily"), "--plain")
		runSchedule(t)
		notes := plainNotes()
		if len(notes) != 2 {
			t.Fatalf("the notes are %+v, want a note for each repository", notes)
		}
		for _, f := range notes {
			fill := strings.NewReplacer("LOCATION", filepath.Join(disk, "new-"+f.Subject.Type))
			for _, line := range slices.Concat(f.Steps[0].See, f.Steps[0].Commands) {
				clitest.MustRun(t, strings.Fields(fill.Replace(line))[1:]...)
			}
		}
		runSchedule(t)
		clitest.WantOutput(t, true, `(?s)ok +\S+ +encrypted.*ok +\S+ +encrypted`, "backups", "status")
		if notes = plainNotes(); len(notes) > 0 {
			t.Errorf("the notes remain: %+v", notes)
		}
	})
}

// An administrator's credential must not reach the other files of a server.
func TestScheduleRefusesOtherDirectories(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, disk := startWithBackupDisk(t, 1)
		data, file := c.Disks(0)[0], filepath.Join(disk, "notes.txt")
		clitest.WriteFile(t, file, []byte("notes"))
		succeed(t, os.Symlink(data, filepath.Join(disk, "data")))
		succeed(t, os.Symlink(c.Dir(0), filepath.Join(disk, "node")))
		for dir, want := range map[string]string{
			filepath.Join(data, "new"):            "same disk as the cluster's data",
			filepath.Join(disk, "data", "new"):    "same disk as the cluster's data",
			filepath.Join(c.Dir(0), "new"):        "node's own directory",
			filepath.Join(disk, "node", "new"):    "node's own directory",
			filepath.Join(disk, "missing", "new"): "parent directory does not exist",
			disk:                                  "neither empty nor a repository",
			file:                                  "does not lead to a directory",
			"new":                                 "want the absolute path",
		} {
			clitest.WantOutput(t, false, want, "backups", "schedule", "add", "daily", dir)
			if _, err := os.Stat(dir); err == nil && filepath.Base(dir) == "new" {
				t.Errorf("the refused schedule has created %s", dir)
			}
		}
		clitest.WantOutput(t, true, "there are no backup schedules", "backups", "schedule", "ls")
	})
}

func TestLocalScheduleRunsOnlyOnItsMachine(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, disk := startWithBackupDisk(t, 3)
		add := []string{"backups", "schedule", "add", "daily", disk}
		clitest.WantOutput(t, false, "several machines.*"+testserver.Name(2), add...)
		clitest.WantOutput(t, false, "no such machine", append(add, "--machine", "other")...)
		clitest.MustRun(t, append(add, "--machine", testserver.Name(2))...)
		runSchedule(t)
		succeed(t, c.Stop(2))
		bubble.Sleep(90 * time.Second)
		clitest.WantOutput(t, true, "machine "+testserver.Name(2)+" has not run the job", "backups", "status")
		clitest.MustRun(t, "backups", "schedule", "set", "daily", "--machine", testserver.Name(1))
		runSchedule(t)
		clitest.WantOutput(t, true, `"node":"`+testserver.Name(1), "jobs", "show", "daily", "--json")
	})
}

func TestManualBackupNeverRecreatesItsRepository(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, disk := startWithBackupDisk(t, 1)
		create := []string{"backups", "create", filepath.Join(disk, "repo")}
		clitest.MustRun(t, create...)
		clitest.WantOutput(t, true, `(?s)backup +the last complete backup began .*:\s+ok\)`, "status")

		remount := unmount(t, disk)
		clitest.WantOutput(t, false, "has vanished.*mount its disk", create...)
		clitest.WantOutput(t, false, `repo \(vanished\)`, "doctor")
		clitest.WantOutput(t, false, "has vanished", "backups", "schedule", "add", "daily", filepath.Join(disk, "repo"))
		remount()
		clitest.WantOutput(t, true, "incremental", create...)
		clitest.WantOutput(t, true, ` ok `, "backups", "status")

		// The owner takes turns with two disks.
		unmount(t, disk)
		clitest.WantOutput(t, false, "has vanished", create...)
		endAsAdvised(t, doctor.Backup, "no longer at its location", strings.NewReplacer(), forgetAdvice)
		clitest.WantOutput(t, true, "full", create...)
		succeed(t, os.Rename(disk, disk+".second"))
		succeed(t, os.Rename(disk+".away", disk))
		clitest.MustRun(t, create...)
		clitest.WantOutput(t, true, ` ok `, "backups", "status")
		clitest.WantOutput(t, false, "knows no repository", "backups", "forget", disk)
	})
}

func TestManualBackupsVerifyAndRepair(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, dir := startWithBackupDisk(t, 1)
		putText(t, "docs/a", "the content")
		clitest.MustRun(t, "backups", "create", dir)
		packs, _ := filepath.Glob(filepath.Join(dir, "data", "*", "*.pack"))
		for _, name := range packs {
			clitest.WriteFile(t, name, make([]byte, len(clitest.ReadFile(t, name))))
		}
		for range 3 {
			clitest.MustRun(t, "backups", "create", dir, "--verify-runs", "3")
		}
		clitest.MustRun(t, "backups", "verify", dir)
		clitest.WantOutput(t, false, `\(damaged\).*files are missing or damaged in`, "doctor")

		// The removal of backups is not a loss, but the disappearance of a manifest is.
		clitest.MustRun(t, "backups", "rm", dir, "--keep", "1")
		clitest.MustRun(t, "backups", "create", dir)
		clitest.WantOutput(t, true, ` ok `, "backups", "status")
		manifests, _ := filepath.Glob(filepath.Join(dir, "backups", "*.json"))
		succeed(t, os.Remove(manifests[0]))
		clitest.WantOutput(t, true, "1 backup .* vanished", "backups", "create", dir)
		clitest.MustRun(t, "backups", "forget", dir)
		clitest.MustRun(t, "backups", "create", dir)
		clitest.WantOutput(t, true, ` ok `, "backups", "status")
	})
}

func TestDatedDirectoriesAreOneRepositoryInTheStatus(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, disk := startWithBackupDisk(t, 1)
		for _, day := range []string{"2035-01-01", "2035-01-02", "2035-01-03"} {
			clitest.MustRun(t, "backups", "create", "--plain", filepath.Join(disk, day))
		}
		clitest.WantOutput(t, true, `^[^\n]*\n[^\n]*2035-01-03 [^\n]* ok [^\n]* plain [^\n]*\n$`, "backups", "status")
		clitest.WantOutput(t, true, `notes?; foci doctor shows the details:\n  backup: repository`, "status") // The note is about encryption.
		clitest.WantOutput(t, false, "missing", "backups", "create", "--bucket", "missing", filepath.Join(disk, "2035-01-04"))
		clitest.WantOutput(t, false, `\* \(failing\)`, "doctor")
	})
}

func TestDeclaredScheduleToALocalDisk(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, disk := startWithBackupDisk(t, 1)
		apply := declared(t, t.TempDir(), "backups: {daily: {repository: '"+disk+"/'}}", "--yes")
		clitest.MustRun(t, apply...)
		runSchedule(t)
		clitest.WantOutput(t, true, "^no changes", apply...)
		clitest.WantOutput(t, true, "machine: "+testserver.Name(0), "export")
		clitest.WantOutput(t, false, "no such machine", declared(t, t.TempDir(), "backups: {daily: {machine: other}}", "--yes")...)
	})
}

// The restored server has another name, and must not begin a repository below a disk that nobody has mounted yet.
func TestRestoredLocalScheduleWaitsForItsDisk(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		lost, disk := startWithBackupDisk(t, 2)
		clitest.MustRun(t, "backups", "schedule", "add", "daily", disk, "--plain", "--machine", testserver.Name(1))
		runSchedule(t)
		succeed(t, errors.Join(lost.Stop(0), lost.Stop(1)))
		bubble.Sleep(time.Second)

		clitest.StartServers(t, 1)
		clitest.MustRun(t, "restore", disk)
		remount := unmount(t, disk)
		clitest.MustRun(t, "confirm-restore", "--yes", "--original-gone")
		clitest.WantOutput(t, false, "has vanished", "backups", "schedule", "run", "daily")
		remount()
		runSchedule(t)
	})
}

func TestClusterIsEmptyAfterAManualBackup(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, dir := startWithBackupDisk(t, 1)
		clitest.MustRun(t, "backups", "create", "--plain", dir)
		clitest.MustRun(t, "restore", dir)
	})
}

// The mount point of a backup disk often lies on the disk that also has the cluster's data.
func TestUnmountedBackupDiskOnADataDiskHasVanished(t *testing.T) {
	skipWithoutUnixFiles(t)
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, disk := startWithBackupDisk(t, 1)
		dir := filepath.Join(disk, "foci")
		clitest.MustRun(t, "backups", "schedule", "add", "daily", dir)
		runSchedule(t)
		succeed(t, errors.Join(os.Rename(disk, disk+".away"), os.Symlink(c.Disks(0)[0], disk)))
		clitest.WantOutput(t, false, "has vanished.*mount its disk", "backups", "schedule", "run", "daily")
		clitest.WantOutput(t, false, `schedule daily \(vanished\)`, "doctor")
		clitest.MustRun(t, "backups", "forget", dir)
		clitest.WantOutput(t, false, "same disk as the cluster's data", "backups", "schedule", "run", "daily")
	})
}

func TestDryRunChecksTheOldKeyFlags(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, dir := startWithBackupDisk(t, 1)
		clitest.MustRun(t, "backups", "create", "--plain", dir)
		clitest.WantOutput(t, true, "the cluster can receive", "restore", dir, "--dry-run")
		for _, flag := range []string{"--old-key", "--dir"} {
			clitest.WantOutput(t, false, "mistyped", "restore", dir, "--dry-run", flag, filepath.Join(dir, "mistyped"))
		}
	})
}

// The thief's recovery key opens the repository, including its later backups.
func TestTheftKeepsTheRestoredSchedulesPaused(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		lost, disk := startWithBackupDisk(t, 1)
		clitest.MustRun(t, "backups", "schedule", "add", "daily", disk, "--plain")
		runSchedule(t)
		succeed(t, lost.Stop(0))
		bubble.Sleep(time.Second)

		clitest.StartServers(t, 1)
		clitest.MustRun(t, "restore", disk)
		clitest.MustRun(t, "confirm-restore", "--yes", "--original-gone", "--old-key-stolen")
		clitest.MustRun(t, "confirm-restore", "--yes", "--original-gone")
		clitest.WantOutput(t, true, " paused ", "backups", "schedule", "ls")
	})
}
