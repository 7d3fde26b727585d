package notify

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/transport/network"
)

// maxResponse limits both the headers and the body that are read from a webhook's response, in bytes.
const maxResponse = 64 << 10

// webhook posts each event to a URL, and signs the request as the Standard Webhooks specification describes.
type webhook struct {
	url string // url is a secret.
	key []byte
	// authorization is the value of the Authorization header, or empty.
	authorization string
	// transport is used without an [http.Client], so no redirect is ever followed.
	transport *http.Transport
}

func newWebhook(d *destination.Opened) *webhook {
	return &webhook{url: cmp.Or(d.Secret.URL, d.Address), key: signingKey(d.Secret.SigningKey), authorization: d.Secret.Authorization, transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: network.DialWithin(d.Network, sendTimeout),
		TLSClientConfig: d.TLS(), TLSHandshakeTimeout: sendTimeout,
		MaxConnsPerHost: runner.Concurrency, MaxIdleConnsPerHost: runner.Concurrency, IdleConnTimeout: 30 * time.Second,
		MaxResponseHeaderBytes: maxResponse, DisableCompression: true,
	}}
}

// signingKey decodes a secret of the form whsec_BASE64, as the libraries of Standard Webhooks do. Any other secret
// is the key itself.
func signingKey(secret string) []byte {
	if encoded, ok := strings.CutPrefix(secret, "whsec_"); ok {
		if key, err := base64.StdEncoding.DecodeString(encoded); err == nil {
			return key
		}
	}
	return []byte(secret)
}

func signature(key []byte, id, timestamp string, body []byte) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(id + "." + timestamp + "."))
	mac.Write(body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

func (h *webhook) send(ctx context.Context, id string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, h.url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	timestamp := strconv.FormatInt(time.Now().Unix(), 10)
	req.Header = http.Header{
		"Content-Type": {"application/json"}, "User-Agent": {"Foci"},
		"Webhook-Id": {id}, "Webhook-Timestamp": {timestamp}, "Webhook-Signature": {signature(h.key, id, timestamp, body)},
		// This header also lets the transport repeat a request if the server has just closed an idle connection.
		"Idempotency-Key": {id},
	}
	if h.authorization != "" {
		req.Header.Set("Authorization", h.authorization)
	}
	res, err := h.transport.RoundTrip(req)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("the webhook did not respond within %v; it must respond first and do slow work afterwards", sendTimeout)
	case err != nil && quotesResponse(err):
		return errors.New("the webhook's response is malformed; check the scheme and the port of its address")
	case err != nil:
		return fmt.Errorf("cannot reach the webhook: %w", err)
	}
	defer res.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(res.Body, maxResponse)) // Only the status counts. Reading the body keeps the connection usable.
	err = statusError(res.StatusCode)
	if pause := retryAfter(res, time.Now()); pause > 0 {
		return runner.Throttled(fmt.Errorf("%w, and asked for a pause of %v", err, pause), pause)
	}
	return err
}

// maxPause limits the pause that a webhook can request, so that one wrong header cannot stop a job for days.
const maxPause = time.Hour

// retryAfter returns the pause that an overloaded receiver has requested, or 0. The header holds seconds or a date.
func retryAfter(res *http.Response, now time.Time) time.Duration {
	if res.StatusCode != http.StatusTooManyRequests && res.StatusCode != http.StatusServiceUnavailable {
		return 0
	}
	value := res.Header.Get("Retry-After")
	if date, err := http.ParseTime(value); err == nil {
		return min(max(date.Sub(now), 0), maxPause).Round(time.Second)
	}
	seconds, _ := strconv.ParseUint(value, 10, 32) // The result is 0 for a malformed number, and the maximum for a huge number.
	return min(time.Duration(seconds)*time.Second, maxPause)
}

// quotesResponse reports whether an error of net/http holds a part of a malformed response, which may repeat the URL.
// Such errors have no type of their own.
func quotesResponse(err error) bool {
	return strings.Contains(err.Error(), "malformed HTTP") || strings.Contains(err.Error(), "malformed MIME")
}

// Reach connects to a webhook as a delivery would, and verifies its certificate. Reach sends no request, because a receiver
// may pass every request on to a person.
func Reach(ctx context.Context, d *destination.Opened) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	h := newWebhook(d)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, h.url, http.NoBody)
	if err != nil {
		return err
	}
	h.transport.MaxConnsPerHost = 0 // With a limit, net/http panics when a connection of NewClientConn closes.
	// NewClientConn would choose the proxy from a URL without the port, but an entry in NO_PROXY may include the port.
	h.transport.Proxy = func(*http.Request) (*url.URL, error) { return http.ProxyFromEnvironment(req) }
	conn, err := h.transport.NewClientConn(ctx, req.URL.Scheme, net.JoinHostPort(req.URL.Hostname(), req.URL.Port()))
	if err != nil {
		return fmt.Errorf("cannot reach the webhook: %w", err)
	}
	_ = conn.Close() // Nothing was sent.
	return nil
}

// statusError returns the error for a webhook's HTTP status, or nil. It quotes no text of the receiver, which
// could repeat a secret.
func statusError(status int) error {
	err := errors.New(strings.TrimSpace(fmt.Sprintf("the webhook responded with %d %s", status, http.StatusText(status))))
	switch {
	case status/100 == 2:
		return nil
	case status/100 == 3:
		return fmt.Errorf("%w, and redirects are not followed; set the destination's address to the final URL", err)
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return fmt.Errorf("%w; check that the receiver has the destination's signing key and a correct clock, and that the secret has any Authorization header that the receiver needs", err)
	case status == http.StatusBadRequest, status == http.StatusRequestEntityTooLarge, status == http.StatusUnprocessableEntity:
		return runner.Refused(err)
	}
	return err
}

// Close implements [sender].
func (h *webhook) Close() error {
	h.transport.CloseIdleConnections()
	return nil
}
