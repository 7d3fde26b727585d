package s3

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// versioned makes a bucket with versions.
func (d *door) versioned(name string) {
	d.t.Helper()
	d.bucket(name)
	d.versioning(name, s3xml.Enabled)
}

func (d *door) versioning(name, status string) {
	d.t.Helper()
	d.want(d.do("PUT", "/"+name+"?versioning", "<VersioningConfiguration><Status>"+status+"</Status></VersioningConfiguration>"), 200, "")
}

// versionListing is a response to ListObjectVersions as SDKs read it.
type versionListing struct {
	s3xml.Versions
	Version      []s3xml.Version
	DeleteMarker []s3xml.Marker
}

// versions lists those of a bucket in pages, as KEY:ID, with "!" for delete markers and "*" for what
// is current.
func (d *door) versions(bucket string, size int) (all []string) {
	d.t.Helper()
	marker := ""
	for range 1000 {
		page := parsed[versionListing](d, d.want(d.do("GET", fmt.Sprintf("/%s?versions&encoding-type=url&max-keys=%d%s", bucket, size, marker), ""), 200, ""))
		add := func(key, id, kind string, latest bool) {
			key, _ = url.QueryUnescape(key) // it was escaped
			if latest {
				kind += "*"
			}
			all = append(all, key+":"+id+kind)
		}
		for _, v := range page.Version {
			add(v.Key, v.VersionID, "", v.IsLatest)
		}
		for _, m := range page.DeleteMarker {
			add(m.Key, m.VersionID, "!", m.IsLatest)
		}
		if !page.IsTruncated {
			return all
		}
		marker = "&key-marker=" + page.NextKeyMarker + "&version-id-marker=" + page.NextVersionIDMarker
	}
	d.t.Fatal("the list has no end")
	return nil
}

func TestVersions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("versions-test")
		const target = "/versions-test/a"
		put := func(content string) string {
			return d.want(d.do("PUT", target, content), 200, "").header.Get("X-Amz-Version-Id")
		}
		if id := put("null"); id != "" {
			t.Errorf("a version without versioning: %q", id)
		}
		d.versioning("versions-test", s3xml.Enabled)
		large := strings.Repeat("one", testmain.Size(3<<19, 3<<20))
		one, two := put(large), put("two")
		d.want(d.do("GET", target, ""), 200, "two")
		d.want(d.do("GET", target+"?versionId="+one, ""), 200, large)
		d.want(d.do("GET", target+"?versionId="+one, "", "Range: bytes=1-3"), 206, "neo")
		d.want(d.do("GET", target+"?versionId=null", ""), 200, "null")
		d.want(d.do("GET", target+"?versionId=x", ""), 400, "InvalidArgument")
		d.want(d.do("GET", target+"?versionId=01BX5ZZKBKACTAV9WEVGEMMVRZ", ""), 404, "NoSuchVersion")
		marker := d.want(d.do("DELETE", target, ""), 204, "").header.Get("X-Amz-Version-Id")
		if a := d.want(d.do("GET", target, ""), 404, "NoSuchKey"); a.header.Get("X-Amz-Delete-Marker") != "true" {
			t.Errorf("%v", a.header)
		}
		d.want(d.do("GET", target+"?versionId="+marker, ""), 405, "MethodNotAllowed")
		want := []string{"a:" + marker + "!*", "a:" + two, "a:" + one, "a:null"}
		if got := d.versions("versions-test", 1); !slices.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
		d.want(d.do("DELETE", "/versions-test", ""), 409, "You must delete all versions")
		d.want(d.do("DELETE", target+"?versionId="+marker, ""), 204, "")
		d.want(d.do("GET", target, ""), 200, "two")
		d.want(d.do("DELETE", target+"?versionId="+two, ""), 204, "")
		if a := d.want(d.do("GET", target, ""), 200, large); a.header.Get("X-Amz-Version-Id") != one {
			t.Errorf("the current version is %q, want %q", a.header.Get("X-Amz-Version-Id"), one)
		}
		d.versioning("versions-test", s3xml.Suspended)
		put("other null")
		if got, want := d.versions("versions-test", 9), []string{"a:null*", "a:" + one}; !slices.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
		d.want(d.do("DELETE", target, ""), 204, "")
		if got, want := d.versions("versions-test", 9), []string{"a:" + one, "a:null!*"}; !slices.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	})
}

