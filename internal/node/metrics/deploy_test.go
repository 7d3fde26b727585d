package metrics

import (
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
)

const (
	rules     = "../../../deploy/prometheus/foci.rules.yml"
	dashboard = "../../../deploy/grafana/foci.json"
)

// TestDeployedMetricsExist: the alerts and the dashboard name no metric that a node does
// not have.
func TestDeployedMetricsExist(t *testing.T) {
	var names []string
	for _, m := range all {
		if m.kindName() == "histogram" {
			names = append(names, m.name+"_bucket", m.name+"_sum", m.name+"_count")
		} else {
			names = append(names, m.name)
		}
	}
	for _, file := range []string{rules, dashboard} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		found := regexp.MustCompile(`\bfoci_\w+`).FindAllString(string(text), -1)
		if len(found) < 10 {
			t.Errorf("%s names %d metrics", file, len(found))
		}
		for _, name := range found {
			if !slices.Contains(names, name) {
				t.Errorf("%s names %s, which does not exist", file, name)
			}
		}
		if strings.HasSuffix(file, ".json") && !json.Valid(text) {
			t.Errorf("%s is no JSON", file)
		}
	}
}

// TestAlerts plays an operator's drill: a node down, a disk full, a certificate about to
// end, a wrong clock.
func TestAlerts(t *testing.T) {
	testmain.Slow(t)
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("no promtool here: apt-get install prometheus has it")
	}
	for _, args := range [][]string{{"check", "rules", rules}, {"test", "rules", strings.Replace(rules, ".yml", ".test.yml", 1)}} {
		if out, err := exec.Command(promtool, args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}
