package s3xml

import (
	"encoding/xml"
	"io"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// PublicAccessBlock is the response to GetPublicAccessBlock.
type PublicAccessBlock struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ PublicAccessBlockConfiguration"`
	iam.PublicAccessBlock
}

// ReadPublicAccessBlock reads the body of PutPublicAccessBlock. It refuses unknown and repeated
// elements, because a misspelled setting would leave the bucket open.
func ReadPublicAccessBlock(r io.Reader) (iam.PublicAccessBlock, error) {
	var b iam.PublicAccessBlock
	unset := map[string]*bool{
		"BlockPublicAcls": &b.BlockPublicAcls, "IgnorePublicAcls": &b.IgnorePublicAcls,
		"BlockPublicPolicy": &b.BlockPublicPolicy, "RestrictPublicBuckets": &b.RestrictPublicBuckets,
	}
	err := read(r, "PublicAccessBlockConfiguration", func(x *xml.Decoder, start *xml.StartElement) error {
		var e element
		if err := x.DecodeElement(&e, start); err != nil {
			return err
		}
		setting, value := unset[e.name()], strings.ToLower(strings.TrimSpace(e.Text))
		switch {
		case setting == nil:
			return s3err.MalformedXML.With("<%s> is unknown or repeated; check its spelling", foci.Clip(e.name()))
		case value != "true" && value != "false" || len(e.Children) > 0:
			return s3err.MalformedXML.With("<%s> must hold true or false", e.name())
		}
		*setting = value == "true"
		delete(unset, e.name())
		return nil
	})
	return b, err
}
