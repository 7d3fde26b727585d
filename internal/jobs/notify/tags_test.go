package notify

import (
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/notification"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/record"
)

// importedMeta is s3Meta with the modification time that the object had in another store.
const importedMeta = `{"written":1000000000,"size":7,"md5":"mgNkuembtIDdJeHwKEyFVQ=="}`

// New tags cause no event, however the object was written, and even if the worker does not remember the object.
func testTagsOfAnyObject(r *rig) {
	t, ctx := r.t, r.t.Context()
	r.put("before", importedMeta)
	r.start(notification.Rule{})
	r.put("imported", importedMeta)
	r.put("native", "")
	r.want("Put imported", "Put native")
	r.open()
	for range record.MaxDone + 2 { // The lineage forgets the content's write.
		r.tag("imported")
	}
	r.tag("native")
	r.tag("before")
	r.put("unread", importedMeta)
	r.tag("unread")
	r.want("Put unread")

	// New content causes an event although it has the metadata of a rewrite.
	info := must(r.s.Stat(ctx, r.name("imported")))(t)
	must(r.s.Put(ctx, info.Name, strings.NewReader("CONTENT"), 7, client.PutOptions{Meta: client.Meta(info.Meta), IfVersion: info.Version}))(t)
	r.tag("imported")
	must(r.s.Append(ctx, r.name("native"), strings.NewReader("!"), 1))(t)
	r.want("Put imported", "Put native")
}

// An object that release 0.5.0 has tagged has a saved time and no marker. A client that replaces the content and
// keeps the metadata must cause an event.
func testUnmarkedMetadataOnNewContent(r *rig) {
	t, ctx := r.t, r.t.Context()
	r.start(notification.Rule{})
	r.put("k", s3Meta)
	r.want("Put k")
	info := must(r.s.Stat(ctx, r.name("k")))(t)
	a := objmeta.Of(&info)
	a.KeepAge(&info)
	meta := client.Meta(must(a.EncodeChanged())(t))
	replace := func(content string) {
		current := must(r.s.Stat(ctx, info.Name))(t)
		must(r.s.Put(ctx, info.Name, strings.NewReader(content), 7, client.PutOptions{Meta: meta, IfVersion: current.Version}))(t)
	}
	replace("content")
	r.want()
	replace("CONTENT")
	r.want("Put k")
}

// Metadata that has no room for a marker must not make a receiver loop.
func testTagsOfLargeMetadata(r *rig) {
	r.start(notification.Rule{})
	for _, limit := range []int{record.MaxTaggedMeta, foci.MaxMetaLen - objmeta.LineageRoom} {
		r.put("k", `{"size":7,"content_type":"`+strings.Repeat("x", limit-120)+`"}`)
		r.want("Put k")
		for range 3 {
			r.tag("k")
			r.want()
		}
		if info := must(r.s.Stat(r.t.Context(), r.name("k")))(r.t); objmeta.Decode(info.Meta).Rewrite != nil {
			r.t.Error("the metadata has room for a marker")
		}
	}
}

func testTagsOfOldVersions(r *rig) {
	t, ctx := r.t, r.t.Context()
	r.set(client.BucketSettings{Versioning: client.VersioningEnabled})
	inserted := foci.Version{Time: time.Now().Add(-time.Minute).UnixNano(), Nonce: 1}
	old := r.put("k", "")
	r.put("k", "")
	r.start(notification.Rule{})
	must(r.s.SetMeta(ctx, r.name("k"), client.VersionID(old), func([]byte) ([]byte, error) { return []byte("tags"), nil }))(t)
	r.want()
	must(r.s.PutVersion(ctx, r.name("k"), strings.NewReader("x"), 1, client.PutVersionOptions{ID: inserted}))(t)
	r.want("Put k " + inserted.String())
}
