package s3

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3/livetrace"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Limits on the strings of a watched request, in bytes. Longer strings are truncated.
const (
	maxWatchedName   = 256
	maxWatchedReason = 2048
)

// Watchers returns the watches that the command "foci requests" has started on this gateway.
func (s *Server) Watchers() *livetrace.Hub { return &s.watchers }

// tellWatchers passes a finished request to the watches of the command "foci requests". err is the request's result.
func (c *call) tellWatchers(began time.Time, err error) {
	r := &c.req
	if !r.Watched {
		return
	}
	e := r.AuditEntry("", nil) // The audit log's rules decide which identities are safe to show.
	l := &livetrace.Line{
		Time: began, Duration: time.Since(began), Request: r.ID, Address: e.Address, Operation: e.Action, Status: r.W.Status,
		User: watchedText(strings.TrimPrefix(cmp.Or(e.Principal, e.Claimed), "client/"), maxWatchedName), Unverified: e.Claimed != "",
		Bucket: watchedText(r.Bucket, maxWatchedName), Key: watchedText(r.Key, foci.MaxKeyLen),
	}
	code, reason := failureOf(r, err)
	l.Code, l.Reason = code, watchedText(reason, maxWatchedReason)
	c.server.watchers.Add(l)
}

// watchedText truncates a string and removes the secrets of a presigned URL that was escaped twice. The result is a copy,
// because a substring would keep the whole request line in memory.
func watchedText(text string, limit int) string {
	return strings.Clone(accesslog.RedactPath(text[:min(len(text), limit)]))
}

// failureOf returns the S3 code and the reason of a failed request. A DeleteObjects request counts as failed if any
// key could not be deleted.
func failureOf(r *request.Request, err error) (code, reason string) {
	if err != nil {
		f := s3err.Of(err)
		if f.Status == http.StatusNotModified {
			return "", ""
		}
		return f.Code, reasonOf(r, f)
	}
	for _, d := range r.Deletions {
		if d.Fault != nil {
			return d.Fault.Code, fmt.Sprintf("the first key that was not deleted is %q: %s", foci.Clip(d.Key), reasonOf(r, d.Fault))
		}
	}
	return "", ""
}

// reasonOf describes a failure without the values of the request's headers, parameters and form fields. It leaves
// out the fault's details, which can hold the signature and the canonical request.
func reasonOf(r *request.Request, f *s3err.Fault) string {
	if f.Explanation != "" {
		return f.Explanation
	}
	// The causes of these failures come from the cluster, such as a missing quorum, a quota or the deny list.
	ofServer := f.Status >= http.StatusInternalServerError && f.Status != http.StatusNotImplemented
	reason := f.Outline()
	if ofServer {
		reason = f.Msg
	}
	if f.Err != nil && (ofServer || f.Status == http.StatusForbidden && r.Verified) {
		reason += " (" + f.Err.Error() + ")"
	}
	return reason
}
