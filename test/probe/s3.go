package probe

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/foci-store/foci/internal/s3proto/sigv4"
)

// S3User is the key pair that foci user add prints with --json.
type S3User struct {
	AccessKey string `json:"access_key"`
	SecretKey string `json:"secret_key"`
}

// Call sends a signed request and returns the response. Any status but 200 is an error.
func (u S3User) Call(ctx context.Context, method, url string, body []byte) ([]byte, http.Header, error) {
	r, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	r.Close = true // Gateways are restarted between requests.
	sigv4.Sign(r, u.AccessKey, u.SecretKey, "", time.Now())
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	got, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, url, response.Status, got)
	}
	return got, response.Header, err
}
