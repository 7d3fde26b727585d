package s3xml

import (
	"bufio"
	"encoding/xml"
	"errors"
	"io"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Size limits for request bodies.
const (
	maxBody    = 8 << 20 // 10,000 parts with checksums, or 1,000 keys of escaped characters
	MaxDeletes = 1000
	maxDepth   = 8
)

// Delete is the body of a DeleteObjects request.
type Delete struct {
	Quiet   bool
	Objects []ObjectIdentifier
}

// ObjectIdentifier is one object in a DeleteObjects request.
type ObjectIdentifier struct {
	Key       string
	VersionID string `xml:"VersionId"`

	// The remaining fields are optional preconditions for the deletion.
	ETag             string
	LastModifiedTime string
	Size             string
}

// ReadDelete reads the body of DeleteObjects.
func ReadDelete(r io.Reader) (*Delete, error) {
	var d Delete
	err := read(r, "Delete", func(x *xml.Decoder, e *xml.StartElement) error {
		switch e.Name.Local {
		case "Quiet":
			return x.DecodeElement(&d.Quiet, e)
		case "Object":
			if len(d.Objects) == MaxDeletes {
				return s3err.MalformedXML.With("the request has more than %d keys", MaxDeletes)
			}
			var o struct {
				ObjectIdentifier
				Unknown unknown `xml:",any"` // Ignoring a misspelled VersionId would delete the current object.
			}
			if err := x.DecodeElement(&o, e); err != nil {
				return err
			}
			d.Objects = append(d.Objects, o.ObjectIdentifier)
			return o.Unknown.check("Object")
		}
		return errElement(e.Name, "Delete")
	})
	if err == nil && len(d.Objects) == 0 {
		err = s3err.MalformedXML
	}
	return &d, err
}

// Part is one part in a CompleteMultipartUpload request.
type Part struct {
	PartNumber int
	ETag       string
	Checksums
}

// ReadComplete reads the body of CompleteMultipartUpload, whose number of parts must not exceed the limit argument.
func ReadComplete(r io.Reader, limit int) ([]Part, error) {
	var parts []Part
	err := read(r, "CompleteMultipartUpload", func(x *xml.Decoder, e *xml.StartElement) error {
		if e.Name.Local != "Part" {
			return errElement(e.Name, "CompleteMultipartUpload")
		}
		if len(parts) == limit {
			return s3err.MalformedXML.With("the request has more than %d parts", limit)
		}
		parts = append(parts, Part{})
		return x.DecodeElement(&parts[len(parts)-1], e)
	})
	if err == nil && len(parts) == 0 {
		err = s3err.MalformedXML.Because(errors.New("the request lists no parts"))
	}
	return parts, err
}

// NewBucket is the body of CreateBucket.
type NewBucket struct {
	Region string // Region is the LocationConstraint, which only policies use.
	Tags   []Tag
}

// ReadCreateBucket reads the body of CreateBucket, which may be empty. It accepts any region.
func ReadCreateBucket(r io.Reader) (b NewBucket, err error) {
	// The XML decoder skips text, so it would take the content of a misdirected upload for an empty body.
	body := bufio.NewReader(r)
	if _, err := body.Peek(1); errors.Is(err, io.EOF) {
		return b, nil
	}
	err = read(body, "CreateBucketConfiguration", func(x *xml.Decoder, e *xml.StartElement) error {
		switch e.Name.Local {
		case "Tags":
		case "LocationConstraint":
			return x.DecodeElement(&b.Region, e)
		case "Location", "Bucket":
			return refuseDirectoryBucket(x, e)
		default:
			return errElement(e.Name, "CreateBucketConfiguration")
		}
		var set struct{ Tag []Tag }
		err := x.DecodeElement(&set, e)
		b.Tags = append(b.Tags, set.Tag...)
		return err
	})
	return b, err
}

// refuseDirectoryBucket fails unless an element that describes a directory bucket is empty.
func refuseDirectoryBucket(x *xml.Decoder, start *xml.StartElement) error {
	var e struct {
		Child unknown `xml:",any"`
	}
	if err := x.DecodeElement(&e, start); err != nil || e.Child.XMLName.Local == "" {
		return err
	}
	return s3err.NotImplemented("a directory bucket (<" + start.Name.Local + ">)")
}

// read calls the given callback for every child of the root element. It fails with MalformedXML if
// the document is invalid. The cause is io.EOF if the body is empty.
func read(r io.Reader, root string, each func(*xml.Decoder, *xml.StartElement) error) error {
	limited := &io.LimitedReader{R: r, N: maxBody + 1}
	x := xml.NewTokenDecoder(&depthLimiter{in: xml.NewDecoder(limited)})
	err := walk(x, root, each)
	var known *s3err.Fault
	switch {
	case limited.N == 0:
		return s3err.MalformedXML.With("the XML body is larger than %d bytes", maxBody)
	case err == nil || errors.As(err, &known):
		return err
	}
	return s3err.MalformedXML.Because(err)
}

func walk(x *xml.Decoder, root string, each func(*xml.Decoder, *xml.StartElement) error) error {
	inside := false
	for {
		t, err := x.Token()
		if err != nil {
			return err
		}
		switch t := t.(type) {
		case xml.StartElement:
			if !inside && t.Name.Local != root {
				return s3err.MalformedXML.With("the root element must be %s", root)
			}
			if !inside {
				inside = true
				continue
			}
			if err := each(x, &t); err != nil {
				return err
			}
		case xml.EndElement:
			return nil // This is the root's end tag, because the callback consumes the children's end tags.
		}
	}
}

// depthLimiter rejects documents that are nested more deeply than any valid S3 request. The limit
// is needed because the decoder keeps all open elements in memory.
type depthLimiter struct {
	in    *xml.Decoder
	depth int
}

var errDeep = errors.New("the XML elements are nested too deeply")

// Token implements xml.TokenReader.
func (s *depthLimiter) Token() (xml.Token, error) {
	t, err := s.in.RawToken()
	switch t.(type) {
	case xml.StartElement:
		s.depth++
	case xml.EndElement:
		s.depth--
	}
	if s.depth > maxDepth {
		return nil, errDeep
	}
	return t, err
}
