package s3

import (
	"cmp"
	"errors"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/s3/checksum"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
	"github.com/foci-store/foci/internal/s3/sigv4"
)

// preflight handles a CORS preflight request. Such requests are not signed.
func (c *call) preflight() error {
	origin, method := c.r.Header.Get("Origin"), c.r.Header.Get("Access-Control-Request-Method")
	if origin == "" || method == "" {
		return s3err.BadRequest.With("Insufficient information. Origin request header needed.")
	}
	if !s3xml.IsCORSMethod(method) {
		return s3err.BadRequest.With("Invalid Access-Control-Request-Method: %.20s", method)
	}
	var headers []string
	for name := range strings.SplitSeq(c.r.Header.Get("Access-Control-Request-Headers"), ",") {
		if name == "" {
			continue
		}
		if !s3xml.IsHeader(strings.TrimPrefix(name, " ")) {
			return s3err.BadRequest.With(`Access-Control-Request-Headers "%.100s" contains invalid character.`, name)
		}
		headers = append(headers, strings.ToLower(strings.TrimSpace(name)))
	}
	rule := c.rule(origin, method, headers)
	if rule == nil {
		return c.forbidden(method)
	}
	h := c.w.Header()
	if len(headers) > 0 {
		h.Set("Access-Control-Allow-Headers", strings.Join(headers, ", "))
	}
	if rule.MaxAgeSeconds > 0 {
		h.Set("Access-Control-Max-Age", strconv.Itoa(rule.MaxAgeSeconds))
	}
	c.allow(rule, origin)
	c.w.WriteHeader(http.StatusOK)
	return nil
}

// forbidden returns the error for a preflight that no CORS rule allows. Because the request is
// unsigned, the error reveals only whether the bucket exists and whether it has CORS rules.
func (c *call) forbidden(method string) error {
	if foci.ValidateBucket(c.bucket) == nil && !rights.IsReserved(c.bucket) && c.cfg.Ready() {
		if err := c.requireBucket(c.bucket); err != nil {
			return err
		}
	}
	f := s3err.AccessForbidden
	if v, err := c.setting(c.r.Context(), corsDocument, c.bucket); err == nil && v == nil {
		f = f.With("CORSResponse: CORS is not enabled for this bucket.")
	}
	kind := "BUCKET"
	if c.key != "" {
		kind = "OBJECT"
	}
	return f.About("Method", method).About("ResourceType", kind)
}

// addCORSHeaders adds the CORS response headers if a rule allows the request's origin.
func (c *call) addCORSHeaders(origin string) {
	if rule := c.rule(origin, c.r.Method, nil); rule != nil {
		c.allow(rule, origin)
	}
}

func (c *call) allow(rule *s3xml.CORSRule, origin string) {
	h := c.w.Header()
	if len(rule.AllowedOrigin) == 1 && rule.AllowedOrigin[0] == "*" {
		origin = "*"
	} else {
		h.Set("Access-Control-Allow-Credentials", "true")
	}
	h.Set("Access-Control-Allow-Origin", origin)
	h.Set("Access-Control-Allow-Methods", strings.Join(rule.AllowedMethod, ", "))
	exposed := rule.ExposeHeader
	if !slices.Contains(exposed, "ETag") {
		exposed = append(slices.Clip(exposed), "ETag") // Browser SDKs need the ETag for multipart uploads.
	}
	h.Set("Access-Control-Expose-Headers", strings.Join(exposed, ", "))
	h.Add("Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method")
}

