// Package kubeapi makes the few calls to the Kubernetes API that a pod of the Helm chart needs. It authenticates with
// the pod's service account.
//
// Errors have the kind NotFound for a missing object, Denied for a missing permission, Conflict for an object that
// another process has changed first, and Unreachable for any other failure.
//
// The package has no goroutines and no locks of its own.
package kubeapi

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/transport/network"
)

const (
	timeout     = 10 * time.Second // timeout limits one request.
	maxResponse = 16 << 20         // maxResponse limits the body of a response, in bytes.
	maxFile     = 1 << 20          // maxFile limits the files of the service account, in bytes.
)

// Client calls the API server within the pod's namespace. It is safe for concurrent use.
type Client struct {
	server, namespace string
	dir               string // dir holds the files of the service account.
	tls               *tls.Config
	http              *http.Client
}

// New returns a client for the API server that the pod's environment names. The directory holds the service account's
// files token, ca.crt and namespace. Requests use the network nw, or the operating system's network if nw is nil.
// [Client.Exec] always uses the operating system's network.
func New(dir string, getenv func(string) string, nw network.Network) (*Client, error) {
	host, port := getenv("KUBERNETES_SERVICE_HOST"), getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, &foci.Error{
			Kind: foci.Invalid, Msg: "KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set, so this process is not in a pod",
			Fix: "install the Helm chart, or run foci container",
		}
	}
	c := &Client{server: "https://" + net.JoinHostPort(host, port), dir: dir}
	authority, err := c.readFile("ca.crt")
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(authority)) {
		return nil, foci.Errorf(foci.Invalid, "%s has no certificate", filepath.Join(dir, "ca.crt"))
	}
	c.tls = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	c.http = &http.Client{
		Timeout:       timeout,
		Transport:     &http.Transport{DialContext: network.OrOS(nw).Dial, TLSClientConfig: c.tls, IdleConnTimeout: timeout},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	c.namespace, err = c.readFile("namespace")
	return c, err
}

func (c *Client) readFile(name string) (string, error) {
	text, err := files.ReadTextFile(files.OS(), filepath.Join(c.dir, name), maxFile)
	if err != nil {
		return "", &foci.Error{Kind: foci.Invalid, Msg: "the pod's service account cannot be read", Err: err, Fix: "let Kubernetes mount the service account's token in the pod"}
	}
	return strings.TrimSpace(string(text)), nil
}

// request is one call of the API.
type request struct {
	method, path string
	accept       string // accept is the media type of the response. Empty means plain JSON.
	contentType  string
	body         any // body is encoded as JSON, unless it is nil.
}

// call sends a request, and decodes the response into result.
func (c *Client) call(ctx context.Context, q request, result any) error {
	token, err := c.readFile("token") // The kubelet replaces the token before it expires.
	if err != nil {
		return err
	}
	var body []byte
	if q.body != nil {
		if body, err = json.Marshal(q.body); err != nil {
			return err
		}
	}
	r, err := http.NewRequestWithContext(ctx, q.method, c.server+q.path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	for name, value := range map[string]string{"Authorization": "Bearer " + token, "Accept": q.accept, "Content-Type": q.contentType} {
		if value != "" {
			r.Header.Set(name, value)
		}
	}
	response, err := c.http.Do(r)
	if err == nil {
		defer response.Body.Close()
		body, err = files.Read(response.Body, maxResponse)
	}
	if err != nil {
		return &foci.Error{Kind: foci.Unreachable, Msg: "the Kubernetes API does not respond", Err: err, Fix: "check that no network policy blocks the pod's access to the API server"}
	}
	return decode(response.StatusCode, body, result)
}

// decode decodes the body of a successful response into result, and turns any other response into an error.
func decode(status int, body []byte, result any) error {
	if status/100 == 2 {
		if json.Unmarshal(body, result) != nil { // The JSON error is dropped because it might quote a secret.
			return foci.Errorf(foci.Unreachable, "the response of the Kubernetes API is not the expected JSON")
		}
		return nil
	}
	var failure struct {
		Message string `json:"message"`
	}
	_ = json.Unmarshal(body, &failure) // A proxy's response has no message.
	kind := foci.Unreachable
	switch status {
	case http.StatusNotFound:
		kind = foci.NotFound
	case http.StatusUnauthorized, http.StatusForbidden:
		kind = foci.Denied
	case http.StatusConflict:
		kind = foci.Conflict
	}
	return foci.Errorf(kind, "the Kubernetes API responds with status %d: %.400q", status, failure.Message)
}
