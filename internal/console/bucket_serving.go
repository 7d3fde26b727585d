package console

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3/throttle"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// shownSetting is the result of reading a setting. Value has no meaning unless Err is nil.
type shownSetting[T any] struct {
	Value T
	Err   error
}

// Denied reports whether the viewer may not read the setting.
func (s shownSetting[T]) Denied() bool { return foci.KindOf(s.Err) == foci.Denied }

// servingSettings holds the settings that decide how the S3 gateways serve a bucket. The settings page shows them
// read-only.
type servingSettings struct {
	Public  *publicAccessPage
	Website shownSetting[*s3xml.Website]
	Logging shownSetting[*accesslog.Setting]
	CORS    shownSetting[[]s3xml.CORSRule]
	Limit   shownSetting[throttle.Limit]
}

// serving reads the settings that the viewer may read. It returns nil for a bucket that S3 does not serve.
func (p *policy) serving(ctx context.Context, b *client.Bucket) *servingSettings {
	if b.Creating || b.FileSystem {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, detailTimeout)
	defer cancel()
	s := &servingSettings{Public: &publicAccessPage{Bucket: b}}
	s.Public.read(ctx, bucketPermissions(ctx, p.viewer, p.own, b.Name), new(optionalParts))

	denied := foci.Errorf(foci.Denied, "reading this setting needs the admin right")
	s.Website.Err, s.Logging.Err, s.CORS.Err, s.Limit.Err = denied, denied, denied, denied
	if p.viewer.personal || p.viewer.isAdmin() { // The nodes would refuse any other credential, and audit each refusal.
		buckets := p.buckets(ctx)
		s.Website.Value, s.Website.Err = buckets.Website(ctx, b.Name)
		s.Logging.Value, s.Logging.Err = buckets.Logging(ctx, b.Name)
		s.CORS.Value, s.CORS.Err = buckets.CORS(ctx, b.Name)
	}
	if p.viewer.isAdmin() { // S3 has no operation that reads a limit.
		s.Limit.Value, s.Limit.Err = throttle.Store{Session: p.own}.Get(ctx, throttle.Subject{Kind: throttle.Bucket, Name: b.Name})
	}
	return s
}
