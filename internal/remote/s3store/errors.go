package s3store

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
)

// Class says what an error means for the work that remains.
type Class uint8

// The classes of errors.
const (
	// OK is the class of nil.
	OK Class = iota
	// Down means that other keys would fail too. The store is unreachable, stalled, throttling or full, or it
	// rejects the key pair, or the bucket is missing. A write may have been applied.
	Down
	// Refused means that the store rejected this key or request. Other keys may succeed.
	Refused
	// NotFound means that the key, the version or the requested configuration does not exist.
	NotFound
	// PreconditionFailed means that the condition of a request did not hold. After a retry, the cause can be the
	// request's own first attempt.
	PreconditionFailed
	// Unsupported means that the store does not implement the call or one of its headers.
	Unsupported
	// Local means that the store is not at fault. The caller canceled the request, or the content of an upload
	// could not be read.
	Local
)

// localError is an error of the reader that supplies an upload.
type localError struct{ error }

func (e localError) Unwrap() error { return e.error }

// storeWide maps the error codes that concern the whole destination to their remedies.
var storeWide = map[string]string{
	"InvalidAccessKeyId": fixSecret, "SignatureDoesNotMatch": fixSecret, "ExpiredToken": fixSecret, "InvalidToken": fixSecret,
	"AuthorizationHeaderMalformed": fixRegion, "InvalidRegion": fixRegion, "PermanentRedirect": fixRegion,
	"RequestTimeTooSkewed": "synchronize the clocks",
	"NoSuchBucket":         "create the bucket, or correct its name",
	"AllAccessDisabled":    fixAccount, "AccountProblem": fixAccount,
	"QuotaExceeded": fixSpace, "XMinioAdminBucketQuotaExceeded": fixSpace, "XMinioStorageFull": fixSpace,
	"RequestTimeout": "", "SlowDown": "", "Throttling": "", "RequestLimitExceeded": "", "InternalError": "", "ServiceUnavailable": "",
}

const (
	fixSecret  = "store a valid key pair with foci destination set"
	fixRegion  = "correct the address or the region with foci destination set"
	fixAccount = "check the account at the store"
	fixSpace   = "free space at the store, or raise its quota"
)

// Classify returns the class of an error from a Store or from its minio-go client.
func Classify(err error) Class {
	var r minio.ErrorResponse
	switch {
	case err == nil:
		return OK
	case errors.As(err, new(localError)), errors.Is(err, context.Canceled):
		return Local
	case isUnsendable(err):
		return Refused
	case !errors.As(err, &r):
		return Down
	}
	_, wide := storeWide[r.Code]
	switch status := r.StatusCode; {
	case status == http.StatusNotImplemented, r.Code == "NotImplemented":
		return Unsupported
	case status == http.StatusPreconditionFailed, status == http.StatusNotModified, r.Code == "PreconditionFailed", r.Code == "ConditionalRequestConflict":
		return PreconditionFailed
	case wide, status >= 500, status/100 == 3, status == http.StatusTooManyRequests, status == http.StatusRequestTimeout, status == http.StatusUnauthorized:
		return Down
	case status == http.StatusNotFound && r.Code != "NoSuchUpload":
		return NotFound
	}
	return Refused
}

// IsUnsupported reports whether the response to a request for a subresource, such as tags, says that the store lacks that
// subresource. It accepts more error codes than the class [Unsupported]. The class omits those codes, because they have
// other meanings in a request for an object's content.
func IsUnsupported(err error) bool {
	return Classify(err) == Unsupported || slices.Contains([]string{"MethodNotAllowed", "UnsupportedOperation", "XNotImplemented"}, Code(err))
}

// IsFull reports whether the store has refused a write for lack of space or quota.
func IsFull(err error) bool {
	return storeWide[Code(err)] == fixSpace || statusCode(err) == http.StatusInsufficientStorage
}

// isUnsendable reports whether minio-go or package http refused to send a request because of its key or its
// metadata. These errors have no type.
func isUnsendable(err error) bool {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return strings.HasPrefix(err.Error(), "Object name ") || strings.HasPrefix(err.Error(), "net/http: invalid header field")
}

// Code returns the S3 error code of err, such as "NoSuchBucket". It returns "" if the store sent no code.
func Code(err error) string {
	var r minio.ErrorResponse
	errors.As(err, &r)
	return r.Code
}

// statusCode returns the HTTP status of err, or 0 if the store has not responded.
func statusCode(err error) int {
	r, _ := errors.AsType[minio.ErrorResponse](err)
	return r.StatusCode
}

// Error is a failed request. It is always the cause of a [foci.Error], whose kind follows from the class.
type Error struct{ cause error }

func (e *Error) Unwrap() error { return e.cause }

// maxReason limits the text that an error quotes from the store, in bytes.
const maxReason = 300

// Error returns the reason on one line, without control characters.
func (e *Error) Error() string {
	text := e.cause.Error()
	var r minio.ErrorResponse
	var u *url.Error
	switch {
	case errors.As(e.cause, &r) && r.Code != "":
		text = r.Code + ": " + strings.TrimSuffix(r.Error(), ".")
	case errors.As(e.cause, &u):
		text = u.Err.Error()
	}
	if len(text) > maxReason {
		text = strings.ToValidUTF8(text[:maxReason], "") + "…"
	}
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text)
}

// Explain turns an error of minio-go into a [foci.Error] that names the destination, the operation and a remedy.
// The result has the same class. The bucket and the key may be empty. Explain returns nil for nil, and returns an
// explained error unchanged.
func (s *Store) Explain(err error, op, bucket, key string) error {
	if err == nil || errors.As(err, new(*Error)) {
		return err
	}
	e := &foci.Error{Op: op, Where: "destination " + s.name, Err: &Error{err}, Fix: storeWide[Code(err)]}
	if bucket != "" {
		e.Where = "dest://" + s.name + "/" + foci.Clip(bucket)
	}
	if key != "" {
		e.Where += "/" + foci.Clip(key)
	}
	var r minio.ErrorResponse
	errors.As(err, &r)
	switch class := Classify(err); {
	case class == Local:
		return err
	case class == NotFound, r.Code == "NoSuchBucket":
		e.Kind, e.Msg = foci.NotFound, "not found"
	case class == PreconditionFailed:
		e.Kind, e.Msg = foci.PreconditionFailed, "the object has changed"
	case class == Unsupported:
		e.Kind, e.Msg = foci.Invalid, "the store does not support the request"
	case r.StatusCode == http.StatusForbidden, r.StatusCode == http.StatusUnauthorized:
		e.Kind, e.Msg = foci.Denied, "the store denied the request"
	case isUnsendable(err), strings.HasPrefix(err.Error(), "Bucket name "):
		e.Kind, e.Msg = foci.Invalid, "the request cannot be sent"
	case class == Refused:
		e.Kind, e.Msg = foci.Invalid, "the store refused the request"
	case r.StatusCode/100 == 3:
		e.Kind, e.Msg, e.Fix = foci.Unreachable, "the store sent a redirect, which Foci does not follow", fixRegion
	case errors.As(err, new(*tls.CertificateVerificationError)):
		e.Kind, e.Msg, e.Fix = foci.Unreachable, "the store's certificate is not trusted", "name its authority"
		e.Field, e.Command = "ca", "foci destination set "+s.name+" --ca FILE"
	default:
		e.Kind, e.Msg = foci.Unreachable, "the store is unavailable"
	}
	return e
}
