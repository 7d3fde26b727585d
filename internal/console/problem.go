package console

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/filesys/fsexport"
	"github.com/foci-store/foci/internal/s3/limit"
)

// problem is an error, described for the user.
type problem struct {
	Status            int
	Icon              string
	Title, Text, Hint string
}

// describe calls the package-level function [describe], and adapts the title and the hint to the viewer.
func (v *viewer) describe(err error) problem {
	p := describe(err)
	p.Text = v.errorText(err)
	if v.personal && foci.KindOf(err) == foci.Denied && p.Hint != "" {
		p.Title, p.Hint = "Your rights do not allow this", "Ask an administrator if you need access."
	}
	if v.restricted() && p.Hint == hintOverview {
		p.Title, p.Hint = "The service is not available", "Try again later."
	}
	return p
}

const hintOverview = "The overview shows which nodes are down."

func describe(err error) problem {
	p := problem{Status: http.StatusInternalServerError, Icon: "bad", Title: "The request failed", Text: err.Error()}
	switch kind := foci.KindOf(err); {
	case errors.Is(err, errCSRF):
		p.Status, p.Title = http.StatusForbidden, "The request was refused"
	case kind != foci.OutcomeUnknown && (errors.Is(err, foci.ErrLocked) || errors.Is(err, foci.ErrFileSystem)):
		p.Status, p.Icon, p.Title = http.StatusForbidden, "lock", "This data is protected"
	case errors.Is(err, fsexport.ErrChanged):
		p.Status, p.Icon, p.Title = http.StatusConflict, "warn", "The file has just changed"
	case errors.Is(err, fsexport.ErrUnavailable):
		p.Status, p.Title = http.StatusServiceUnavailable, "The export is not available"
	case errors.Is(err, limit.ErrRateLimited):
		p.Status, p.Icon, p.Title = http.StatusServiceUnavailable, "warn", "A rate limit was reached"
		p.Hint = "Try again in a few seconds."
	case kind == foci.Denied:
		p.Status, p.Icon, p.Title = http.StatusForbidden, "lock", "Your credential does not allow this"
		p.Hint = "The console has the rights of its credential. To use another one, run foci console --credential FILE."
	case kind == foci.Invalid:
		p.Status, p.Icon, p.Title = http.StatusBadRequest, "warn", "The request is not valid"
	case kind == foci.NotFound, kind == foci.Gone:
		p.Status, p.Icon, p.Title = http.StatusNotFound, "search", "Not found"
	case kind == foci.TooLarge:
		p.Status, p.Icon, p.Title = http.StatusRequestEntityTooLarge, "warn", "The request exceeds a limit"
	case kind == foci.Conflict, kind == foci.PreconditionFailed:
		p.Status, p.Icon, p.Title = http.StatusConflict, "warn", "The request conflicts with the current state"
	case kind == foci.OutcomeUnknown:
		p.Status, p.Title = http.StatusServiceUnavailable, "The outcome is unknown"
		p.Hint = "The change may have been applied. Check the result before you try again."
	case errors.Is(err, context.DeadlineExceeded),
		slices.Contains([]foci.Kind{foci.NoQuorum, foci.NoRoute, foci.Unreachable, foci.Stalled, foci.NotReady, foci.Busy, foci.Canceled}, kind):
		p.Status, p.Title = http.StatusServiceUnavailable, "The cluster did not respond"
		p.Hint = hintOverview
	}
	return p
}
