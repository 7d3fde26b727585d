package blobfoci

import (
	"context"
	"net/url"
	"time"

	"gocloud.dev/blob"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Scheme is the scheme of URLs that this package opens: foci://BUCKET?remote=R. The parameter
// remote is required and may be repeated. The parameters cluster, credential (a file path),
// timeout and forward (auto, always or never) are optional; if one is repeated, its first value is used.
const Scheme = "foci"

func init() { blob.DefaultURLMux().RegisterBucket(Scheme, opener{}) }

// opener opens buckets by URL, and dials a separate client for each bucket.
type opener struct{}

// OpenBucketURL implements blob.BucketURLOpener.
func (opener) OpenBucketURL(ctx context.Context, u *url.URL) (*blob.Bucket, error) {
	cfg := client.Config{}
	for key, values := range u.Query() {
		value := values[0]
		switch key {
		case "remote":
			cfg.Remotes = values
		case "cluster":
			cfg.Cluster = value
		case "credential":
			cfg.Credential = value
		case "timeout":
			d, err := time.ParseDuration(value)
			if err != nil {
				return nil, foci.Errorf(foci.Invalid, "open bucket %v: timeout %q: want a duration such as 30s", u, value)
			}
			cfg.Timeout = d
		case "forward":
			if err := cfg.Forward.UnmarshalText([]byte(value)); err != nil {
				return nil, foci.Errorf(foci.Invalid, "open bucket %v: %w", u, err)
			}
		default:
			return nil, foci.Errorf(foci.Invalid, "open bucket %v: unknown parameter %q", u, key)
		}
	}
	if u.Path != "" && u.Path != "/" {
		return nil, foci.Errorf(foci.Invalid, "open bucket %v: a path is not supported, use blob.PrefixedBucket", u)
	}
	if err := foci.ValidateBucket(u.Host); err != nil {
		return nil, err
	}
	c, err := client.Dial(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return blob.NewBucket(&store{s: c.Session(client.SessionOptions{}), bucket: u.Host, close: c.Close}), nil
}
