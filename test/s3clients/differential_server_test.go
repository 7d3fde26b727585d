package s3clients

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/smithy-go/encoding/httpbinding"

	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// minioRelease is the release of MinIO that the list of deviations describes.
const minioRelease = "RELEASE.2025-01-20T14-49-07Z"

// startMinIO starts a MinIO server on the loopback interface, and returns its address and key pair.
func startMinIO(t *testing.T) (string, keys) {
	dir := t.TempDir()
	if version := program(t, dir, "minio", "--version"); !strings.Contains(version, minioRelease) {
		stop := t.Skipf
		if os.Getenv("CI") != "" {
			stop = t.Fatalf
		}
		stop("the test needs MinIO %s, but found %s", minioRelease, version)
	}
	addr, k := testports.Addr(t), keys{"differential", "differential-secret"}
	var log bytes.Buffer
	c := exec.Command("minio", "server", "--quiet", "--address", addr, filepath.Join(dir, "data"))
	c.Env = []string{
		"HOME=" + dir, "MINIO_ROOT_USER=" + k.AccessKey, "MINIO_ROOT_PASSWORD=" + k.SecretKey,
		"MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off",
		"MINIO_KMS_SECRET_KEY=default:" + checksumOf("SHA256", "a master key"),
		"MINIO_CI_CD=on", // Otherwise MinIO rejects a directory on the root disk and reserves gigabytes of memory.
	}
	c.Stdout, c.Stderr = &log, &log
	must(t, c.Start())
	t.Cleanup(func() {
		_ = c.Process.Kill() // This fails only if MinIO has exited.
		if err := c.Wait(); t.Failed() {
			t.Logf("MinIO ended with %q, and its last output was: %s", err, log.Bytes()[max(0, log.Len()-1500):])
		}
	})
	testwait.Until(t, patience, "MinIO starts", func() error {
		res, err := http.Get("http://" + addr + "/minio/health/cluster")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if res.StatusCode != http.StatusOK {
			return fmt.Errorf("status %d", res.StatusCode)
		}
		return nil
	})
	return addr, k
}

// request is an S3 request that can be sent to either server. Its query, headers and XML body may
// contain symbols in braces, which each server replaces with its own values:
//
//   - {v7}, {u7} and {t7} are the version ID, upload ID and continuation token that step 7 returned.
//   - {etag} and {modified} are the ETag and the modification time of subject.
type request struct {
	op, method  string
	bucket, key string
	query       url.Values
	header      http.Header
	body        string
	// subject is a HeadObject of the object that the conditional headers test.
	subject *request
}

func newRequest(op, method, bucket, key string, query ...string) *request {
	r := &request{op: op, method: method, bucket: bucket, key: key, query: url.Values{}, header: http.Header{}}
	for _, q := range query {
		name, value, _ := strings.Cut(q, "=")
		r.query.Set(name, value)
	}
	return r
}

// String returns the request in one line. The conditions of deviations match this text.
func (r *request) String() string {
	text := fmt.Sprintf("%s /%s/%s", r.method, r.bucket, r.key)
	for _, name := range slices.Sorted(maps.Keys(r.query)) {
		text += fmt.Sprintf(" ?%s=%s;", name, r.query.Get(name))
	}
	for _, name := range slices.Sorted(maps.Keys(r.header)) {
		text += fmt.Sprintf(" %s: %s;", strings.ToLower(name), strings.Join(r.header[name], "|"))
	}
	if strings.HasPrefix(r.body, "<") {
		text += " " + r.body
	}
	return text
}

// s3Server is one of the two servers that the differential test compares.
type s3Server struct {
	t    *testing.T
	addr string
	pair keys
	// values maps symbols to this server's IDs and tokens. symbols is the inverse map.
	values, symbols map[string]string
}

// rawClient neither decompresses responses nor follows redirects. It uses a connection only once, because
// a server may close its connection after an error.
var rawClient = &http.Transport{
	DisableCompression: true, DisableKeepAlives: true,
	DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		return earlyResponseConn{c}, err
	},
}

// earlyResponseConn hides write errors. A server may refuse a request and close the connection before
// it has read the body, and the transport would report the failed write instead of the response. If
// there is no response, the read fails.
type earlyResponseConn struct{ net.Conn }

func (c earlyResponseConn) Write(b []byte) (int, error) {
	_, _ = c.Conn.Write(b)
	return len(b), nil
}

var symbol = regexp.MustCompile(`\{([vut]\d+|etag|modified)\}`)

