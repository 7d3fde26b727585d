package s3store

import (
	"cmp"
	"context"
	"encoding/xml"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/backoff"
)

const emptySHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

// fetchBackoff gives the upper bound of each pause between the attempts of [Store.Fetch].
var fetchBackoff = backoff.Policy{First: 200 * time.Millisecond, Max: 3200 * time.Millisecond}

// Fetch sends a GET or HEAD request for a bucket or an object, and returns the successful response as the store sent
// it. The caller must close the body. The key, the query and the header may be empty.
//
// minio-go addresses and signs the request. Its own calls interpret responses: they drop the XML elements that
// they do not know, decode metadata, and fail for an object whose Expires header is not a date.
func (s *Store) Fetch(ctx context.Context, method, bucket, key string, query url.Values, header http.Header) (*http.Response, error) {
	res, err := s.fetch(ctx, method, bucket, key, query, header)
	return res, s.Explain(err, strings.ToLower(method), bucket, key)
}

// fetch sends a request without a body, and repeats it while the store is down.
func (s *Store) fetch(ctx context.Context, method, bucket, key string, query url.Values, header http.Header) (*http.Response, error) {
	for attempt := 1; ; attempt++ {
		res, err := s.fetchOnce(ctx, method, bucket, key, query, header)
		if err == nil {
			res.Body = &download{res.Body, s, bucket, key}
			return res, nil
		}
		if attempt < s.attempts && Classify(err) == Down && storeWide[Code(err)] == "" {
			pause := fetchBackoff.Delay(attempt - 1)
			if wait.For(ctx, pause/2+rand.N(pause/2)) {
				continue
			}
			err = ctx.Err()
		}
		return nil, err
	}
}

func (s *Store) fetchOnce(ctx context.Context, method, bucket, key string, query url.Values, header http.Header) (*http.Response, error) {
	at, err := s.locate(ctx, bucket)
	if err != nil {
		return nil, err
	}
	at.url += s3utils.EncodePath(key)
	return s.sendSigned(ctx, method, at, query, header)
}

// MinIOAdmin makes one call of MinIO's administration API without retries, and returns the body of the response. The bucket
// selects the region of the signature.
func (s *Store) MinIOAdmin(ctx context.Context, bucket, call string, query url.Values) (io.ReadCloser, error) {
	at, err := s.locate(ctx, bucket)
	if err != nil {
		return nil, err
	}
	at.url = s.Client.EndpointURL().JoinPath("minio/admin/v3", call).String()
	res, err := s.sendSigned(ctx, http.MethodPost, at, query, nil)
	if err != nil {
		return nil, err
	}
	return res.Body, nil
}

// sendSigned sends a request without a body, and converts an error response to an error.
func (s *Store) sendSigned(ctx context.Context, method string, at location, query url.Values, header http.Header) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, at.url, nil)
	if err != nil {
		return nil, err
	}
	keys, err := s.Client.GetCreds()
	if err != nil {
		return nil, err
	}
	req.URL.RawQuery = s3utils.QueryEncode(query)
	maps.Copy(req.Header, header)
	req.Header.Set("X-Amz-Content-Sha256", emptySHA256)
	res, err := s.transport.RoundTrip(signer.SignV4WithServiceType(*req, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, at.region, cmp.Or(at.service, "s3")))
	if err != nil || res.StatusCode/100 == 2 {
		return res, err
	}
	defer res.Body.Close()
	var failure minio.ErrorResponse
	body, _ := io.ReadAll(io.LimitReader(res.Body, bufferSize)) // A response to HEAD has no body.
	if xml.Unmarshal(body, &failure) != nil {                   // The other services of AWS wrap the error in another element.
		_ = xml.Unmarshal(body, &struct{ Error *minio.ErrorResponse }{&failure})
	}
	failure.StatusCode, failure.Message = res.StatusCode, cmp.Or(failure.Message, http.StatusText(res.StatusCode))
	failure.Server = res.Header.Get("Server")
	return nil, failure
}

// location says where the requests for a bucket go.
type location struct {
	url     string // url ends with a slash.
	region  string
	service string // service is the name of the service in a signature. It is empty for S3.
}

// locate asks minio-go for the address of a bucket. The library reveals an address only as a presigned URL, which
// needs a key pair, so locate uses a client with a placeholder and drops the signature.
func (s *Store) locate(ctx context.Context, bucket string) (location, error) {
	if at, ok := s.locations.Load(bucket); ok {
		return at.(location), nil
	}
	region, err := s.Client.GetBucketLocation(ctx, bucket)
	if err != nil {
		return location{}, err
	}
	endpoint := s.Client.EndpointURL()
	offline, err := minio.New(endpoint.Host, &minio.Options{
		Creds: credentials.NewStaticV4("none", "none", ""), Secure: endpoint.Scheme == "https", Region: region, BucketLookup: s.lookup, Transport: s.transport,
	})
	if err != nil {
		return location{}, err
	}
	keepHost(offline)
	u, err := offline.Presign(ctx, http.MethodGet, bucket, "", time.Minute, nil)
	if err != nil {
		return location{}, err
	}
	u.RawQuery = ""
	at := location{url: strings.TrimSuffix(u.String(), "/") + "/", region: region}
	s.locations.Store(bucket, at)
	return at, nil
}
