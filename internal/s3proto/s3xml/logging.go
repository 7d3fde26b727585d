package s3xml

import (
	"encoding/xml"
	"io"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// LoggingStatus is the response to GetBucketLogging.
type LoggingStatus struct {
	XMLName        xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ BucketLoggingStatus"`
	LoggingEnabled *Logging
}

// Logging says where a bucket's access logs go.
type Logging struct {
	TargetBucket string
	TargetPrefix string
	KeyFormat    *LogKeyFormat `xml:"TargetObjectKeyFormat"`
}

// LogKeyFormat selects the keys of log objects. Exactly one field is set.
type LogKeyFormat struct {
	Simple     *struct{} `xml:"SimplePrefix"`
	DateSource string    `xml:"PartitionedPrefix>PartitionDateSource,omitempty"`
}

// MarshalXML implements [xml.Marshaler]. The default encoding would send an empty PartitionedPrefix beside SimplePrefix.
func (f *LogKeyFormat) MarshalXML(x *xml.Encoder, start xml.StartElement) error {
	if f.Simple != nil {
		return x.EncodeElement(struct{ SimplePrefix struct{} }{}, start)
	}
	type plain LogKeyFormat
	return x.EncodeElement((*plain)(f), start)
}

// The values of LogKeyFormat.DateSource.
const (
	EventTime    = "EventTime"
	DeliveryTime = "DeliveryTime"
)

var loggingSchema = schema{
	"LoggingEnabled":        {"TargetBucket", "TargetPrefix", "TargetGrants", "TargetObjectKeyFormat"},
	"TargetGrants":          {},
	"TargetObjectKeyFormat": {"SimplePrefix", "PartitionedPrefix"},
	"SimplePrefix":          {},
	"PartitionedPrefix":     {"PartitionDateSource"},
}

// ReadLogging reads the body of PutBucketLogging. It returns nil if the body turns logging off.
func ReadLogging(r io.Reader) (l *Logging, err error) {
	err = read(r, "BucketLoggingStatus", func(x *xml.Decoder, start *xml.StartElement) (err error) {
		switch {
		case start.Name.Local != "LoggingEnabled":
			return errElement(start.Name, "BucketLoggingStatus")
		case l != nil:
			return s3err.MalformedXML.With("<BucketLoggingStatus> has more than one <LoggingEnabled>; remove all but one")
		}
		var e element
		if err := x.DecodeElement(&e, start); err != nil {
			return err
		}
		l, err = parseLogging(&e)
		return err
	})
	return l, err
}

func parseLogging(e *element) (*Logging, error) {
	if len(e.child("TargetGrants").children()) > 0 {
		return nil, s3err.NotImplemented("TargetGrants").With("Foci does not implement <TargetGrants>. Grant access to the logs with the target bucket's policy.")
	}
	if err := loggingSchema.check(e); err != nil {
		return nil, err
	}
	l := &Logging{TargetBucket: strings.TrimSpace(e.child("TargetBucket").text()), TargetPrefix: e.child("TargetPrefix").text()}
	format := e.child("TargetObjectKeyFormat")
	switch {
	case l.TargetBucket == "":
		return nil, s3err.MalformedXML.With("<LoggingEnabled> needs a <TargetBucket>; to turn logging off, send an empty <BucketLoggingStatus>")
	case format == nil:
		return l, nil
	case len(format.Children) != 1:
		return nil, s3err.MalformedXML.With("<TargetObjectKeyFormat> needs either <SimplePrefix> or <PartitionedPrefix>")
	case format.child("SimplePrefix") != nil:
		l.KeyFormat = &LogKeyFormat{Simple: new(struct{})}
		return l, nil
	}
	source := EventTime
	if given := format.child("PartitionedPrefix").child("PartitionDateSource"); given != nil {
		source = strings.TrimSpace(given.Text)
	}
	if source != EventTime && source != DeliveryTime {
		return nil, s3err.MalformedXML.With("<PartitionDateSource> must be EventTime or DeliveryTime, not %q", foci.Clip(source))
	}
	l.KeyFormat = &LogKeyFormat{DateSource: source}
	return l, nil
}