// send signs and sends a request.
func (s *s3Server) send(r *request) (*http.Response, []byte) {
	expand := func(text string) string {
		return symbol.ReplaceAllStringFunc(text, func(name string) string { return s.value(r, name) })
	}
	body := r.body
	if strings.HasPrefix(body, "<") {
		body = expand(body)
	}
	query := url.Values{}
	for name := range r.query {
		query.Set(name, expand(r.query.Get(name)))
	}
	path := httpbinding.EscapePath(strings.TrimSuffix("/"+r.bucket+"/", "/"), false)
	if r.key != "" {
		path += "/" + httpbinding.EscapePath(r.key, false)
	}
	out, err := http.NewRequestWithContext(s.t.Context(), r.method, "http://"+s.addr+path+"?"+query.Encode(), strings.NewReader(body))
	must(s.t, err)
	for name, values := range r.header {
		for _, v := range values {
			out.Header.Add(name, expand(v))
		}
	}
	if strings.HasPrefix(body, "<") && r.op != "PutObject" && r.header.Get("Content-Md5") == "" {
		out.Header.Set("Content-Md5", checksumOf("MD5", body))
	}
	sum := sha256.Sum256([]byte(body))
	out.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(sum[:]))
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	credentials := aws.Credentials{AccessKeyID: s.pair.AccessKey, SecretAccessKey: s.pair.SecretKey}
	must(s.t, signer.SignHTTP(s.t.Context(), credentials, out, hex.EncodeToString(sum[:]), "s3", "us-east-1", time.Now()))
	res, err := rawClient.RoundTrip(out)
	if err != nil {
		s.t.Fatalf("%s to %s: %v", r, s.addr, err)
	}
	defer res.Body.Close()
	content, err := io.ReadAll(res.Body)
	if err != nil {
		s.t.Fatalf("%s to %s: %v", r, s.addr, err)
	}
	return res, content
}

// value returns this server's value for a symbol in r.
func (s *s3Server) value(r *request, name string) string {
	header, missing := "ETag", otherETag
	switch name {
	case "{modified}":
		header, missing = "Last-Modified", past
	case "{etag}":
	default:
		return s.values[name]
	}
	if res, _ := s.send(r.subject); res.StatusCode == http.StatusOK {
		return res.Header.Get(header)
	}
	return missing
}

// wipe removes all versions and uploads of a key.
func (s *s3Server) wipe(bucket, key string) {
	type entry struct {
		XMLName   xml.Name
		Key       string
		VersionID string `xml:"VersionId"`
		UploadID  string `xml:"UploadId"`
	}
	// MinIO keeps a null delete marker unless a request has this header. Foci performs a plain delete.
	force := newRequest("", "DELETE", bucket, key)
	force.header.Set("X-Minio-Force-Delete", "true")
	s.send(force)
	for _, kind := range []string{"versions", "uploads"} {
		var listing struct {
			Entries []entry `xml:",any"`
		}
		_, body := s.send(newRequest("", "GET", bucket, "", kind, "prefix="+key))
		must(s.t, xml.Unmarshal(body, &listing))
		for _, e := range listing.Entries {
			switch {
			case e.Key != key:
			case e.XMLName.Local == "Upload":
				s.send(newRequest("", "DELETE", bucket, key, "uploadId="+e.UploadID))
			case e.VersionID != "":
				s.send(newRequest("", "DELETE", bucket, key, "versionId="+e.VersionID))
			}
		}
	}
}

// response is a response without the values that differ between runs. Its keys are "status" (which
// includes the error code), header names in lower case, "body" for the content of an object, and the
// paths of XML elements without the root, such as "/Contents[2]/Key". "entries" lists the keys, prefixes
// and parts of a listing in their order.
type response map[string]string

func (r response) ok() bool { return strings.HasPrefix(r["status"], "2") }

// transportHeaders describe the connection or the server, and are not part of the S3 API.
var transportHeaders = []string{
	"date", "server", "connection", "vary", "x-amz-request-id", "x-amz-id-2",
	"strict-transport-security", "x-content-type-options", "x-xss-protection", "x-ratelimit-limit", "x-ratelimit-remaining",
}

// exchange sends the request of a step and normalizes the response.
func (s *s3Server) exchange(r *request, step int) response {
	res, body := s.send(r)
	out := response{"status": fmt.Sprint(res.StatusCode)}
	for name, values := range res.Header {
		if name = strings.ToLower(name); !slices.Contains(transportHeaders, name) && !strings.HasPrefix(name, "x-minio-") {
			out[name] = strings.Join(values, "|")
		}
	}
	switch content := (r.op == "GetObject" || r.op == "HeadObject") && out.ok(); {
	case content:
		out["body"] = checksumOf("CRC64NVME", string(body))
	case len(body) == 0:
		delete(out, "content-length")
		delete(out, "content-type")
	default:
		delete(out, "content-length")
		var root element
		if err := xml.Unmarshal(body, &root); err != nil {
			s.t.Fatalf("%s to %s: %v in %q", r, s.addr, err, body)
		}
		if root.XMLName.Local == "Error" { // The message and the details are free text.
			out["status"] += " " + root.child("Code")
		} else {
			out["root"] = root.XMLName.Local
			if r.query.Get("encoding-type") == "url" {
				root.reencode()
			}
			root.flatten("", out)
		}
	}
	for _, field := range slices.Sorted(maps.Keys(out)) {
		out[field] = s.normalize(r, step, field, out[field])
	}
	return out
}

