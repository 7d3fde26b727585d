package s3clients

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/test/process"
)

// startSmallServer starts a server with four disks, each of which has 12 MiB besides its reserve.
func startSmallServer(t *testing.T) (s3 string, credentials []string) {
	port := testports.Reserve(t, 3)
	s3 = fmt.Sprint("127.0.0.1:", port+1)
	m, err := process.NewMachine(t.TempDir(), port, fmt.Sprintf("[s3]\nlisten = %q\n[console]\nlisten = \"127.0.0.1:%d\"\n", s3, port+2))
	must(t, err)
	n := m.Nodes[0]
	for range 4 {
		disk := process.NewDisk(t)
		must(t, syscall.Mount("", disk, "", syscall.MS_REMOUNT, "size=76m"))
		n.Args = append(n.Args, disk)
	}
	m.StartNodes(t, binary, patience)
	text, err := os.ReadFile(filepath.Join(n.Dir, "s3.keys"))
	must(t, err)
	words := strings.Fields(string(text))
	return s3, []string{"AWS_ACCESS_KEY_ID=" + words[1], "AWS_SECRET_ACCESS_KEY=" + words[3]}
}

// backUpUntilFull interrupts a backup after the server has refused several uploads. Restic would retry them for a minute.
func backUpUntilFull(t *testing.T, backup *exec.Cmd) {
	stderr, err := backup.StderrPipe()
	must(t, err)
	must(t, backup.Start())
	refusals := 0
	for lines := bufio.NewScanner(stderr); refusals < 5 && lines.Scan(); {
		if strings.Contains(lines.Text(), "disk of a storage node is full") {
			refusals++
		}
	}
	_ = backup.Process.Signal(os.Interrupt) // The backup may have ended.
	rest, _ := io.ReadAll(stderr)
	if err := backup.Wait(); err == nil || refusals == 0 {
		t.Fatalf("the backup has not filled the disks: %v\n%s", err, rest)
	}
}

// TestResticOnFullDisks fills a server with parallel uploads. Restic must then restore, forget and prune without help.
func TestResticOnFullDisks(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	program(t, dir, "restic", "version")
	s3, credentials := startSmallServer(t)
	repository := []string{"--repo", "s3:http://" + s3 + "/backups", "--pack-size", "4"}
	restic := func(args ...string) {
		t.Helper()
		_, err := runProgramWith(t.Context(), credentials, dir, "restic", append(args, repository...)...)
		must(t, err)
	}
	for name, size := range map[string]int{"old": 5<<20 + 1, "files": 1<<20 + 2, "huge": 60<<20 + 3} {
		must(t, os.Mkdir(filepath.Join(dir, name), 0o755))
		must(t, os.WriteFile(filepath.Join(dir, name, "content"), random(size), 0o644))
	}
	restic("init")
	restic("backup", "old")
	restic("backup", "files")
	backUpUntilFull(t, command(t.Context(), credentials, dir, "restic", append([]string{"backup", "huge"}, repository...)...))

	restic("restore", "latest", "--target", "back")
	unchanged(t, dir, "back/files")
	restic("forget", "--keep-last", "1", "--group-by", "host")
	restic("prune")
	restic("check", "--read-data")
}
