package objmeta

import (
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// The maximum numbers of tags on an object and on a bucket.
const (
	MaxTags       = 10
	MaxBucketTags = 50
)

// ParseTags reads the tags of an object and checks S3's limits.
func ParseTags(text string) (url.Values, error) {
	tags, err := url.ParseQuery(text)
	if err != nil {
		return nil, s3err.InvalidTag.Because(err)
	}
	return tags, CheckTags(tags, MaxTags, "Object tags cannot be greater than 10")
}

// CheckTags validates tags. If there are more tags than the limit argument allows, it fails with limitMessage.
func CheckTags(tags url.Values, limit int, limitMessage string) error {
	count := 0
	for name, values := range tags {
		count += len(values)
		switch {
		case !validTag(name, 128) || name == "":
			return s3err.InvalidTag.With("The TagKey you have provided is invalid").About("TagKey", name)
		case len(values) > 1:
			return s3err.InvalidTag.With("Cannot provide multiple Tags with the same key")
		case !validTag(values[0], 256):
			return s3err.InvalidTag.With("The TagValue you have provided is invalid").About("TagKey", name).About("TagValue", values[0])
		}
	}
	if count > limit {
		return s3err.BadRequest.With("%s", limitMessage)
	}
	return nil
}

func validTag(text string, limit int) bool {
	return utf8.RuneCountInString(text) <= limit && !strings.ContainsFunc(text, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !unicode.IsSpace(r) && !strings.ContainsRune("_.:/=+-@", r)
	})
}
