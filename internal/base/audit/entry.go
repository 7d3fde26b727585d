package audit

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"
)

// The interfaces through which a request arrives.
const (
	Native  = "native"
	S3      = "s3"
	Console = "console"
	API     = "api" // the HTTP API for administration
	Metrics = "metrics"
	Process = "process" // the node itself: its start, its stop and signals
)

// The values of [Entry.Event].
const (
	EventChange  = "change"
	EventDenied  = "denied"
	EventShare   = "share"
	EventSession = "session"
	EventDropped = "dropped"
)

// Entry is one line of the log. Callers must not put a secret, a query string, a header or
// the content of an object in any field.
type Entry struct {
	// Time, Event and Outcome are set by the Log.
	Time    time.Time `json:"time"`
	Event   string    `json:"event"`
	Outcome string    `json:"outcome,omitempty"`

	Interface string `json:"interface,omitempty"`
	Action    string `json:"action,omitempty"`
	// Principal is the authenticated identity. It is empty if the requester has not proven one.
	Principal string `json:"principal,omitempty"`
	// Person is the name that an OpenID provider reports for the principal, such as an email address.
	Person string `json:"person,omitempty"`
	// AccessKey is the named or temporary access key that signed the request.
	AccessKey string `json:"access_key,omitempty"`
	// Claimed is an identity that the requester named but did not prove.
	Claimed string `json:"claimed,omitempty"`
	Address string `json:"address,omitempty"`
	// Relayed reports that Address belongs to the node that relayed the request.
	Relayed bool   `json:"relayed,omitempty"`
	Bucket  string `json:"bucket,omitempty"`
	Key     string `json:"key,omitempty"`
	// Request is the ID of an S3 request, or the version of a record.
	Request string `json:"request,omitempty"`
	Reason  string `json:"reason,omitempty"`
	// Detail holds the parameters of the action. It is encoded as JSON.
	Detail any `json:"detail,omitempty"`
	// Count is the number of lines that were dropped.
	Count uint64 `json:"count,omitempty"`
}

// Limits in bytes. An object's key fits in maxText.
const (
	maxText   = 1100
	maxDetail = 32 << 10
)

// signedQuery matches the secret parameters of a presigned URL. A client that escapes such a URL
// twice sends them as a part of the key.
var signedQuery = regexp.MustCompile(`(?i)((?:signature|security-token|identitytoken|customer-key)(?:=|%(?:25)*3d))[^&]*`)

// clean shortens a text and removes signatures from it.
func clean(text string) string {
	if len(text) > maxText {
		text = text[:maxText] + "…"
	}
	if strings.ContainsAny(text, "=%") {
		text = signedQuery.ReplaceAllString(text, "${1}REDACTED")
	}
	return text
}

// line encodes the entry as one line of JSON that is safe to print on a terminal.
func (e Entry) line() []byte {
	for _, text := range []*string{&e.Action, &e.Principal, &e.Person, &e.AccessKey, &e.Claimed, &e.Address, &e.Bucket, &e.Key, &e.Request, &e.Reason} {
		*text = clean(*text)
	}
	if e.Detail != nil {
		detail, err := json.Marshal(e.Detail)
		if err != nil || len(detail) > maxDetail {
			detail = []byte(`{"omitted":true}`)
		}
		e.Detail = json.RawMessage(detail)
	}
	text, _ := json.Marshal(e) // Only Detail could fail, and it is already encoded.
	if !slices.ContainsFunc(text, func(b byte) bool { return b >= unicode.MaxASCII }) {
		return append(text, '\n')
	}
	line := make([]byte, 0, len(text)+1)
	// Package json leaves DEL, the C1 controls and the bidirectional text controls unescaped.
	for _, r := range string(text) {
		if unicode.IsPrint(r) {
			line = append(line, string(r)...)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			line = fmt.Appendf(line, `\u%04x`, unit)
		}
	}
	return append(line, '\n')
}
