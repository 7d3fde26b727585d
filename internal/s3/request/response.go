package request

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// SendXML sends an XML document.
func (r *Request) SendXML(status int, v any) error {
	body, err := xml.Marshal(v)
	if err != nil {
		return s3err.Internal.Because(err)
	}
	body = NameEntities(body)
	if r.committed {
		r.W.Status = status    // Metrics count the outcome, not the early 200.
		_, _ = r.W.Write(body) // This fails only if the client is gone.
		return nil
	}
	h := r.W.Header()
	h.Set("Content-Type", "application/xml")
	h.Del("Content-Length")
	if r.HTTP.Method != http.MethodHead {
		h.Set("Content-Length", strconv.Itoa(len(xml.Header)+len(body)))
	}
	r.W.WriteHeader(status)
	if r.HTTP.Method != http.MethodHead {
		_, _ = r.W.Write([]byte(xml.Header)) // This fails only if the client has disconnected.
		_, _ = r.W.Write(body)
	}
	return nil
}

// NameEntities writes the quotes and apostrophes in XML as AWS does, because some clients decode no numeric entities.
func NameEntities(text []byte) []byte {
	return bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("&#34;"), []byte("&quot;")), []byte("&#39;"), []byte("&apos;"))
}

// Fail logs err and sends it as an S3 error response.
func (r *Request) Fail(err error) {
	f := r.NoteFailure(err)
	if f.Status == http.StatusNotModified {
		r.W.WriteHeader(f.Status)
		return
	}
	_ = r.SendXML(f.Status, &s3xml.Error{Code: f.Code, Message: f.Msg, Details: r.details(f), Resource: r.HTTP.URL.Path, RequestID: r.ID})
}

// NoteFailure logs err and sets the headers of an error response. It returns the error that the client gets.
func (r *Request) NoteFailure(err error) *s3err.Fault {
	f, path := s3err.Of(err), r.HTTP.URL.Path
	if f.Status == http.StatusInternalServerError && foci.KindOf(err) == foci.OutcomeUnknown && errors.Is(r.HTTP.Context().Err(), context.Canceled) {
		f = s3err.RequestTimeout.Because(err) // The client has disconnected, and that has interrupted the write.
	}
	if f.Code == s3err.QuotaExceeded.Code && !r.Verified { // An anonymous uploader must not learn a tenant's usage.
		f = s3err.QuotaExceeded.Because(err)
	}
	err = loggable(err, f)
	if s3err.NamesToken(path) { // A client that escapes a presigned URL twice sends the query as a part of the path.
		path, err = s3err.Redact(path), errors.New(f.Code)
	}
	r.Log.Debug("s3", "id", r.ID, "client", r.ClientAddr(), "method", r.HTTP.Method, "path", path, "err", err)
	if f.Status == http.StatusServiceUnavailable {
		r.W.Header().Set("Retry-After", "1")
	}
	// A refusal by admission control is routine, and a warning for each would flood the log.
	routine := f == s3err.SlowDown || errors.Is(f, limit.ErrRateLimited)
	if f.Status >= http.StatusInternalServerError && f.Status != http.StatusNotImplemented && !routine {
		r.Log.Warn("an S3 request failed", "id", r.ID, "client", r.ClientAddr(), "method", r.HTTP.Method, "path", foci.Clip(path), "err", err)
	}
	return f
}

// details returns the extra elements of an error response. Like S3, it names the missing or
// conflicting resource, unless that resource may be the source of a copy.
func (r *Request) details(f *s3err.Fault) []s3err.Detail {
	if len(f.Details) > 0 || r.HTTP.Header.Get(CopySourceHeader) != "" {
		return f.Details
	}
	one := func(name, value string) []s3err.Detail {
		return []s3err.Detail{{XMLName: xml.Name{Local: name}, Value: value}}
	}
	switch f.Code {
	case s3err.NoSuchKey.Code:
		return one("Key", r.Key)
	case s3err.NoSuchUpload.Code, s3err.InvalidPartOrder.Code:
		return one("UploadId", r.Query.Get("uploadId"))
	case s3err.NoSuchBucket.Code, s3err.BucketNotEmpty.Code, s3err.BucketOwned.Code, s3err.InvalidBucketName.Code:
		return one("BucketName", r.Bucket)
	}
	return nil
}

// loggable returns err, or only its code if the message may quote a customer key. For example, the error
// for a POST policy quotes the condition that failed.
func loggable(err error, f *s3err.Fault) error {
	if strings.Contains(strings.ToLower(err.Error()), "customer-key") {
		return errors.New(f.Code)
	}
	return err
}
