package deploy

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestChartAddsPod starts a pod that the layout in the chart's secret does not list, adds its node to
// the cluster, and restarts the pod. Loopback addresses replace the DNS names.
func TestChartAddsPod(t *testing.T) {
	port, dir := testports.Reserve(t, 4), t.TempDir()
	addr := func(pod int) string { return fmt.Sprint("127.0.0.1:", port+pod) }
	layout(t, filepath.Join(dir, "secret"), "foci-0", addr(0)+":2-0")
	write(t, filepath.Join(dir, "secret/metrics.token"), strings.Repeat("x", 32))
	t.Setenv("FOCI_REMOTE", addr(0))
	t.Setenv("FOCI_CREDENTIAL", filepath.Join(dir, "secret/admin.credential"))
	runPod := func(pod int, meanwhile func()) {
		docs := documents(t, render(t, map[string]any{"port": port + pod, "metricsPort": port + 2 + pod}))
		config := at(t, docs["ConfigMap"], "data", "foci.toml").(string)
		config = regexp.MustCompile(`POD\.[a-z.]+|0\.0\.0\.0`).ReplaceAllString(config, "127.0.0.1")
		write(t, filepath.Join(dir, "config/foci.toml"), regexp.MustCompile(`srv:[^"]+`).ReplaceAllString(config, addr(0)))
		serves(t, binary, preparePod(t, docs, dir, fmt.Sprint("foci-", pod)), meanwhile)
	}
	add := []string{"node", "add", addr(1), "--name", "foci-1", "--group", "1", "--yes"}
	runPod(0, func() {
		run(t, binary, "cp", "-r", chart, "foci://chart")
		want := run(t, binary, "ls", "-r", "chart")
		runPod(1, func() {
			testwait.Until(t, time.Minute, "the new node is a member", func() error {
				return exec.Command(binary, append(add, "--dry-run")...).Run()
			})
			run(t, binary, append(add, "--wait")...)
		})
		runPod(1, func() {
			if got := run(t, binary, "ls", "-r", "chart", "--timeout", "1m"); got != want {
				t.Errorf("the listing is\n%swant\n%s", got, want)
			}
		})
	})
}