// No version of writes at the same time is lost, and each has the content that it was given.
func TestVersionsAtTheSameTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoorOn(t, startCluster(t, 3))
		d.versioned("versions-race")
		var mu sync.Mutex
		written := map[string]string{}
		var all sync.WaitGroup
		for i := range 8 {
			all.Go(func() {
				content := fmt.Sprint("content ", i)
				switch a := d.do("PUT", "/versions-race/a", content); a.status {
				case 200:
					mu.Lock()
					defer mu.Unlock()
					written[a.header.Get("X-Amz-Version-Id")] = content
				case 503: // others were faster all the time
				default:
					t.Errorf("%d %s", a.status, a.body)
				}
			})
		}
		all.Wait()
		if got := d.versions("versions-race", 100); len(got) < len(written) || len(written) == 0 {
			t.Errorf("%d versions of %d writes", len(got), len(written))
		}
		for id, content := range written {
			d.want(d.do("GET", "/versions-race/a?versionId="+id, ""), 200, content)
		}
	})
}

// While versions are written, removed and deleted for good, all others stay.
func TestVersionsBesideDeletes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoorOn(t, startCluster(t, 3))
		d.versioned("versions-mix")
		const target = "/versions-mix/a"
		var mu sync.Mutex
		kept := map[string]string{}
		var all sync.WaitGroup
		for i := range 4 {
			all.Go(func() {
				for j := range 6 {
					content := fmt.Sprint(i, " ", j)
					a := d.do("PUT", target, content)
					id := a.header.Get("X-Amz-Version-Id")
					switch {
					case a.status == 503: // others were faster all the time
					case a.status != 200:
						t.Errorf("%d %s", a.status, a.body)
					case j%3 == 1:
						d.do("DELETE", target+"?versionId="+id, "")
					default:
						mu.Lock()
						kept[id] = content
						mu.Unlock()
					}
					if j%3 == 2 {
						d.do("DELETE", target, "")
					}
				}
			})
		}
		all.Wait()
		if len(kept) == 0 {
			t.Fatal("nothing was written")
		}
		for id, content := range kept {
			d.want(d.do("GET", target+"?versionId="+id, ""), 200, content)
		}
	})
}

// Keys of any kind have versions, in the order of the keys, and a bucket is empty without them.
func TestVersionsOfStrangeKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.versioned("versions-strange")
		for _, key := range strange {
			d.want(d.do("PUT", "/versions-strange/"+escaped(key), "old"), 200, "")
			d.want(d.do("DELETE", "/versions-strange/"+escaped(key), ""), 204, "")
		}
		all := d.versions("versions-strange", 7)
		if len(all) != 2*len(strange) {
			t.Errorf("%d versions, want %d", len(all), 2*len(strange))
		}
		for _, text := range all {
			at := strings.LastIndex(text, ":")
			key, id := text[:at], strings.TrimRight(text[at+1:], "!*")
			if !slices.Contains(strange, key) {
				t.Errorf("unknown key %q", key)
			}
			d.want(d.do("DELETE", "/versions-strange/"+escaped(key)+"?versionId="+id, ""), 204, "")
		}
		d.want(d.do("DELETE", "/versions-strange", ""), 204, "")
	})
}

// Tags that are set while the object is replaced do not bring its old content back.
func TestTagsKeepNewContent(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoorOn(t, startCluster(t, 3))
		d.bucket("tags-race")
		const tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
		for i := range 30 {
			d.want(d.do("PUT", "/tags-race/a", "old"), 200, "")
			content := fmt.Sprint("new ", i)
			var all sync.WaitGroup
			all.Go(func() { d.do("PUT", "/tags-race/a?tagging", tags) })
			all.Go(func() { d.do("PUT", "/tags-race/a", content) })
			all.Wait()
			d.want(d.do("GET", "/tags-race/a", ""), 200, content)
		}
	})
}

// A setting that is changed at one server is in force at the others within a second.
func TestSettingsOfOtherServers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		other := d.another()
		d.bucket("settings-test")
		d.want(other.do("PUT", "/settings-test/a", "x"), 200, "")
		d.want(other.do("GET", "/settings-test/a", ""), 200, "x")

		// Versioning is stored in the layout, whereas each server caches the policy.
		d.versioning("settings-test", s3xml.Enabled)
		const policy = `{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::settings-test/*"}]}`
		d.want(d.do("PUT", "/settings-test?policy", policy), 204, "")
		bubble.Sleep(time.Second)
		if a := other.do("PUT", "/settings-test/a", "x"); a.header.Get("X-Amz-Version-Id") == "" {
			t.Errorf("the other server created no version: status %d, %s", a.status, a.body)
		}
		d.want(other.do("GET", "/settings-test/a", ""), 403, "AccessDenied")
	})
}
