package s3op

import (
	"net/http"
	"net/url"
	"strings"
)

// Level is what a call is about.
type Level uint8

// The levels.
const (
	Service Level = iota
	Bucket
	Object
)

// Operation is one call of the S3 API.
type Operation struct {
	Name   string
	Method string
	Level  Level
	Query  string // a parameter that only this call has, or several: "uploads", "list-type=2", "metrics&id"; may be empty
	Header string // likewise
}

// Find returns the call that a request makes; nil if there is none.
func Find(r *http.Request, level Level, query url.Values) *Operation {
	for i := range All {
		if o := &All[i]; o.Method == r.Method && o.Level == level && o.matches(r, query) {
			return o
		}
	}
	return nil
}

func (o *Operation) matches(r *http.Request, query url.Values) bool {
	for parameter := range strings.SplitSeq(o.Query, "&") {
		name, value, valued := strings.Cut(parameter, "=")
		if name != "" && !query.Has(name) || valued && query.Get(name) != value {
			return false
		}
	}
	return o.Header == "" || r.Header.Get(o.Header) != ""
}
