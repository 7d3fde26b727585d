package website

import (
	"fmt"
	"html"
	"net/http"
	"strconv"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Fail responds to an error with the redirect of a routing rule, the error document, or a page that names the error.
func (s *Site) Fail(err error) {
	f := s.Req.NoteFailure(err)
	if f.Status == http.StatusNotModified {
		s.Req.W.WriteHeader(f.Status)
		return
	}
	s.Req.W.Header().Set("X-Amz-Error-Code", f.Code)
	if !s.serving {
		s.sendErrorPage(f)
		return
	}
	if status, location := s.configuredRedirect(f.Status); status != 0 {
		s.redirect(status, location)
		return
	}
	if s.config.ErrorKey == "" || !isUnavailable(f) || !s.sendErrorDocument(f.Status) {
		s.sendErrorPage(f)
	}
}

// sendErrorDocument reports whether it has sent a response. The document may be missing or private.
func (s *Site) sendErrorDocument(status int) bool {
	for _, name := range readHeaders {
		s.Req.HTTP.Header.Del(name)
	}
	s.clearObjectHeaders()
	err := s.send(s.config.ErrorKey, status)
	if err != nil {
		s.Req.Log.Debug("a website's error document cannot be sent", "id", s.Req.ID, "bucket", s.Req.Bucket, "err", err)
		s.clearObjectHeaders()
	}
	s.SentErrorDocument = err == nil
	return s.SentErrorDocument
}

const errorPage = `<!DOCTYPE html>
<html>
<head><title>%[1]d %[2]s</title></head>
<body>
<h1>%[1]d %[2]s</h1>
<ul>
%[3]s</ul>
</body>
</html>
`

// sendErrorPage sends the built-in page for an error.
func (s *Site) sendErrorPage(f *s3err.Fault) {
	var items strings.Builder
	add := func(name, value string) { fmt.Fprintf(&items, "<li>%s: %s</li>\n", name, html.EscapeString(value)) }
	add("Code", f.Code)
	add("Message", f.Msg)
	if f.Code == s3err.NoSuchKey.Code {
		add("Key", s.Req.Key)
	}
	add("RequestId", s.Req.ID)
	page := fmt.Appendf(nil, errorPage, f.Status, http.StatusText(f.Status), items.String())

	h := s.Req.W.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'")
	h.Set("Content-Length", strconv.Itoa(len(page)))
	s.Req.W.WriteHeader(f.Status)
	if s.Req.HTTP.Method != http.MethodHead {
		_, _ = s.Req.W.Write(page) // This fails only if the client has disconnected.
	}
}
