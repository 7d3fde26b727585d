// Package kubeapi sends JSON requests to the Kubernetes API with the service account of the pod.
//
// The package has no goroutines and no locks.
package kubeapi

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

const (
	accountDir     = "/var/run/secrets/kubernetes.io/serviceaccount"
	requestTimeout = time.Minute
	// maxErrorText is how much of a failed request's response becomes a part of the error, in bytes.
	maxErrorText = 1 << 10
)

// Client is a client of one API server.
type Client struct {
	URL   string
	Token string
	HTTP  *http.Client
}

// InPod returns a client with the service account of the pod that runs this process.
func InPod() (*Client, error) {
	token, tokenErr := os.ReadFile(filepath.Join(accountDir, "token"))
	authority, authorityErr := os.ReadFile(filepath.Join(accountDir, "ca.crt"))
	if err := errors.Join(tokenErr, authorityErr); err != nil {
		return nil, fmt.Errorf("cannot read the service account: %w (run this command in a pod that mounts its token)", err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority) // Without a certificate, every request fails.
	return &Client{
		URL:   "https://" + net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")),
		Token: string(bytes.TrimSpace(token)),
		HTTP:  &http.Client{Timeout: requestTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}},
	}, nil
}

// Do sends body, and decodes the response into result. Both may be nil. The body of a PATCH is a JSON merge patch. If the
// object does not exist, the error matches [fs.ErrNotExist].
func (c *Client) Do(ctx context.Context, method, path string, body, result any) error {
	var encoded bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&encoded).Encode(body); err != nil {
			return err
		}
	}
	q, err := http.NewRequestWithContext(ctx, method, c.URL+path, &encoded)
	if err != nil {
		return err
	}
	q.Header.Set("Authorization", "Bearer "+c.Token)
	q.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		q.Header.Set("Content-Type", "application/merge-patch+json")
	}
	r, err := c.HTTP.Do(q)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	switch {
	case r.StatusCode == http.StatusNotFound:
		return fmt.Errorf("%s %s: %w", method, path, fs.ErrNotExist)
	case r.StatusCode >= http.StatusMultipleChoices:
		text, _ := io.ReadAll(io.LimitReader(r.Body, maxErrorText)) // The status is enough.
		return fmt.Errorf("%s %s: %s: %q", method, path, r.Status, text)
	case result == nil:
		return nil
	}
	return json.NewDecoder(r.Body).Decode(result)
}