// rule returns the bucket's first CORS rule that allows a request, or nil.
func (c *call) rule(origin, method string, headers []string) *s3xml.CORSRule {
	if foci.ValidateBucket(c.bucket) != nil || rights.IsReserved(c.bucket) || !c.cfg.Ready() {
		return nil
	}
	v, err := c.setting(c.r.Context(), corsDocument, c.bucket)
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

// maxForm and maxFields limit the total size and the number of a form's fields, excluding the file.
const (
	maxForm   = 20 << 10
	maxFields = 100
)

// postObject handles a browser form upload (POST policy). The signature is in the form's fields.
func (c *call) postObject() error {
	form, err := c.r.MultipartReader()
	if err != nil {
		if strings.HasPrefix(c.r.Header.Get("Content-Type"), "multipart/form-data") {
			return s3err.MalformedForm
		}
		return s3err.PreconditionFailed.About("Condition", "Bucket POST must be of the enclosure-type multipart/form-data")
	}
	fields, file, err := readForm(form)
	if err != nil {
		return err
	}
	if c.cfg.DisableSignatureV2 && sigv4.IsFormV2(fields) {
		c.refused = true
		return s3err.UnsupportedSignature
	}
	p, err := sigv4.ParsePolicy(fields, c.bucket, c.cfg.Now())
	if err != nil {
		c.refused = true
		return err
	}
	if p == nil {
		c.client = new(account.Client)
		return c.acceptForm(file, &sigv4.Policy{Max: -1}, fields)
	}
	if err := c.find(p.Claim.AccessKey); err != nil {
		return err
	}
	if err := p.Verify(c.client.Secrets); err != nil {
		return err
	}
	c.verified = true
	if err := c.cfg.Denied(c.client.Principal()); err != nil {
		return s3err.AccessDenied.Because(err)
	}
	return c.acceptForm(file, p, fields)
}

// acceptForm authorizes and stores the form of an authenticated or anonymous client.
func (c *call) acceptForm(file *multipart.Part, p *sigv4.Policy, fields map[string]string) error {
	c.key = fields["key"]
	if err := c.adoptFields(fields); err != nil {
		return err
	}
	if err := c.authorize(rights.Write); err != nil {
		return err
	}
	if err := c.refuseFileSystem(); err != nil {
		return err
	}
	if err := c.checkFields(); err != nil {
		return err
	}
	a, err := c.newObject()
	if err != nil {
		return err
	}
	return c.storeFile(file, p, a, fields)
}

// adoptFields turns the fields of a form, including its ACL and tags, into the headers of an
// equivalent PUT.
func (c *call) adoptFields(fields map[string]string) error {
	if err := c.useFormFields(fields); err != nil {
		return err
	}
	h := c.r.Header
	h.Set(aclHeader, cmp.Or(fields["x-amz-acl"], fields["acl"]))
	if fields["tagging"] == "" {
		return nil
	}
	tags, err := s3xml.ReadTagging(strings.NewReader(fields["tagging"]))
	if err != nil {
		return err
	}
	h.Set(taggingHeader, tags.Encode())
	_, err = objmeta.ParseTags(tags.Encode())
	return err
}

// readForm reads the form fields that precede the file. The file must be the form's last field.
func readForm(form *multipart.Reader) (map[string]string, *multipart.Part, error) {
	fields := map[string]string{}
	left := int64(maxForm)
	for range maxFields {
		part, err := form.NextPart()
		if errors.Is(err, io.EOF) {
			return nil, nil, s3err.InvalidArgument.With("POST requires exactly one file upload per request.")
		}
		if err != nil {
			return nil, nil, s3err.InvalidRequest.Because(err)
		}
		name := strings.ToLower(part.FormName())
		if name == "file" {
			return fields, part, expandFilename(fields, part.FileName(), left)
		}
		value, err := io.ReadAll(io.LimitReader(part, left+1))
		if err != nil {
			return nil, nil, s3err.IncompleteBody.Because(err)
		}
		if left -= int64(len(name) + len(value)); left < 0 {
			break
		}
		fields[name] = string(value)
	}
	return nil, nil, errFormTooLarge
}

var errFormTooLarge = s3err.InvalidRequest.With("Your POST request fields preceding the upload file were too large.")

// expandFilename replaces ${filename} in all fields, so that the policy tests the values that are stored.
// The fields may grow by at most room bytes.
func expandFilename(fields map[string]string, filename string, room int64) error {
	const variable = "${filename}"
	for name, value := range fields {
		if room -= int64(strings.Count(value, variable)) * int64(len(filename)-len(variable)); room < 0 {
			return errFormTooLarge
		}
		fields[name] = strings.ReplaceAll(value, variable, filename)
	}
	return nil
}

// storeFile stores the file of a form. The file's size is not known in advance.
func (c *call) storeFile(file io.Reader, p *sigv4.Policy, a *objmeta.Attributes, fields map[string]string) error {
	maxSize := int64(maxContent)
	if p.Max >= 0 {
		maxSize = min(maxSize, p.Max)
	}
	expected, err := formChecksums(c.r.Header)
	if err != nil {
		return err
	}
	ticket, err := c.budget.Upload(c.r.Context(), c.r.ContentLength, c.body)
	if err != nil {
		return err
	}
	defer ticket.Release()
	d := checksum.NewDigest(io.LimitReader(file, maxSize+1), expected.algorithm)
	d.Keep()
	res, err := c.store(d, -1, nil, a, func() error {
		switch {
		case d.Size > maxSize:
			return s3err.EntityTooLarge.About("ProposedSize", d.Size).About("MaxSizeAllowed", maxSize)
		case d.Size < p.Min:
			return s3err.EntityTooSmall.About("ProposedSize", d.Size).About("MinSizeAllowed", p.Min)
		case expected.md5 != "" && !d.MD5Is(expected.md5):
			return s3err.BadDigest
		case expected.sum != "" && expected.sum != d.Sum():
			return s3err.BadDigest.With("The %s you specified did not match the calculated checksum.", expected.algorithm)
		}
		a.Content = objmeta.ContentOf(d)
		return nil
	})
	if err != nil {
		return err
	}
	showNewVersion(c.w.Header(), res.VersionID)
	a.ShowSum(c.w.Header())
	c.showEncryption(res.Encryption, a.KMS)
	c.showNewExpiration(res.Version, a)
	return c.answerPost(a.ETag(&client.Info{Written: res.Version}), fields)
}

// answerPost sends the redirect or status that the form asks for.
func (c *call) answerPost(etag string, fields map[string]string) error {
	h := c.w.Header()
	h.Set("ETag", objmeta.Quoted(etag))
	location := c.base() + strings.TrimSuffix(c.r.URL.EscapedPath(), "/") + "/" + (&url.URL{Path: c.key}).EscapedPath()
	h.Set("Location", location)
	if to, err := url.Parse(cmp.Or(fields["success_action_redirect"], fields["redirect"])); err == nil && to.IsAbs() {
		q := to.Query()
		q.Set("bucket", c.bucket)
		q.Set("key", c.key)
		q.Set("etag", objmeta.Quoted(etag))
		to.RawQuery = q.Encode()
		h.Set("Location", to.String())
		c.w.WriteHeader(http.StatusSeeOther)
		return nil
	}
	switch fields["success_action_status"] {
	case "200":
		c.w.WriteHeader(http.StatusOK)
	case "201":
		return c.answer(http.StatusCreated, &s3xml.Posted{Location: location, Bucket: c.bucket, Key: c.key, ETag: objmeta.Quoted(etag)})
	default:
		c.w.WriteHeader(http.StatusNoContent)
	}
	return nil
}
