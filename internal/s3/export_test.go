package s3

import (
	"bytes"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/transport/auth"
)

// exportDoor is a gateway with the export "media" of an encrypted file system.
type exportDoor struct {
	testSite
	mount *focifs.FS
}

func newExportDoor(t *testing.T) exportDoor {
	d := exportDoor{testSite: testSite{newDoorOn(t, startCluster(t, 1), func(c *Config) {
		c.WebsiteDomain, c.Revoked = "sites.test", func(auth.Reference) error { return nil }
	}), "media"}}
	c, err := client.Dial(t.Context(), client.Config{Network: d.cluster.Network, Remotes: d.cluster.Addrs, Logger: testcluster.Logger()})
	d.must(err)
	t.Cleanup(func() { d.must(c.Close()) })
	d.must(focifs.Create(t.Context(), c, "home", focifs.CreateOptions{LeaseTTL: time.Minute, Encryption: client.Encryption{Key: client.DefaultKey}}))
	d.mount, err = focifs.Open(t.Context(), c, "home", focifs.Options{})
	d.must(err)
	t.Cleanup(func() { d.must(d.mount.Close()) })
	d.must(errors.Join(
		d.mount.Mkdir("a", 0o755), d.mount.WriteFile("private", []byte("secret"), 0o600), d.mount.WriteFile("a-b", nil, 0o644),
		d.mount.WriteFile("a/index.html", []byte("welcome"), 0o644), d.mount.WriteFile("video.mp4", []byte("0123456789"), 0o644),
		c.AddExport(t.Context(), "media", "home", 54321, 54321, client.ExportOptions{}),
	))
	return d
}

func (d exportDoor) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func TestExportReads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newExportDoor(t)
		const video = "/media/video.mp4"
		a := d.want(d.do("GET", video, ""), 200, "0123456789")
		etag, modified := a.header.Get("ETag"), a.header.Get("Last-Modified")
		if !strings.HasSuffix(etag, `-1"`) || a.header.Get("Content-Type") != "video/mp4" || d.do("HEAD", video, "").header.Get("ETag") != etag {
			t.Errorf("the headers are %v", a.header)
		}
		for _, c := range []struct {
			status  int
			text    string
			target  string
			headers []string
		}{
			{206, "234", video, []string{"Range: bytes=2-4", "If-Range: " + etag}},
			{206, "89", video, []string{"Range: bytes=-2", "If-Range: " + modified}},
			{416, "InvalidRange", video, []string{"Range: bytes=10-"}},
			{304, "", video, []string{"If-None-Match: " + etag}},
			{304, "", video, []string{"If-Modified-Since: " + modified}},
			{412, "", video, []string{`If-Match: "other"`}},
			{206, "0123456789", video + "?partNumber=1", nil},
			{200, "0123456789", video + "?versionId=null", nil},
			{404, "NoSuchVersion", video + "?versionId=" + foci.Version{Time: 1, Nonce: 1}.String(), nil},
			{200, "<ObjectSize>10<", video + "?attributes", []string{"X-Amz-Object-Attributes: ObjectSize"}},
			{200, "TagSet", video + "?tagging", nil},
			{200, "FULL_CONTROL", video + "?acl", nil},
			{200, "", "/media/a-b", nil},
			{403, "AccessDenied", "/media/private", nil},
			{404, "NoSuchKey", "/media/a/", nil},
			{404, "NoSuchKey", "/media/a/../video.mp4", nil},
			{200, "<Name>media<", "/", nil},
			{200, "", "/media?uploads", nil},
			{200, "", "/media?versioning", nil},
		} {
			d.want(d.do("GET", c.target, "", c.headers...), c.status, c.text)
		}
		d.want(d.do("HEAD", "/media", ""), 200, "")

		// If the content changes but keeps its size and time, no If-Range validator matches.
		at, err := http.ParseTime(modified)
		d.must(errors.Join(err, d.mount.WriteFile("video.mp4", []byte("abcdefghij"), 0o644), d.mount.Chtimes("video.mp4", at, at), d.mount.Sync()))
		for _, validator := range []string{etag, modified} {
			d.want(d.do("GET", video, "", "Range: bytes=2-4", "If-Range: "+validator), 200, "abcdefghij")
		}
		d.want(d.do("GET", video, "", "If-Match: "+etag), 412, "")
	})
}

