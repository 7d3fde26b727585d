package s3

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestLateWriteChangesTheETag(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		for op, content := range map[record.Op]string{record.OpAppend: "abc", record.OpPut: "bc"} {
			n := foci.Name{Bucket: "late-" + content, Key: "k"}
			path := "/" + n.Bucket + "/k"
			d.bucket(n.Bucket)
			base, err := d.s.s.Put(t.Context(), n, strings.NewReader("a"), 1, client.PutOptions{})
			d.check(err)
			last, err := d.s.s.Append(t.Context(), n, strings.NewReader("c"), 1)
			d.check(err)
			old := d.want(d.do("GET", path, ""), 200, "ac").header
			d.check(d.cluster.StoreAt(t.Context(), n, op, base.Version.Next(), "b"))

			d.want(d.do("GET", path, "", "If-Match: "+old.Get("ETag")), 412, "")
			for _, validator := range []string{"ETag", "Last-Modified"} {
				d.want(d.do("GET", path, "", "Range: bytes=1-", "If-Range: "+old.Get(validator)), 200, content)
			}
			etag := strings.Trim(d.want(d.do("GET", path, "", "If-None-Match: "+old.Get("ETag")), 200, content).header.Get("ETag"), `"`)
			d.want(d.do("GET", "/"+n.Bucket, ""), 200, etag)
			d.want(d.do("GET", "/"+n.Bucket+"?versions", ""), 200, etag)
			o, err := d.s.s.Open(t.Context(), n, client.OpenOptions{Version: last.Version})
			d.check(err)
			if got := fmt.Sprintf("%x-1", o.Info().Written.Bytes()); got != etag {
				t.Errorf("a read by version has the identity %s, want %s", got, etag)
			}
			d.check(o.Close())

			// The content keeps its ETag when it becomes a noncurrent version.
			d.versioning(n.Bucket, "Enabled")
			d.want(d.do("PUT", path, "newer"), 200, "")
			d.want(d.do("GET", path+"?versionId=null", "", "If-Match: "+etag), 200, content)
		}
	})
}

func TestAppendsOfEarlierReleasesKeepTheirETag(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("early-appends")
		n, v := foci.Name{Bucket: "early-appends", Key: "k"}, foci.Version{Time: time.Now().UnixNano(), Nonce: 7}
		d.check(d.cluster.StoreAt(t.Context(), n, record.OpPut, v, "a"))
		d.check(d.cluster.StoreAt(t.Context(), n, record.OpAppend, v.Next(), "b"))
		d.want(d.do("GET", "/early-appends/k", "", fmt.Sprintf("If-Match: %x-1", v.Next().Bytes())), 200, "ab")
	})
}

func TestWrittenSelectsAppendedContent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("by-written")
		s, n := d.s.s, foci.Name{Bucket: "by-written", Key: "k"}
		add := func() client.Info {
			_, err := s.Append(t.Context(), n, strings.NewReader("a"), 1)
			d.check(err)
			info, err := s.Stat(t.Context(), n)
			d.check(err)
			return info
		}
		wantSelected := func(want client.Info) {
			t.Helper()
			r, err := s.Get(t.Context(), n, client.GetOptions{Version: want.Written})
			d.check(err)
			if d.check(r.Close()); r.Size != want.Size || r.Written != want.Written {
				t.Errorf("got %+v, want %+v", r.Info, want)
			}
		}
		first, second := add(), add()
		wantSelected(first)
		wantSelected(second)
		_, err := s.Void(t.Context(), n, second.Written)
		d.check(err)
		d.want(d.do("GET", "/by-written/k", "", "Range: bytes=1-"), 416, "")

		last := add()
		d.versioning(n.Bucket, "Enabled")
		d.want(d.do("PUT", "/by-written/k", "newer"), 200, "")
		wantSelected(last)
	})
}
