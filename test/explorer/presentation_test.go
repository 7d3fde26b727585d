package explorer

import (
	"context"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/operate/doctor"
)

// This file checks what the commands and the console tell an operator.

// pageTime is how long the console may need to complete a page. It is shorter than the time after which the console stops polling.
const pageTime = 4 * time.Second

var (
	internalWords = regexp.MustCompile(`(?i).{0,80}\b(backend|group|keeper|epoch)s?\b.{0,80}`)
	// quotedErrors matches the console's findings that quote the stored error of a job, which was made for a diagnosis.
	quotedErrors = regexp.MustCompile(`(?s)<li data-code="(backup|job|snapshots)-.*?</li>`)
)

// pages logs in to a machine's console, and returns the complete pages at the given paths. It returns nil if the login fails.
func (m *machine) pages(paths ...string) (bodies []string) {
	b, err := m.logIn(context.Background())
	if err != nil {
		m.site.life.logf("console of %s: %v", m, err)
		return nil
	}
	defer b.CloseIdleConnections()
	time.Sleep(pageTime)
	for _, path := range paths {
		body, err := b.load(context.Background(), http.MethodGet, path, nil)
		if err != nil {
			m.site.life.logf("console of %s: %v", m, err)
			return nil
		}
		bodies = append(bodies, body)
	}
	return bodies
}

// lastingFailure returns the reason for which writes or scheduled backups fail at present, or "".
func (l *life) lastingFailure() string {
	if s := l.site.status(); s.Health == "critical" {
		return s.Reason
	}
	jobs, _ := query[struct{ Name, Kind, Health string }](l.site, "jobs", "ls") // The command fails if a job is stuck.
	for _, j := range jobs {
		if j.Kind == "backup" && (j.Health == "failing" || j.Health == "stuck") {
			return "the backups of " + j.Name + " fail"
		}
	}
	return ""
}

// checkPresentation checks that the console's first page is not green during a lasting failure, and that the ordinary commands
// and pages use no internal words. It reports whether the console has served its pages.
func (l *life) checkPresentation(m *machine) bool {
	failure := l.lastingFailure()
	pages := m.pages("/", "/nodes")
	if pages != nil && failure != "" && strings.Contains(pages[0], `class="verdict ok"`) && l.lastingFailure() == failure {
		l.fail("verdict", "the first page of %s is green, although %s", m, failure)
	}
	var texts []string
	for _, page := range pages {
		texts = append(texts, markup.ReplaceAllString(quotedErrors.ReplaceAllString(page, ""), " "))
	}
	for _, line := range []string{"status", "node ls", "disk ls", "bucket ls"} {
		out, _ := l.site.prepare(strings.Fields(line)...)() // These commands fail while a node is down.
		if line == "status" {                               // The findings follow the empty line, and may be cut.
			out, _, _ = strings.Cut(out, "\n\n")
		}
		texts = append(texts, out)
	}
	for _, f := range l.site.status().Findings {
		if !slices.Contains([]doctor.Kind{doctor.Backup, doctor.StuckJob, doctor.Snapshots}, f.Kind) {
			texts = append(texts, f.Line()+"; "+f.Remedy)
		}
	}
	type node struct{ ID string }
	nodes, _ := query[node](l.site, "node", "ls")
	for _, text := range texts {
		if line := internalWords.FindString(text); line != "" {
			l.fail("words", "an ordinary command or page says %q", line)
		}
		for _, n := range nodes {
			if strings.Contains(text, n.ID[:8]) {
				l.fail("words", "an ordinary command or page has the node ID %s: %s", n.ID, text)
			}
		}
	}
	return pages != nil
}
