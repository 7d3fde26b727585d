package objwrite

import (
	"errors"
	"maps"
	"net/http"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/lookup"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Resolve decides whether the plus signs in x-amz-copy-source are spaces, as in AWS, or literal, as some clients
// intend. It selects the key that exists, and fails if both keys exist. It ignores a key that the client may neither
// read nor list. It does nothing for other requests.
//
// Resolve replaces the header with an unambiguous value, and must run before the request is authorized. Policies, rate
// limits, the handler and the access log then all see the same key.
func (src *Sources) Resolve() error {
	if src.Req.Op.Header != request.CopySourceHeader {
		return nil
	}
	text := src.Req.HTTP.Header.Get(request.CopySourceHeader)
	literal, ambiguous := request.LiteralSource(text)
	spaced, id, err := request.ParseSource(text)
	if !ambiguous || err != nil {
		return nil // The handler reports a malformed source.
	}
	src.Req.HTTP.Header = maps.Clone(src.Req.HTTP.Header) // The request as received may share this header map.
	chosen, err := src.choose(spaced, literal, id)
	src.setSource(chosen, id)
	return err
}

func (src *Sources) setSource(n foci.Name, id string) {
	src.Req.HTTP.Header.Set(request.CopySourceHeader, request.FormatSource(n, id))
}

// choose selects the source of the copy. It returns one of the two names even together with an error.
func (src *Sources) choose(spaced, literal foci.Name, id string) (foci.Name, error) {
	readsSpaced, err := src.mayRead(spaced, id)
	if err != nil {
		return spaced, err
	}
	readsLiteral, err := src.mayRead(literal, id)
	switch {
	case err != nil:
		return spaced, err
	case !readsSpaced && !readsLiteral: // The denial must not reveal which key exists.
		return spaced, nil
	case !readsLiteral && !src.mayList(literal, id): // The response must not depend on whether a hidden key exists.
		return spaced, nil
	case !readsSpaced && !src.mayList(spaced, id):
		return literal, nil
	}
	// Consider even a key that the client may only list. Otherwise a request for that key would copy the other key.
	hasSpaced, err := src.exists(spaced, id)
	if err != nil {
		return spaced, err
	}
	hasLiteral, err := src.exists(literal, id)
	switch {
	case err != nil:
		return spaced, err
	case hasSpaced && hasLiteral:
		return spaced, s3err.Argument("x-amz-copy-source", literal.Key,
			"The copy source is ambiguous, because the key exists both with plus signs and with spaces. Write a plus sign as %%2B and a space as %%20.")
	case hasLiteral:
		return literal, nil
	case !hasSpaced && id == "" && src.Access.MayLearnOfAbsence(literal) != nil:
		return literal, nil // NoSuchKey for the key with spaces would reveal that the literal key is missing too.
	}
	return spaced, nil
}

// mayRead reports whether the client may read a source.
func (src *Sources) mayRead(n foci.Name, id string) (bool, error) {
	src.setSource(n, id) // A policy can test the header.
	err := src.Access.May(rights.Read, "GetObject", id, n.Bucket, n.Key)
	if errors.Is(err, s3err.AccessDenied) {
		return false, nil
	}
	return err == nil, err
}

// mayList reports whether the client can learn from a listing whether a source exists.
func (src *Sources) mayList(n foci.Name, id string) bool {
	op := "ListObjects"
	if id != "" {
		op = "ListObjectVersions"
	}
	return src.Access.MayList(n, op) == nil
}

// exists reports whether a key has a current object, or a version with the given ID.
func (src *Sources) exists(n foci.Name, id string) (bool, error) {
	_, err := src.Catalog.LookUp(src.Req.Context(), n, id)
	if _, marker := lookup.DeleteMarkerIn(err); marker {
		return id != "", nil
	}
	if err != nil && (foci.KindOf(err) == foci.NotFound || s3err.Of(err).Status == http.StatusNotFound) {
		return false, nil
	}
	return err == nil, err
}