func TestExportListings(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newExportDoor(t)
		names := regexp.MustCompile(`<Key>([^<]*)<|<CommonPrefixes><Prefix>([^<]*)<`)
		for call, c := range map[string][2]string{
			"":             {"marker", "NextMarker"},
			"list-type=2&": {"continuation-token", "NextContinuationToken"},
			"versions&":    {"key-marker", "NextKeyMarker"},
		} {
			for delimiter, want := range map[string][]string{"": {"a-b", "a/index.html", "video.mp4"}, "/": {"a-b", "a/", "video.mp4"}} {
				var got []string
				var a answer
				for position := ""; len(got) <= len(want); {
					a = d.want(d.do("GET", "/media?"+call+"max-keys=1&delimiter="+delimiter+position, ""), 200, "")
					for _, m := range names.FindAllStringSubmatch(a.body, -1) {
						got = append(got, m[1]+m[2])
					}
					next := regexp.MustCompile("<" + c[1] + ">([^<]+)<").FindStringSubmatch(a.body)
					if next == nil {
						break
					}
					position = "&" + c[0] + "=" + url.QueryEscape(next[1])
				}
				etag := strings.Trim(d.do("HEAD", "/media/video.mp4", "").header.Get("ETag"), `"`)
				if !slices.Equal(got, want) || !strings.Contains(a.body, etag) {
					t.Errorf("%q with delimiter %q lists %q, and ends with %s", call, delimiter, got, a.body)
				}
			}
		}
		d.must(d.s.s.Client().AddExport(t.Context(), "absent", "home", 0, 0, client.ExportOptions{Directory: "absent"}))
		d.want(d.do("GET", "/absent", ""), 503, "directory does not exist")
		d.must(d.s.s.Client().RemoveExport(t.Context(), "media", client.BucketOptions{}))
		d.want(d.another().do("GET", "/media/video.mp4", ""), 404, "NoSuchBucket")
	})
}

func TestExportAccess(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newExportDoor(t)
		anonymous := func(target string) answer { return d.send(d.request("GET", target, "")) }
		d.want(d.as("stranger", rights.Rights{}).do("GET", "/media/video.mp4", ""), 403, "AccessDenied")

		endpoint, err := url.Parse(d.url + "/media/video.mp4")
		d.must(err)
		presigned := sigv4.Presign(*endpoint, url.Values{}, d.pair.AccessKey, d.pair.SecretKey, time.Now(), time.Hour)
		share := func(key string) (string, error) {
			reply, err := d.s.SignLink(t.Context(), &wire.SignLink{Name: foci.Name{Bucket: "media", Key: key}, Seconds: 3600}, linkOwner, time.Time{})
			return reply.URL, err
		}
		link, err := share("video.mp4")
		d.must(err)
		for _, u := range []string{presigned, link} {
			d.want(d.send(d.request("GET", strings.TrimPrefix(u, d.url), "", "Range: bytes=7-")), 206, "789")
		}
		for key, want := range map[string]foci.Kind{"private": foci.Denied, "nothing": foci.NotFound} {
			if _, err := share(key); foci.KindOf(err) != want {
				t.Errorf("a link to %s: %v", key, err)
			}
		}

		const policy = `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":["arn:aws:s3:::media/a/*","arn:aws:s3:::media/private"]}]}`
		d.want(d.do("PUT", "/media?policy", policy), 204, "")
		d.want(anonymous("/media/a/index.html"), 200, "welcome")
		// A writer of the public directory cannot publish other files through links.
		d.must(errors.Join(d.mount.Symlink("../video.mp4", "a/link"), d.mount.Symlink("..", "a/up"), d.mount.Sync()))
		for _, target := range []string{"/media/a/link", "/media/a/up/video.mp4", "/media/video.mp4", "/media/a/../video.mp4", "/media/a/nothing", "/media/private", "/media"} {
			d.want(anonymous(target), 403, "AccessDenied")
		}
		d.configure(siteIndex)
		d.want(d.visit("GET", "/a/"), 200, "welcome")
		d.want(d.visit("GET", "/video.mp4"), 403, "")
	})
}

