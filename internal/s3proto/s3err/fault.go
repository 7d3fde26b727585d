// Package s3err defines the errors of the S3 API. Each has a code, an HTTP status and a message.
// Clients identify an error by its code, and decide whether to retry by its status.
package s3err

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"net/http"
	"regexp"
	"slices"
)

// Fault is an S3 error response.
type Fault struct {
	Code   string
	Status int
	Msg    string
	Err    error // the cause, which is logged and not sent; may be nil

	Details []Detail

	// Explanation tells administrators why the request was refused, and may be empty. It holds no secret. It can
	// name policies, so it is not sent to the client.
	Explanation string
	// outline is the message without its arguments, if [Fault.With] has formatted the message.
	outline string
}

// Detail is an extra XML element of an error response.
type Detail struct {
	XMLName xml.Name
	Value   string `xml:",chardata"`
}

// Error implements error.
func (f *Fault) Error() string {
	if f.Err != nil {
		return fmt.Sprintf("%s: %s: %v", f.Code, f.Msg, f.Err)
	}
	return f.Code + ": " + f.Msg
}

// Is reports whether other is the same kind of fault as f, ignoring the message and details.
func (f *Fault) Is(other error) bool {
	o, ok := other.(*Fault)
	return ok && o.Code == f.Code && o.Status == f.Status
}

// Unwrap returns the cause.
func (f *Fault) Unwrap() error { return f.Err }

// With returns a copy of f with a different message.
func (f *Fault) With(format string, args ...any) *Fault {
	more := *f
	more.Msg = fmt.Sprintf(format, args...)
	more.outline = format
	if format == "%s" || format == "%v" { // The outline would be only "...", so the general message is more useful.
		more.outline = cmp.Or(f.outline, f.Msg)
	}
	return &more
}

var formatVerbs = regexp.MustCompile(`%[.\d\[\]]*[a-z]`)

// Outline returns the message with "..." in place of each argument of [Fault.With]. Arguments often quote the request,
// and can therefore contain a secret.
func (f *Fault) Outline() string {
	return formatVerbs.ReplaceAllLiteralString(cmp.Or(f.outline, f.Msg), "...")
}

// Explained returns a copy of f with an explanation for administrators.
func (f *Fault) Explained(explanation string) *Fault {
	more := *f
	more.Explanation = explanation
	return &more
}

// Because returns a copy of f with err as its cause.
func (f *Fault) Because(err error) *Fault {
	more := *f
	more.Err = err
	return &more
}

// About returns a copy of f with one more detail.
func (f *Fault) About(name string, value any) *Fault {
	more := *f
	more.Details = append(slices.Clip(f.Details), Detail{xml.Name{Local: name}, fmt.Sprint(value)})
	return &more
}

// Argument returns an InvalidArgument error that names the argument and its value.
func Argument(name, value, format string, args ...any) *Fault {
	if NamesCustomerKey(name) || NamesToken(name) {
		value = Redacted
	}
	return InvalidArgument.With(format, args...).About("ArgumentName", name).About("ArgumentValue", value)
}

// Header returns a NotImplemented error for a header that asks for an unsupported feature.
func Header(name, why string) *Fault {
	return of("NotImplemented", http.StatusNotImplemented, "A header you provided implies functionality that is not implemented").About("Header", name).About("additionalMessage", why)
}

func of(code string, status int, msg string) *Fault {
	return &Fault{Code: code, Status: status, Msg: msg}
}

// NotImplemented returns a 501 error that names an unsupported S3 feature.
func NotImplemented(what string) *Fault {
	return of("NotImplemented", http.StatusNotImplemented, "").With("%s is not implemented", what)
}
