package upgrade

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const (
	partSize = 5 << 20 // the least that S3 allows for a part that is not the last

	policy = `{"Version":"2012-10-17","Statement":[
{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::1:user/bob"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/*"},
{"Effect":"Deny","Principal":{"AWS":"arn:aws:iam::1:user/bob"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/secret*"},
{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/public*"}]}`
	partXML    = "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>"
	versioning = `<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>`
	lifecycle  = `<LifecycleConfiguration><Rule><ID>logs</ID><Status>Enabled</Status><Filter><Prefix>logs/</Prefix></Filter>` +
		`<Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>`
)

// user is the key pair of an S3 user. The zero value sends anonymous requests.
type user struct {
	AccessKey string `json:"access_key" xml:"AccessKeyId"`
	SecretKey string `json:"secret_key" xml:"SecretAccessKey"`
	Token     string `xml:"SessionToken"` // Token is set only in temporary credentials.
}

// gatewayData is what a release has stored through S3.
type gatewayData struct {
	alice, bob user   // alice has all rights; bob has only those of the policy
	upload     string // path and query of an open multipart upload
	firstPart  string // ETag
}

// response is a complete S3 response.
type response struct {
	status int
	header http.Header
	body   []byte
}

// send sends an S3 request. header holds names and values in turn.
func (c *cluster) send(u user, method, target string, body []byte, header ...string) response {
	c.t.Helper()
	r, err := c.sendTo(c.s3, u, method, target, body, header...)
	must(c.t, err)
	return r
}

// sendTo is like send for any gateway, and returns connection errors.
func (c *cluster) sendTo(addr string, u user, method, target string, body []byte, header ...string) (response, error) {
	r, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+addr+target, bytes.NewReader(body))
	if err != nil {
		return response{}, err
	}
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	if u.Token != "" {
		r.Header.Set(sigv4.TokenHeader, u.Token)
	}
	if u != (user{}) {
		sigv4.Sign(r, u.AccessKey, u.SecretKey, "", time.Now())
	}
	return roundTrip(r)
}

// succeed sends an S3 request and returns the response's body. Any status but 200 is an error.
func (c *cluster) succeed(addr string, u user, method, target string, body []byte, header ...string) ([]byte, error) {
	r, err := c.sendTo(addr, u, method, target, body, header...)
	if err == nil && r.status != http.StatusOK {
		err = fmt.Errorf("%s %s: %d %s", method, target, r.status, r.body)
	}
	return r.body, err
}

// roundTrip sends a request on a new connection, because nodes are restarted between requests.
func roundTrip(r *http.Request) (response, error) {
	r.Close = true
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	return response{resp.StatusCode, resp.Header, got}, err
}

// call sends a request of alice that must succeed.
func (g *gatewayData) call(c *cluster, method, target string, body []byte, header ...string) response {
	c.t.Helper()
	r := c.send(g.alice, method, target, body, header...)
	if r.status/100 != 2 {
		c.t.Fatalf("%s %s: %d %s", method, target, r.status, r.body)
	}
	return r
}

// storeByS3 stores users, bucket settings, versions, delete markers and multipart uploads.
func storeByS3(c *cluster, binary string) *gatewayData {
	g := &gatewayData{
		alice: lines[user](c.t, c.run(binary, nil, "user", "add", "alice", "--rights", "*=rw", "--json"))[0],
		bob:   lines[user](c.t, c.run(binary, nil, "user", "add", "bob", "--rights", "", "--json"))[0],
	}
	g.call(c, "PUT", "/photos", nil)
	g.call(c, "PUT", "/photos/cat", random(50)) // becomes the null version
	g.call(c, "PUT", "/photos?versioning", []byte(versioning))
	g.call(c, "PUT", "/photos?policy", []byte(policy))
	g.call(c, "PUT", "/photos?lifecycle", []byte(lifecycle))
	g.call(c, "PUT", "/photos/cat", random(large), "Content-Type", "image/png", "X-Amz-Meta-Name", "tom")
	g.call(c, "PUT", "/photos/cat", random(51), "Cache-Control", "no-cache", "X-Amz-Tagging", "kind=pet")
	for i, key := range []string{"deleted", "returned", "secret", "public"} {
		g.call(c, "PUT", "/photos/"+key, random(52+i))
	}
	g.call(c, "DELETE", "/photos/deleted", nil)
	g.call(c, "DELETE", "/photos/returned", nil)
	g.call(c, "PUT", "/photos/returned", random(56))
	g.beginUpload(c, "completed")
	g.completeUpload(c)
	g.beginUpload(c, "open")
	return g
}

// beginUpload begins a multipart upload and stores its first part.
func (g *gatewayData) beginUpload(c *cluster, key string) {
	g.upload, g.firstPart = g.uploadFirstPart(c, "/photos/"+key, random(partSize))
}

// uploadFirstPart begins a multipart upload. It returns the upload's path and query, and the ETag of the part.
func (g *gatewayData) uploadFirstPart(c *cluster, path string, content []byte) (upload, etag string) {
	var begun struct {
		ID string `xml:"UploadId"`
	}
	must(c.t, xml.Unmarshal(g.call(c, "POST", path+"?uploads", nil, "X-Amz-Meta-Name", "parts").body, &begun))
	upload = path + "?uploadId=" + begun.ID
	return upload, g.call(c, "PUT", upload+"&partNumber=1", content).header.Get("ETag")
}

