package bucketadmin

import (
	"bytes"
	"context"
	"reflect"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// CheckWebsite fails with Invalid if [SetWebsite] would refuse the configuration. It writes nothing, and needs no bucket.
func CheckWebsite(w *s3xml.Website) error {
	_, err := encodeWebsite(w)
	return err
}

// SetWebsite replaces a bucket's website configuration. It requires administrator rights, and fails with NotFound if the bucket does not exist.
func SetWebsite(ctx context.Context, s *client.Session, bucket string, w *s3xml.Website) error {
	if _, err := s.StatBucket(ctx, bucket); err != nil {
		return err
	}
	text, err := encodeWebsite(w)
	if err != nil {
		return err
	}
	return catalog.New(s, time.Now).Store(ctx, bucket, catalog.Website, text)
}

// encodeWebsite returns the record of a configuration that passes the checks of PutBucketWebsite.
func encodeWebsite(w *s3xml.Website) ([]byte, error) {
	text, err := w.Marshal()
	if err != nil {
		return nil, err
	}
	if len(text) > reserved.MaxSetting {
		return nil, foci.Errorf(foci.Invalid, "the website configuration is larger than %d bytes: shorten its rules", reserved.MaxSetting)
	}
	parsed, err := s3xml.ReadWebsite(bytes.NewReader(text))
	if err != nil {
		return nil, foci.Errorf(foci.Invalid, "the website configuration is invalid: %s", s3err.Of(err).Msg)
	}
	if len(w.Rules) == 0 {
		parsed.Rules = w.Rules // An empty list equals a nil list.
	}
	if !reflect.DeepEqual(parsed, w) {
		return nil, foci.Errorf(foci.Invalid, "the website configuration has characters that XML cannot represent: remove them")
	}
	return text, nil
}
