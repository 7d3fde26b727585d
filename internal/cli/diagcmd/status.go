package diagcmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/doctor"
)

// statusWait limits each of the two rounds of requests, so that a frozen node delays the answer only briefly.
const statusWait = 4 * time.Second

// healthStatuses maps the health to the exit status. The statuses 1 to 4 have the same meaning in all commands.
var healthStatuses = map[doctor.Health]command.Exit{doctor.HealthWarning: 5, doctor.HealthCritical: 6}

// statusResult is the output of foci status --json.
type statusResult struct {
	*doctor.Summary
	HiddenFindings int `json:"hidden_findings,omitempty"`
}

func statusCommand(a *command.App) *cobra.Command {
	return a.QueryCommand(&cobra.Command{
		Use:   "status",
		Short: "Show whether the data is safe, on one screen",
		Long: `Show the cluster's health and capacity, the failures that it tolerates, the running repairs, and the age
of the last scrub and backup. The command needs only one node that responds. It runs the checks of foci
doctor, except for the probes of the network.

The tolerated failures are a lower bound for the weakest bucket. After that many further failures, every
acknowledged write can still be read.

The exit status is 0 if the health is ok, 5 for a warning, 6 if some reads or writes fail, and 1 if no
node can be reached.

  # Check the cluster
  foci status
  # Print the disk failures that the cluster tolerates
  foci status --json | jq .tolerates.disks`,
	}, func(ctx context.Context, cl *client.Client) error {
		o, err := doctor.Observe(ctx, cl, doctor.Options{Wait: statusWait, Figures: true})
		if err != nil {
			return err
		}
		d := o.Diagnose()
		s := o.Summarize(&d)
		s.Verbose = a.Verbose
		if !peer.Of(cl).IsAdmin() {
			s.HideClusterFindings()
		}
		err = a.Print(statusResult{s, s.Hidden}, func() error {
			for _, line := range statusScreen(s) {
				if err := a.Line("%s", line); err != nil {
					return err
				}
			}
			return nil
		})
		if exit := healthStatuses[s.Health]; err == nil && exit != 0 {
			return exit
		}
		return err
	})
}

// The output fits a terminal of 24 lines, and leaves one line for the prompt.
const (
	screenLines, screenWidth = 23, 80
	labelWidth               = 13
	// rowLines is the maximum height of a row. The rows leave at least four lines for the findings.
	rowLines = 3
)

// statusScreen returns the lines of a summary. The lines that the other rows do not use go to the findings first, and
// then to the notes.
func statusScreen(s *doctor.Summary) []string {
	rows := append([]doctor.Row{
		{Label: "cluster", Text: s.Title()},
		{Label: "health", Text: strings.ToUpper(string(s.Health)) + ": " + s.Reason},
	}, s.Rows()...)
	const findingLines = 4
	var lines []string
	for i, r := range rows {
		room := screenLines - findingLines - len(lines) - (len(rows) - i - 1)
		label := r.Label
		for _, text := range fitText(r.Text, screenWidth-labelWidth, min(rowLines, room)) {
			lines, label = append(lines, fmt.Sprintf("%-*s%s", labelWidth, label, text)), ""
		}
	}
	if s.Hidden > 0 {
		lines = append(lines, "", doctor.HiddenText(s.Hidden))
	}
	lines = appendFindings(lines, s.Findings, "finding", "remedies")
	return appendFindings(lines, s.Notes, "note", "details")
}

// appendFindings adds a heading and as many findings or notes as fit on the screen.
func appendFindings(lines []string, found []doctor.Finding, noun, omitted string) []string {
	shown := min(len(found), screenLines-len(lines)-2)
	if shown <= 0 {
		return lines
	}
	heading := command.Plural(len(found), noun) + "; foci doctor shows the " + omitted + ":"
	if shown < len(found) {
		heading = fmt.Sprintf("%d of %d %ss; foci doctor shows all, with their %s:", shown, len(found), noun, omitted)
	}
	lines = append(lines, "", heading)
	each := min(rowLines, (screenLines-len(lines))/shown)
	for _, f := range found[:shown] {
		indent := "  "
		for _, text := range fitText(f.Line(), screenWidth-4, each) {
			lines, indent = append(lines, indent+text), "    "
		}
	}
	return lines
}

// fitText escapes a text, wraps it between words, and cuts it after the given number of lines.
func fitText(text string, width, limit int) (lines []string) {
	rest := command.EscapeText(strings.Join(strings.Fields(text), " "))
	for rest != "" {
		line := prefixOf(rest, width)
		switch space := strings.LastIndexByte(rest[:min(len(rest), len(line)+1)], ' '); {
		case line == rest:
		case len(lines) == limit-1:
			return append(lines, prefixOf(rest, width-3)+"...")
		case space > 0:
			line = rest[:space]
		}
		lines, rest = append(lines, line), strings.TrimPrefix(rest[len(line):], " ")
	}
	return lines
}

// prefixOf returns the start of a text that fits in a number of columns. It counts two columns for every character
// from the first East Asian block on, because many of those characters are wide.
func prefixOf(text string, columns int) string {
	for i, r := range text {
		columns--
		if r >= 0x1100 {
			columns--
		}
		if columns < 0 {
			return text[:i]
		}
	}
	return text
}
