package s3store

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

// IsMinIO reports whether the store is MinIO or a fork, also behind a proxy that replaces the header Server. It sends one
// unsigned request to the administration API, which MinIO refuses in JSON. Other stores refuse it in XML, and no object can
// imitate a refusal.
func (s *Store) IsMinIO(ctx context.Context) (bool, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Client.EndpointURL().JoinPath("minio/admin/v3/info").String(), nil)
	if err != nil {
		return false, err
	}
	res, err := s.transport.RoundTrip(req)
	if err != nil {
		return false, s.Explain(err, "get", "", "")
	}
	defer res.Body.Close()
	var refusal struct{ Code string }
	_ = json.NewDecoder(io.LimitReader(res.Body, bufferSize)).Decode(&refusal) // Any other body leaves the code empty.
	return res.StatusCode == http.StatusForbidden && refusal.Code == "AccessDenied" || strings.HasPrefix(res.Header.Get("Server"), "MinIO"), nil
}

// MinIODocument reads a document of at most limit bytes from MinIO's administration API, without retries. Call it only
// for MinIO: any other store would interpret the path as an object in a bucket named minio, which a stranger may own.
func (s *Store) MinIODocument(ctx context.Context, call string, query url.Values, limit int64) ([]byte, error) {
	// The administration API accepts any region.
	at := location{url: s.Client.EndpointURL().JoinPath("minio/admin/v3", call).String(), region: "us-east-1"}
	res, err := s.sendSigned(ctx, http.MethodGet, at, query, nil)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(io.LimitReader(res.Body, limit+1))
	if int64(len(text)) > limit {
		return nil, fmt.Errorf("the response has more than %d bytes", limit)
	}
	return text, err
}
