package buckets

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// CORS applies a bucket's CORS rules to a request that has not been authenticated.
type CORS struct {
	Req     *request.Request
	Catalog *catalog.Catalog
	Ready   func() bool // Ready reports whether the gateway has a layout.
}

// Preflight handles a CORS preflight request. Such requests are not signed.
func (h CORS) Preflight() error {
	origin, method := h.Req.HTTP.Header.Get("Origin"), h.Req.HTTP.Header.Get("Access-Control-Request-Method")
	if origin == "" || method == "" {
		return s3err.BadRequest.With("Insufficient information. Origin request header needed.")
	}
	if !s3xml.IsCORSMethod(method) {
		return s3err.BadRequest.With("Invalid Access-Control-Request-Method: %.20s", method)
	}
	var headers []string
	for name := range strings.SplitSeq(h.Req.HTTP.Header.Get("Access-Control-Request-Headers"), ",") {
		if name == "" {
			continue
		}
		if !s3xml.IsHeader(strings.TrimPrefix(name, " ")) {
			return s3err.BadRequest.With(`Access-Control-Request-Headers "%.100s" contains invalid character.`, name)
		}
		headers = append(headers, strings.ToLower(strings.TrimSpace(name)))
	}
	rule := h.rule(origin, method, headers)
	if rule == nil {
		return h.forbidden(method)
	}
	header := h.Req.W.Header()
	if len(headers) > 0 {
		header.Set("Access-Control-Allow-Headers", strings.Join(headers, ", "))
	}
	if rule.MaxAgeSeconds > 0 {
		header.Set("Access-Control-Max-Age", strconv.Itoa(rule.MaxAgeSeconds))
	}
	h.allow(rule, origin)
	h.Req.W.WriteHeader(http.StatusOK)
	return nil
}

// forbidden returns the error for a preflight that no CORS rule allows. Because the request is
// unsigned, the error reveals only whether the bucket exists and whether it has CORS rules.
func (h CORS) forbidden(method string) error {
	if foci.ValidateBucket(h.Req.Bucket) == nil && !rights.IsReserved(h.Req.Bucket) && h.Ready() {
		if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
			return err
		}
	}
	f := s3err.AccessForbidden
	if v, err := h.Catalog.Setting(h.Req.Context(), h.Req.Bucket, catalog.CORS); err == nil && v == nil {
		f = f.With("CORSResponse: CORS is not enabled for this bucket.")
	}
	kind := "BUCKET"
	if h.Req.Key != "" {
		kind = "OBJECT"
	}
	return f.About("Method", method).About("ResourceType", kind)
}

// AddHeaders adds the CORS response headers if a rule allows the request's origin.
func (h CORS) AddHeaders(origin string) {
	if rule := h.rule(origin, h.Req.HTTP.Method, nil); rule != nil {
		h.allow(rule, origin)
	}
}

func (h CORS) allow(rule *s3xml.CORSRule, origin string) {
	header := h.Req.W.Header()
	if len(rule.AllowedOrigin) == 1 && rule.AllowedOrigin[0] == "*" {
		origin = "*"
	} else {
		header.Set("Access-Control-Allow-Credentials", "true")
	}
	header.Set("Access-Control-Allow-Origin", origin)
	header.Set("Access-Control-Allow-Methods", strings.Join(rule.AllowedMethod, ", "))
	exposed := rule.ExposeHeader
	if !slices.Contains(exposed, "ETag") {
		exposed = append(slices.Clip(exposed), "ETag") // Browser SDKs need the ETag for multipart uploads.
	}
	header.Set("Access-Control-Expose-Headers", strings.Join(exposed, ", "))
	header.Add("Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method")
}

// rule returns the bucket's first CORS rule that allows a request, or nil.
func (h CORS) rule(origin, method string, headers []string) *s3xml.CORSRule {
	if foci.ValidateBucket(h.Req.Bucket) != nil || rights.IsReserved(h.Req.Bucket) || !h.Ready() {
		return nil
	}
	v, err := h.Catalog.Setting(h.Req.Context(), h.Req.Bucket, catalog.CORS)
	if err != nil {
		return nil // The browser will retry.
	}
	all, _ := v.([]s3xml.CORSRule)
	for i := range all {
		if all[i].Allows(origin, method, headers) {
			return &all[i]
		}
	}
	return nil
}
