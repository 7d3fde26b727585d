// Package s3err defines the errors that S3 clients know: a code, an HTTP status and a
// message. Clients decide by the code, and retry by the status.
package s3err

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"slices"
)

// Fault is an error as S3 tells it.
type Fault struct {
	Code   string
	Status int
	Msg    string
	Err    error // the cause, which is logged and not sent; may be nil

	Details []Detail
}

// Detail is an element of the answer beside code and message.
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

// Is reports whether another error is the same fault, with any message and details.
func (f *Fault) Is(other error) bool {
	o, ok := other.(*Fault)
	return ok && o.Code == f.Code && o.Status == f.Status
}

// Unwrap returns the cause.
func (f *Fault) Unwrap() error { return f.Err }

// With returns the same fault with another message.
func (f *Fault) With(format string, args ...any) *Fault {
	more := *f
	more.Msg = fmt.Sprintf(format, args...)
	return &more
}

// Because returns the same fault with its cause.
func (f *Fault) Because(err error) *Fault {
	more := *f
	more.Err = err
	return &more
}

// About returns the same fault with one more detail.
func (f *Fault) About(name string, value any) *Fault {
	more := *f
	more.Details = append(slices.Clip(f.Details), Detail{xml.Name{Local: name}, fmt.Sprint(value)})
	return &more
}

// Argument says which argument is not valid, and why.
func Argument(name, value, format string, args ...any) *Fault {
	return InvalidArgument.With(format, args...).About("ArgumentName", name).About("ArgumentValue", value)
}

// Header says that a header asks for what is not done.
func Header(name, why string) *Fault {
	return of("NotImplemented", http.StatusNotImplemented, "A header you provided implies functionality that is not implemented.").About("Header", name).About("additionalMessage", why)
}

func of(code string, status int, msg string) *Fault {
	return &Fault{Code: code, Status: status, Msg: msg}
}

// NotImplemented says that Foci does not do something that S3 does, and names it.
func NotImplemented(what string) *Fault {
	return of("NotImplemented", http.StatusNotImplemented, what+" is not implemented")
}
