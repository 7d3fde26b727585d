// Package website serves a bucket as a static website.
//
// A request to a site becomes an anonymous GetObject or HeadObject. [Site.Begin] discards the query and all headers
// that could carry credentials or select another operation. Each object that the response depends on is then
// authorized separately: the requested object, a folder's index document, and the error document.
//
// The gateway calls Begin, [Site.Load] and [Site.Serve], and passes any error to [Site.Fail].
// The package has no goroutines and no locks.
package website

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/lookup"
	"github.com/foci-store/foci/internal/s3/objects"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Site serves one request to a website.
type Site struct {
	Req     *request.Request
	Catalog *catalog.Catalog
	Access  *access.Checker
	Finder  *lookup.Finder
	Reads   objects.Reads

	// SentErrorDocument reports whether [Site.Fail] has responded with the site's error document.
	SentErrorDocument bool

	// path is the requested path without its first slash.
	path string
	// config is nil until Load has succeeded.
	config *s3xml.Website
	// serving reports whether Serve has run. Only errors from Serve select a routing rule or the error document.
	serving bool
}

var (
	// clientHeaders lists the headers that CORS rules and the conditions of policies test.
	clientHeaders = []string{"User-Agent", "Referer", "Origin", "Access-Control-Request-Method", "Access-Control-Request-Headers"}
	// readHeaders lists the headers that apply to the requested object, but not to the error document.
	readHeaders = []string{"Range", "If-Range", "If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since"}
)

// Begin turns the request into an anonymous read in the given bucket, or into a CORS preflight request.
func (s *Site) Begin(bucket string) error {
	s.Finder.Website = true
	r := s.Req
	r.Client, r.Query, r.HTTP.Header = new(account.Client), url.Values{}, http.Header{}
	for _, names := range [...][]string{clientHeaders, readHeaders} {
		for _, name := range names {
			if values, ok := r.Sent.Header[name]; ok {
				r.HTTP.Header[name] = values
			}
		}
	}
	if foci.ValidateBucket(bucket) != nil || rights.IsReserved(bucket) {
		return s3err.NoSuchWebsite
	}
	path, ok := strings.CutPrefix(r.HTTP.URL.Path, "/")
	if !ok {
		return s3err.InvalidURI
	}
	s.path, r.Bucket, r.Key = path, bucket, path
	switch r.HTTP.Method {
	case http.MethodGet, http.MethodHead:
		r.Op = s3op.Find(r.HTTP, s3op.Object, r.Query)
	case http.MethodOptions:
	default:
		r.W.Header().Set("Allow", "GET, HEAD, OPTIONS")
		return s3err.MethodNotAllowed
	}
	return nil
}

// Load reads the site's configuration. A missing bucket gets the same error as a bucket without a website.
func (s *Site) Load() error {
	config, err := s.Catalog.Website(s.Req.Context(), s.Req.Bucket)
	if err != nil {
		return err
	}
	if config == nil {
		return s3err.NoSuchWebsite
	}
	s.config = config
	return nil
}

// Serve responds to a GET or HEAD with a redirect or an object.
func (s *Site) Serve() error {
	s.serving = true
	isFolder := s.path == "" || strings.HasSuffix(s.path, "/")
	if isFolder {
		s.Req.Key = s.path + s.config.IndexSuffix
	}
	if status, location := s.configuredRedirect(0); status != 0 {
		// As in AWS, the configuration's redirects need no Allow, because they depend on no object. A Deny still
		// applies. A site that redirects everything has no index suffix. A request for its root still needs a key, so
		// that a Deny on "bucket/*" matches the request.
		name := foci.Name{Bucket: s.Req.Bucket, Key: cmp.Or(s.Req.Key, "index.html")}
		if err := s.Access.NotDeniedOn("GetObject", "", name, new(objmeta.Attributes)); err != nil {
			return err
		}
		s.redirect(status, location)
		return nil
	}
	err := s.send(s.Req.Key, 0)
	if isFolder || !isUnavailable(err) {
		return err
	}
	// Private and missing objects both reach this point, so the redirect does not reveal whether the object exists.
	switch indexErr := s.stat(s.path + "/" + s.config.IndexSuffix); {
	case indexErr == nil:
		s.redirect(http.StatusFound, localPath(escapeKey(s.path)+"/")+s.query())
		return nil
	case s3err.Of(indexErr).Status >= http.StatusInternalServerError:
		return indexErr // The folder may exist.
	}
	return err
}

// isUnavailable reports whether err means that an object is missing or private.
func isUnavailable(err error) bool {
	if err == nil {
		return false
	}
	status := s3err.Of(err).Status
	return status == http.StatusForbidden || status == http.StatusNotFound
}

// authorize fails unless anonymous clients may read the request's key.
func (s *Site) authorize() error {
	switch {
	case len(s.Req.Key) > foci.MaxKeyLen:
		return s3err.KeyTooLong
	case foci.ValidateKey(s.Req.Key) != nil:
		return s3err.InvalidURI
	}
	if err := s.Access.Authorize(rights.Read); err != nil {
		return s.Finder.RevealAbsence(s.Req.Name(), "", err)
	}
	return nil
}

// useKey makes the request address another key until the returned function is called.
func (s *Site) useKey(key string) (restore func()) {
	requested := s.Req.Key
	s.Req.Key = key
	return func() { s.Req.Key = requested }
}

// stat fails unless an object exists and anonymous clients may read it.
func (s *Site) stat(key string) error {
	defer s.useKey(key)()
	defer s.clearObjectHeaders()
	if err := s.authorize(); err != nil {
		return err
	}
	_, _, err := s.Finder.Stat("")
	return err
}

// send responds with an object, or with the object's own redirect. A status other than 0 replaces the status 200.
func (s *Site) send(key string, status int) error {
	defer s.useKey(key)()
	if err := s.authorize(); err != nil {
		return err
	}
	reads := s.Reads
	reads.Redirects, reads.Status = true, status
	read := reads.Get
	if s.Req.HTTP.Method == http.MethodHead {
		read = reads.Head
	}
	err := read()
	if to, ok := errors.AsType[objects.Redirect](err); ok {
		s.redirect(http.StatusMovedPermanently, string(to))
		return nil
	}
	return err
}

// clearObjectHeaders removes the response headers that a lookup has set to describe its object.
func (s *Site) clearObjectHeaders() {
	for _, name := range [...]string{"X-Amz-Version-Id", "Content-Range"} {
		s.Req.W.Header().Del(name)
	}
}
