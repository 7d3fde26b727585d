package alerts

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/core/alerting"
)

const (
	// maxText limits the text of a message, in bytes. Some chat services refuse more than 2,000 characters.
	maxText = 1900
	// maxField limits each text of a finding, in bytes.
	maxField = 600
	// maxBody limits a whole message, in bytes. ntfy turns a longer message into an attachment, or refuses it.
	maxBody = 4096
)

// body is the JSON form of a message, as a webhook receives it.
type body struct {
	// Text and Markdown are the fields that Slack and its imitators read.
	Text     string `json:"text"`
	Markdown bool   `json:"mrkdwn"`

	ID      string           `json:"id"`
	Cluster string           `json:"cluster"`
	Time    time.Time        `json:"time"`
	Node    string           `json:"node,omitempty"`
	Health  string           `json:"health,omitempty"`
	Events  []alerting.Event `json:"events"`
}

// fits reports whether a message needs no shortening.
func fits(cluster string, m *alerting.Message) bool {
	text, err := encodeClipped(cluster, m, maxText)
	return err == nil && len(text) <= maxBody
}

// encode returns the body of a message. It shortens the texts of an event that is too long even for a message of its own.
func encode(cluster string, m *alerting.Message) ([]byte, error) {
	const shortest = 50
	for limit := maxText; ; limit = limit * 3 / 4 {
		if text, err := encodeClipped(cluster, m, limit); err != nil || len(text) <= maxBody || limit < shortest {
			return text, err
		}
	}
}

// encodeClipped shortens each text to limit bytes. Keys stay complete, because receivers use them to pair events.
func encodeClipped(cluster string, m *alerting.Message, limit int) ([]byte, error) {
	b := body{Text: clip(textOf(cluster, m), limit), ID: m.ID, Cluster: cluster, Time: time.Unix(0, m.Time).UTC(), Node: m.Node, Health: m.Health}
	for _, e := range m.Events {
		e.Scope, e.Thing, e.Why, e.Remedy = "", clip(e.Thing, limit), clip(e.Why, limit), clip(e.Remedy, limit)
		b.Events = append(b.Events, e)
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // An escape takes six bytes.
	err := encoder.Encode(b)
	return text.Bytes(), err
}

// textOf returns a heading and a line for each event. If the text is too long, it omits the remedies. If the text is
// still too long, it omits the last events.
func textOf(cluster string, m *alerting.Message) string {
	heading := "Foci cluster " + cluster
	if m.Health != "" {
		heading += fmt.Sprintf(" is %s: %s", map[string]string{"ok": "OK", "warning": "in WARNING state", "critical": "CRITICAL"}[m.Health], m.Reason)
	}
	if m.Node != "" {
		heading += fmt.Sprintf(" (seen by node %s at %s)", m.Node, time.Unix(0, m.Time).UTC().Format("2006-01-02 15:04:05 MST"))
	}
	// Drop duplicate lines. Healing acts on each backend of a disk, and all of those actions have the same text.
	events := slices.CompactFunc(slices.Clone(m.Events), func(a, b alerting.Event) bool {
		return a.Type == alerting.Healing && lineOf(&a) == lineOf(&b)
	})
	long := literal(heading)
	for _, e := range events {
		long += "\n" + literal(lineOf(&e))
		if e.Type == alerting.Appeared && e.Remedy != "" {
			long += "\n    Remedy: " + literal(cmp.Or(e.Step, e.Remedy))
		}
	}
	if len(long) <= maxText {
		return long
	}
	const rest = "\nRun foci doctor for the remedies and for any omitted findings."
	short := clip(literal(heading), maxField)
	for _, e := range events {
		if line := "\n" + literal(lineOf(&e)); len(short)+len(line)+len(rest) <= maxText {
			short += line
		}
	}
	return short + rest
}

func lineOf(e *alerting.Event) string {
	switch e.Type {
	case alerting.Appeared:
		return fmt.Sprintf("PROBLEM %s: %s: %s", e.Kind, e.Thing, e.Why)
	case alerting.Ended:
		return fmt.Sprintf("ENDED %s: %s (was: %s)", e.Kind, e.Thing, e.Why)
	case alerting.Healing:
		return "HEALING " + e.Why
	case alerting.Dropped:
		return fmt.Sprintf("DROPPED %s, because the webhook was down for too long; run foci status", display.Plural(e.Count, "older event"))
	}
	return "TEST This message comes from foci alerts test."
}

// markup escapes links and mentions. The entities are Slack's, and an invisible space breaks a mention such as @channel.
var markup = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "@", "@\u200b", "](", "] (")

// literal escapes one line, because a finding can quote names that users have chosen.
func literal(line string) string { return markup.Replace(display.Text(line)) }

func clip(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit-3], "") + "..."
}
