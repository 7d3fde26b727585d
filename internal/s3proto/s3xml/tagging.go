package s3xml

import (
	"encoding/xml"
	"io"
	"maps"
	"net/url"
	"slices"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Tagging is a set of tags.
type Tagging struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ Tagging"`
	Tags    []Tag    `xml:"TagSet>Tag"`
}

// Tag is one tag in a [Tagging].
type Tag struct{ Key, Value string }

// NewTagging returns the response to GetObjectTagging.
func NewTagging(tags url.Values) *Tagging {
	t := new(Tagging)
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		t.Tags = append(t.Tags, Tag{key, tags.Get(key)})
	}
	return t
}

const maxTags = 1000 // parser limit; the limits of objects and buckets are lower

// ReadTagging reads the body of PutObjectTagging and PutBucketTagging.
func ReadTagging(r io.Reader) (url.Values, error) {
	tags := url.Values{}
	err := read(r, "Tagging", func(x *xml.Decoder, e *xml.StartElement) error {
		if e.Name.Local != "TagSet" {
			return errElement(e.Name, "Tagging")
		}
		var set struct {
			Tag     []Tag
			Unknown unknown `xml:",any"`
		}
		if err := x.DecodeElement(&set, e); err != nil {
			return err
		}
		if err := set.Unknown.check("TagSet"); err != nil {
			return err
		}
		if len(set.Tag) > maxTags {
			return s3err.MalformedXML.With("the request has more than %d tags", maxTags)
		}
		for _, t := range set.Tag {
			tags.Add(t.Key, t.Value)
		}
		return nil
	})
	return tags, err
}
