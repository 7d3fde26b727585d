package versions

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// fullMeta returns metadata of the given size, whose entry "big" begins with prefix.
func fullMeta(id foci.Version, size int, prefix string) string {
	head := fmt.Sprintf(`{"version":%q,"etag":"e-2","tags":"a=1","metadata":{"small":"s","big":"%s`, id, prefix)
	return head + strings.Repeat("x", size-len(head)-3) + `"}}`
}

func TestMetadataWithoutRoomForAVersionHeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newOldBucket(t)
		metas := []string{
			fullMeta(b.id(1), 8012, ""), fullMeta(b.id(2), 8013, ""), fullMeta(b.id(3), foci.MaxMetaLen, strings.Repeat(`\u0026`, 50)),
			fullMeta(b.id(4), foci.MaxMetaLen, ""), fullMeta(b.id(5), foci.MaxMetaLen, ""),
		}
		for i, meta := range metas[:4] {
			b.recordWithMeta("k", i+1, "v", "a", meta)
		}
		b.put(name("k"), "b", metas[4])
		opaque := strings.Repeat("\xff", foci.MaxMetaLen)
		b.put(name("native"), "", opaque)
		b.record("native", 1, "v", "a")
		m := Migrator{b.s}
		b.must(m.old().Begin(t.Context(), bucket))
		b.must(m.Bucket(t.Context(), bucket))
		b.checkMigrated(map[string][]string{"k": {"5:b", "4:a", "3:a", "2:a", "1:a"}, "native": {"null:", "1:a"}})

		wantSaved := func(meta []byte, want string) {
			key := strings.TrimPrefix(objmeta.Decode(meta).Metadata["foci-full-metadata"], reserved.Bucket+"/")
			r, err := b.s.Get(t.Context(), foci.Name{Bucket: reserved.Bucket, Key: key}, client.GetOptions{})
			b.must(err)
			got, err := io.ReadAll(r)
			if b.must(errors.Join(err, r.Close())); string(got) != want {
				t.Errorf("%s holds %.80q, want %.80q", key, got, want)
			}
		}
		for i := len(metas) - 1; i >= 0; i-- { // Each version must be able to become current.
			info, err := b.s.Stat(t.Context(), name("k"))
			b.must(err)
			a := objmeta.Decode(info.Meta)
			if i >= 3 {
				wantSaved(info.Meta, metas[i])
			}
			if a.Joined != "e-2" || a.Tags != "a=1" || a.Metadata["small"] != "s" || i < 3 && a.Metadata["big"] != objmeta.Decode([]byte(metas[i])).Metadata["big"] {
				t.Errorf("version %d has lost attributes: %.200s", i+1, info.Meta)
			}
			_, err = b.s.DeleteVersion(t.Context(), name("k"), info.VersionID)
			b.must(err)
		}
		info, err := b.s.Stat(t.Context(), name("native"))
		b.must(err)
		wantSaved(info.Meta, opaque)
	})
}

// Policies and lifecycle rules depend on tags, so tags must stay even if they are the largest entry.
func TestShortenedMetadataKeepsTags(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newOldBucket(t)
		values := map[string]string{"plain": strings.Repeat("v", 4500), "escaped": strings.Repeat("é", 1330)}
		for key, value := range values {
			head := fmt.Sprintf(`{"version":%q,"s3_acl":"private","tags":"a=%s","cache_control":"`, b.id(2), url.QueryEscape(value+"+&"))
			b.put(name(key), "a", head+strings.Repeat("x", foci.MaxMetaLen-len(head)-2)+`"}`)
			b.record(key, 1, "v", "a")
		}
		m := Migrator{b.s}
		b.must(m.old().Begin(t.Context(), bucket))
		b.must(m.Bucket(t.Context(), bucket))
		for key, value := range values {
			info, err := b.s.Stat(t.Context(), name(key))
			b.must(err)
			a := objmeta.Decode(info.Meta)
			if tags, err := url.ParseQuery(a.Tags); err != nil || tags.Get("a") != value+"+&" || a.ACL != "private" {
				t.Errorf("%s has the tags %.40q and the ACL %q, error %v", key, a.Tags, a.ACL, err)
			}
		}
	})
}
