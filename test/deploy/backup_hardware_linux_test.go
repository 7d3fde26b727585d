package deploy

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/operate/doctor"
)

// warnings runs a command that must succeed, and returns its output together with its messages.
func (h *host) warnings(line string) string {
	h.t.Helper()
	cmd := exec.Command(binary, strings.Fields(line)...)
	cmd.Env = slices.Concat(h.env(), toolEnv)
	out, err := cmd.CombinedOutput()
	if err != nil {
		h.t.Fatalf("foci %s: %v: %s", line, err, out)
	}
	return string(out)
}

func TestBackupsThatProtectNothing(t *testing.T) {
	if !withDisks(t) {
		return
	}
	parts := partitions(t)
	h := newHost(t, "a", parts[0])
	h.start([]string{"--allow-system-disk"}) // The keys may be in memory.
	memory, separate := filepath.Join(newDrive(t, 20), "repo"), filepath.Join(mountDevice(t, newLoopDevice(t), "ext4"), "repo")
	for dir, why := range map[string]string{filepath.Join(parts[1], "repo"): "shares the device", memory: "in memory"} {
		check(t, contains(h.warnings("backups create --plain "+dir), why))
		check(t, contains(h.foci("backups status"), " unsafe "))
		check(t, contains(awaitFinding(t, h.env(), doctor.BackupUnsafe).Remedy, "foci backups forget "+dir))
		h.foci("backups create --plain " + separate)
		h.foci("backups forget " + dir)
		awaitEnd(t, h.env(), doctor.BackupUnsafe)

		check(t, contains(h.warnings("backups schedule add daily --plain "+dir), why))
		check(t, contains(h.warnings("backups schedule run daily"), why))
		check(t, contains(awaitFinding(t, h.env(), doctor.BackupUnsafe).Remedy, "foci doctor accept"))
		h.foci("backups schedule rm daily")
		awaitEnd(t, h.env(), doctor.BackupUnsafe)
	}
}