var (
	indexes   = regexp.MustCompile(`\[\d+\]`)
	xmlTime   = regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$`)
	idField   = regexp.MustCompile(`(?i)(version-?id|uploadid)(marker)?$|ContinuationToken$`)
	ownerPath = regexp.MustCompile(`/(Owner|Initiator)/(ID|DisplayName)$`)
)

// normalize replaces IDs, owners and well-formed times. An ID is replaced only by the symbol of the step
// that created it, so both servers must report the same version in the same place.
func (s *s3Server) normalize(r *request, step int, field, value string) string {
	value = withoutCache(field, value)
	switch {
	case value == "" || value == "null":
	case idField.MatchString(field):
		kind := "v"
		if strings.HasSuffix(field, "Token") {
			kind = "t"
		} else if strings.Contains(field, "UploadId") {
			kind = "u"
		}
		if kind == "t" && field != "/NextContinuationToken" {
			if sent := r.query.Get("continuation-token"); s.values[sent] == value {
				return sent
			}
			return value
		}
		if name, known := s.symbols[value]; known && kind != "t" {
			return name
		}
		if kind == "t" || r.method != "GET" && r.method != "HEAD" && !strings.Contains(r.String(), value) {
			name := fmt.Sprintf("{%s%d}", kind, step)
			if index := indexes.FindString(field); index != "" {
				name = fmt.Sprintf("{%s%d000%s}", kind, step, strings.Trim(index, "[]"))
			}
			s.values[name], s.symbols[value] = value, name
			return name
		}
	case ownerPath.MatchString(field):
		return "{owner}"
	case field == "last-modified":
		if at, err := time.Parse(http.TimeFormat, value); err == nil && time.Since(at).Abs() < time.Hour {
			return "{time}"
		}
	case xmlTime.MatchString(value):
		if at, err := time.Parse(time.RFC3339, value); err == nil && time.Since(at).Abs() < time.Hour {
			return "{time}"
		}
	case field == "/Location":
		return strings.Replace(value, s.addr, "{host}", 1)
	}
	return value
}

var listingCache = regexp.MustCompile(`(\[|%5B)minio_cache.*`)

// withoutCache removes the reference to a cached listing from MinIO's markers and tokens. MinIO fills that
// cache in the background, so a page that is read from it depends on timing.
func withoutCache(field, value string) string {
	switch field {
	case "/NextMarker", "/NextKeyMarker":
		return listingCache.ReplaceAllString(value, "")
	case "/NextContinuationToken":
		if marker, err := base64.StdEncoding.DecodeString(value); err == nil && listingCache.Match(marker) {
			return base64.StdEncoding.EncodeToString(listingCache.ReplaceAll(marker, nil))
		}
	}
	return value
}

// element is an XML element of a response.
type element struct {
	XMLName  xml.Name
	Text     string    `xml:",chardata"`
	Children []element `xml:",any"`
}

func (e *element) child(name string) string {
	for _, c := range e.Children {
		if c.XMLName.Local == name {
			return c.Text
		}
	}
	return ""
}

// reencode gives the URL-encoded keys below e one spelling. Foci encodes a space as %20 and MinIO as a
// plus sign, and the servers differ on "~" and "*". The SDKs decode both forms alike.
func (e *element) reencode() {
	if matches("Key|Prefix|Delimiter|StartAfter|(Next)?(Key)?Marker", e.XMLName.Local) {
		e.Text = spellings.Replace(e.Text)
	}
	for i := range e.Children {
		e.Children[i].reencode()
	}
}

var spellings = strings.NewReplacer("+", "%20", "%7E", "~", "*", "%2A")

// repeated lists the elements that can occur more than once in their parent.
var repeated = []string{"Contents", "CommonPrefixes", "Version", "DeleteMarker", "Upload", "Part", "Deleted", "Error", "Tag", "Rule", "Grant"}

// flatten adds the leaves below e to out.
func (e *element) flatten(path string, out response) {
	if e.XMLName.Local == "TagSet" { // Tags have no order.
		slices.SortFunc(e.Children, func(a, b element) int { return strings.Compare(a.child("Key"), b.child("Key")) })
	}
	counts := map[string]int{}
	for _, c := range e.Children {
		name := c.XMLName.Local
		if slices.Contains(repeated, name) && len(c.Children) > 0 || counts[name] > 0 {
			if path == "" {
				out["entries"] += fmt.Sprintf("%s(%s) ", name, c.child("Key")+c.child("Prefix")+c.child("PartNumber"))
			}
			name = fmt.Sprintf("%s[%d]", name, counts[name])
		}
		counts[c.XMLName.Local]++
		if len(c.Children) == 0 {
			out[path+"/"+name] = c.Text
		}
		c.flatten(path+"/"+name, out)
	}
}