func TestExportIsOnlyTheSourceOfCopies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newExportDoor(t)
		large := bytes.Repeat([]byte("0123456"), 700_000)
		d.must(d.mount.WriteFile("large.mp4", large, 0o644))
		d.bucket("plain")
		const source = "X-Amz-Copy-Source: /media/large.mp4"
		d.want(d.do("PUT", "/plain/copy", "", source), 200, "ETag")
		if a := d.do("GET", "/plain/copy", ""); a.body != string(large) || a.header.Get("Content-Type") != "video/mp4" || a.header.Get("X-Amz-Server-Side-Encryption") == "" {
			t.Errorf("the copy has %d bytes and the headers %v", len(a.body), a.header)
		}
		d.want(d.do("PUT", "/plain/copy", "", source, `X-Amz-Copy-Source-If-Match: "other"`), 412, "")
		d.want(d.do("PUT", "/plain/copy", "", "X-Amz-Copy-Source: /media/private"), 403, "")
		id := regexp.MustCompile("<UploadId>(.*)</UploadId>").FindStringSubmatch(d.do("POST", "/plain/parts?uploads", "").body)[1]
		d.want(d.do("PUT", "/plain/parts?partNumber=1&uploadId="+id, "", source, "X-Amz-Copy-Source-Range: bytes=1-3"), 200, "202cb962ac59075b964b07152d234b70") // the MD5 of 123

		for _, r := range [][]string{
			{"PUT", "/media/new", "new"},
			{"PUT", "/media/copy", "", source},
			{"DELETE", "/media/a-b", ""},
			{"POST", "/media?delete", "<Delete><Object><Key>a-b</Key></Object></Delete>"},
			{"PUT", "/media/a-b?tagging", "<Tagging><TagSet></TagSet></Tagging>"},
			{"PUT", "/media/a-b?acl", "", "X-Amz-Acl: private"},
			{"POST", "/media/large?uploads", ""},
			{"PUT", "/media?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"},
			{"PUT", "/media?lifecycle", "<LifecycleConfiguration/>"},
			{"DELETE", "/media?encryption", ""},
			{"DELETE", "/media", ""},
		} {
			d.want(d.do(r[0], r[1], r[2], r[3:]...), 403, "export")
		}
		d.want(d.do("PUT", "/media/a-b?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>"), 400, "")
	})
}

// A gateway outside the nodes learns of a new definition only from the responses to its own reads.
func TestExportChangesBehindAGateway(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newExportDoor(t)
		c, err := client.Dial(t.Context(), client.Config{Network: d.cluster.Network, Remotes: d.cluster.Addrs, Logger: testcluster.Logger()})
		d.must(err)
		t.Cleanup(func() { d.must(c.Close()) })
		remote := d.another(func(cfg *Config) { cfg.Session = c.Session(client.SessionOptions{}) })
		admin := d.s.s.Client()
		for name, r := range map[string]struct{ target, want string }{
			"get": {"/video.mp4", "0123456789"}, "list": {"?list-type=2", "video.mp4"}, "versions": {"?versions", "video.mp4"},
		} {
			d.must(admin.AddExport(t.Context(), name, "home", 0, 0, client.ExportOptions{}))
			remote.want(remote.do("GET", "/"+name+r.target, ""), 200, r.want)
		}
		remote.want(remote.do("GET", "/get/private", ""), 200, "secret")
		d.must(admin.RemoveExport(t.Context(), "get", client.BucketOptions{}))
		d.must(admin.AddExport(t.Context(), "get", "home", 54321, 54321, client.ExportOptions{}))
		remote.want(remote.do("GET", "/get/private", ""), 403, "AccessDenied")
		d.must(admin.RemoveExport(t.Context(), "get", client.BucketOptions{}))
		remote.want(remote.do("GET", "/get/video.mp4", ""), 404, "")
	})
}
