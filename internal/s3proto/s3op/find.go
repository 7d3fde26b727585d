package s3op

import (
	"net/http"
	"net/url"
	"strings"
)

// Level is the kind of resource that an operation addresses.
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
	Query  string // required query parameters, if any: "uploads", "list-type=2", "metrics&id"
	Header string // required header, if any
}

// Find returns the operation that a request invokes, or nil if none matches.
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
