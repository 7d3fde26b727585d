package diagcmd

import (
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/operate/doctor"
)

func TestStatusFitsOnOneScreen(t *testing.T) {
	t.Parallel()
	for _, word := range []string{"word ", "unbroken", "\x1b[2J\n", "漢"} {
		for _, findings := range []int{0, 1, 2, 5, 1000} {
			long := strings.Repeat(word, 300)
			s := &doctor.Summary{
				Cluster: long, Reason: long, Tolerates: doctor.Tolerance{Bucket: long},
				Repairs: []doctor.Repair{{What: long}}, Skipped: []doctor.Skipped{{Check: long}},
			}
			for range findings {
				s.Findings = append(s.Findings, doctor.Finding{Kind: doctor.FailedDisk, Thing: long})
				s.Notes = s.Findings
			}
			lines := statusScreen(s)
			screen := strings.Join(lines, "\n")
			if strings.Count(screen, "\n") >= 23 || strings.Contains(screen, "\x1b") || strings.Contains(screen, "  disk:") != (findings > 0) {
				t.Fatalf("%d findings:\n%s", findings, screen)
			}
			for _, line := range lines {
				if len(strings.ReplaceAll(line, "漢", "..")) > 80 {
					t.Fatalf("the line %q is too wide", line)
				}
			}
		}
	}
}