// putAsPart stores an object by a multipart upload with one part.
func (g *gatewayData) putAsPart(c *cluster, path string, content []byte) {
	upload, etag := g.uploadFirstPart(c, path, content)
	g.call(c, "POST", upload, fmt.Appendf(nil, "<CompleteMultipartUpload>"+partXML+"</CompleteMultipartUpload>", 1, etag))
}

// uploadPartAgain checks that a restored upload has lost its part, which a backup does not
// contain, and replaces the part. It removes the old list of parts from seen.
func (g *gatewayData) uploadPartAgain(c *cluster, seen map[string]string) {
	g.checkAccess(c)
	complete := fmt.Appendf(nil, "<CompleteMultipartUpload>"+partXML+"</CompleteMultipartUpload>", 1, g.firstPart)
	if r := c.send(g.alice, "POST", g.upload, complete); !bytes.Contains(r.body, []byte("InvalidPart")) {
		c.t.Fatalf("completing an upload with a part that was not restored: %d %s", r.status, r.body)
	}
	g.call(c, "PUT", g.upload+"&partNumber=1", random(partSize))
	delete(seen, "GET "+g.upload)
}

// completeUpload adds a second part to the open upload, completes it and reads the object.
func (g *gatewayData) completeUpload(c *cluster) {
	second := g.call(c, "PUT", g.upload+"&partNumber=2", random(60)).header.Get("ETag")
	g.call(c, "POST", g.upload, fmt.Appendf(nil, "<CompleteMultipartUpload>"+partXML+partXML+"</CompleteMultipartUpload>", 1, g.firstPart, 2, second))
	path, _, _ := strings.Cut(g.upload, "?")
	got := g.call(c, "GET", path, nil)
	if !bytes.Equal(got.body, slices.Concat(random(partSize), random(60))) || got.header.Get("X-Amz-Meta-Name") != "parts" {
		c.t.Errorf("%s has %s and the header %v", path, digest(got.body), got.header)
	}
}

// listed has the fields of an entry of any S3 listing that must survive an upgrade.
type listed struct {
	Key, ETag, LastModified string
	VersionID               string `xml:"VersionId"`
	UploadID                string `xml:"UploadId"`
	IsLatest                bool
	Size, PartNumber        int
}

// listing is the response of any S3 listing, of tags, or of a bucket's settings.
type listing struct {
	Contents, Version, DeleteMarker, Upload, Part []listed

	Status string
	Tags   []struct{ Key, Value string } `xml:"TagSet>Tag"`
	Rule   []struct {
		ID, Status string
		Prefix     string `xml:"Filter>Prefix"`
		Days       int    `xml:"Expiration>Days"`
	}
}

// observe checks that the policy is enforced, and adds what S3 reports to seen.
func (g *gatewayData) observe(c *cluster, seen map[string]string) {
	g.checkAccess(c)
	list := func(target string) (l listing) {
		must(c.t, xml.Unmarshal(g.call(c, "GET", target, nil).body, &l))
		for _, entries := range [][]listed{l.Contents, l.Version, l.DeleteMarker, l.Part} {
			for i := range entries { // Earlier releases list milliseconds, so compare whole seconds.
				entries[i].LastModified, _, _ = strings.Cut(entries[i].LastModified, ".")
			}
		}
		seen["GET "+target] = fmt.Sprintf("%+v", l)
		return l
	}
	for _, target := range []string{"/photos?list-type=2", "/photos?uploads", g.upload, "/photos?versioning", "/photos?lifecycle", "/photos/cat?tagging"} {
		list(target)
	}
	seen["GET /photos?policy"] = string(g.call(c, "GET", "/photos?policy", nil).body)
	seen["GET /photos/cat"] = digest(g.call(c, "GET", "/photos/cat", nil).body)
	all := list("/photos?versions")
	if len(all.Version) != 9 || len(all.DeleteMarker) != 2 {
		c.t.Errorf("%d versions and %d delete markers are listed, want 9 and 2", len(all.Version), len(all.DeleteMarker))
	}
	for _, v := range all.Version {
		target := "/photos/" + v.Key + "?versionId=" + v.VersionID
		r := g.call(c, "GET", target, nil)
		seen["GET "+target] = digest(r.body)
		for _, name := range []string{"ETag", "Last-Modified", "Content-Type", "Cache-Control", "X-Amz-Meta-Name"} {
			seen["GET "+target] += ", " + r.header.Get(name)
		}
	}
}

// checkAccess waits until the gateway, which caches users and policies, grants the right access.
func (g *gatewayData) checkAccess(c *cluster) {
	testwait.Until(c.t, patience, "the users and the policy apply", func() error {
		for _, want := range []struct {
			user   user
			key    string
			status int
		}{
			{g.alice, "secret", 200},
			{g.alice, "deleted", 404},
			{g.bob, "cat", 200},
			{g.bob, "secret", 403},
			{user{}, "public", 200},
			{user{}, "cat", 403},
			{user{AccessKey: "alice", SecretKey: g.bob.SecretKey}, "cat", 403},
		} {
			if got := c.send(want.user, "GET", "/photos/"+want.key, nil); got.status != want.status {
				return fmt.Errorf("GET %s by %q: status %d, want %d", want.key, want.user.AccessKey, got.status, want.status)
			}
		}
		return nil
	})
}
