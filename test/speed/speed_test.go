package speed

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cli/bench"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/test/process"
)

// patience bounds the start and the end of a cluster, and one run of a build.
const (
	patience = time.Minute
	longest  = 5 * time.Minute
)

// TestSpeed fails when an operation takes much more CPU time than at bench/BASE.
func TestSpeed(t *testing.T) {
	rounds, _ := strconv.Atoi(os.Getenv("FOCI_SPEED"))
	if rounds <= 0 {
		t.Skip("takes minutes: set FOCI_SPEED=5 for five rounds")
	}
	commit, err := os.ReadFile("../../bench/BASE")
	must(t, err)
	base, why, err := process.BuildAt(strings.TrimSpace(string(commit)), t.TempDir())
	must(t, err)
	if why != "" {
		t.Fatalf("the commit in bench/BASE cannot be built: %s", why)
	}
	now, err := process.Build(t.TempDir())
	must(t, err)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir()) // not that of the user who runs the test
	var was, is []bench.AllReport
	for range rounds {
		was = append(was, measure(t, base))
		is = append(is, measure(t, now))
	}
	rows, err := Compare(was, is)
	must(t, err)
	for i := range rows {
		t.Log(&rows[i])
		if rows[i].Slower() {
			t.Errorf("%s takes more than %v times the CPU time of the base; if that is accepted, enter the new commit in bench/BASE", rows[i].Row, MaxRatio)
		}
	}
}

// measure runs foci bench all of a build, on a new cluster of the same build.
func measure(t *testing.T, binary string) (r bench.AllReport) {
	t.Helper()
	dir, err := os.MkdirTemp(t.TempDir(), "*")
	must(t, err)
	defer os.RemoveAll(dir) // at once: a run leaves gigabytes
	port, release, err := testports.Find(3)
	must(t, err)
	defer release()
	var said, stderr bytes.Buffer
	up, err := process.Up(binary, filepath.Join(dir, "cluster"), port, &said, patience)
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), longest)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, "bench", "all", "--json", "--time", "5s", "--limit-time", "0", "--remote", "127.0.0.1:"+strconv.Itoa(port)+":2")
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	ended := up.Stop(patience)
	if err != nil || ended != nil {
		t.Fatalf("%v: %v, %v\n%s\nthe nodes said:\n%s", cmd, err, ended, &stderr, &said)
	}
	must(t, json.Unmarshal(out, &r))
	return r
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
