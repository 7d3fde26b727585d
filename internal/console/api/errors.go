package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/operate/declare"
)

// problem describes why a request has failed.
type problem struct {
	Code    string   `json:"code"`
	Message string   `json:"message"`
	Field   string   `json:"field,omitempty"`
	Risks   []string `json:"risks,omitempty"`

	status int
}

func (p *problem) Error() string { return p.Message }

// failure is the body of every error response.
type failure struct {
	Error problem `json:"error"`
}

// codes holds the usual code of each status.
var codes = map[int]string{
	http.StatusBadRequest:            "invalid",
	http.StatusUnauthorized:          "unauthorized",
	http.StatusForbidden:             "forbidden",
	http.StatusNotFound:              "not_found",
	http.StatusMethodNotAllowed:      "method_not_allowed",
	http.StatusConflict:              "conflict",
	http.StatusPreconditionFailed:    "version_mismatch",
	http.StatusRequestEntityTooLarge: "too_large",
	http.StatusTooManyRequests:       "too_many_requests",
	http.StatusServiceUnavailable:    "unavailable",
}

// Fail writes the API's JSON error.
func Fail(w http.ResponseWriter, status int, message string) {
	fail(w, &problem{status: status, Message: message})
}

func fail(w http.ResponseWriter, err error) {
	var p problem
	if known, ok := errors.AsType[*problem](err); ok {
		p = *known
	} else {
		p.status, p.Message, p.Field = statusOf(err), foci.WithoutCommand(err), foci.FieldOf(err)
	}
	if f, ok := errors.AsType[*declare.FieldError](err); ok {
		p.Field = cmp.Or(f.Field, p.Field)
	}
	p.Code = cmp.Or(p.Code, codes[p.status], "internal")
	write(w, p.status, failure{p})
}

// invalid returns the error for an invalid field or query parameter.
func invalid(field, format string, args ...any) error {
	return &declare.FieldError{Field: field, Err: foci.Errorf(foci.Invalid, "%s", fmt.Sprintf(format, args...))}
}

func statusOf(err error) int {
	_, isAboutInput := errors.AsType[*declare.FieldError](err)
	switch kind := foci.KindOf(err); {
	case foci.IsTemporary(err):
		return http.StatusServiceUnavailable
	case kind == foci.Invalid, kind == foci.TooLarge:
		return http.StatusBadRequest
	case kind == foci.PreconditionFailed, kind == foci.Conflict:
		return http.StatusConflict
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return http.StatusServiceUnavailable
	case isAboutInput && (kind == foci.NotFound || kind == foci.Denied || kind == foci.Internal):
		return http.StatusBadRequest // A setting refers to a missing resource, or to an outside system that denies access.
	case kind == foci.NotFound:
		return http.StatusNotFound
	case kind == foci.Denied:
		return http.StatusForbidden
	case kind == foci.Internal:
		return http.StatusInternalServerError
	}
	return http.StatusServiceUnavailable
}
