package s3

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// healthChecks maps the path of each health check to its test. The paths below /minio are those of MinIO.
var healthChecks = map[string]func(*Server, context.Context) bool{
	"/healthz":                   (*Server).isLive,
	"/readyz":                    (*Server).isReady,
	"/minio/health/live":         (*Server).isLive,
	"/minio/health/ready":        (*Server).servesRequests,
	"/minio/health/cluster":      (*Server).servesRequests,
	"/minio/health/cluster/read": (*Server).servesRequests,
}

// healthTimeout limits each read of a health check. By default, a probe of Kubernetes fails after one second.
const healthTimeout = 400 * time.Millisecond

func (s *Server) isLive(context.Context) bool { return true }

func (s *Server) isReady(context.Context) bool {
	return s.cfg.Ready() && (s.cfg.Unready == nil || s.cfg.Unready() == "")
}

// servesRequests is like isReady, but also accepts an unready node that can read from a quorum. Applications wait for
// MinIO's checks before they start, and must not wait because one disk of a server has failed.
func (s *Server) servesRequests(ctx context.Context) bool {
	if s.isReady(ctx) {
		return true
	}
	if !s.cfg.Ready() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	_, err := s.s.Stat(ctx, reserved.Name(reserved.Marker, "")) // No bucket has this marker.
	return err == nil || foci.KindOf(err) == foci.NotFound
}

// healthCheck returns the test that an unsigned request asks for, or nil for any other request.
func (c *call) healthCheck() func(*Server, context.Context) bool {
	r := c.req.HTTP
	check := healthChecks[r.URL.Path]
	if check == nil || r.Method != http.MethodGet && r.Method != http.MethodHead || r.Header.Get("Authorization") != "" {
		return nil
	}
	for name := range r.URL.Query() {
		if name != "maintenance" && name != "deployment-type" { // Any other parameter may be a signature or an S3 call.
			return nil
		}
	}
	_, isHosted := c.hostBucket()
	if _, isSite := c.server.cfg.sites().Bucket(r.Host); isHosted || isSite {
		return nil
	}
	return check
}

// serveHealth responds to a health check with only a status. A check needs neither HTTPS nor the headers of a proxy.
//
// The path may also name a public object or bucket, whose readers must not get an empty response instead. If the bucket
// exists, serveHealth therefore serves the S3 request first, and responds with the health status only if that request
// fails.
func (c *call) serveHealth(check func(*Server, context.Context) bool) error {
	ctx := c.req.Context()
	if c.pathNamesBucket() {
		err := c.serveS3()
		if err == nil || c.req.W.Status != 0 || isResponseToReader(err) {
			return err
		}
		c.req.Refused = false
	}
	status := http.StatusOK
	switch {
	case c.req.HTTP.URL.Query().Get("maintenance") == "true": // A successful response would claim that it is safe to stop the node.
		status = http.StatusNotImplemented
	case !check(c.server, ctx):
		status = http.StatusServiceUnavailable
	}
	c.isHealthCheck = true
	c.req.W.Header().Set("Cache-Control", "no-store")
	c.req.W.WriteHeader(status)
	return nil
}

// pathNamesBucket reports whether the first element of the request's path is a bucket.
func (c *call) pathNamesBucket() bool {
	if !c.server.cfg.Ready() {
		return false
	}
	bucket, _, _ := strings.Cut(c.req.HTTP.URL.Path[1:], "/")
	ctx, cancel := context.WithTimeout(c.req.Context(), healthTimeout)
	defer cancel()
	return c.server.catalog.Exists(ctx, bucket)
}

// isResponseToReader reports whether an error is the response to a conditional or partial read of an object that
// exists.
func isResponseToReader(err error) bool {
	status := s3err.Of(err).Status
	return status == http.StatusNotModified || status == http.StatusPreconditionFailed || status == http.StatusRequestedRangeNotSatisfiable
}
