package notify

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/notification"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func TestEvents(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*rig){
		"unversioned": testUnversioned, "tags": testTags, "filter": testFilter, "versions": testVersions,
		"deleted-versions": testDeletedVersions, "null-versions": testNullVersions, "failed-writes": testFailedWrites,
		"gap": testGap, "permission": testPermission, "protected": testProtected, "compacted": testCompacted,
		"compacted-in-a-pause": testCompactedInAPause, "takeover": testTakeover, "owner": testOwner, "redefined": testRedefined,
		"owners-key": testOwnersKey, "tags-of-any-object": testTagsOfAnyObject, "tags-of-old-versions": testTagsOfOldVersions,
		"replaced-bucket": testReplacedBucket,
		"owners-name":     testOwnersName, "unmarked-metadata": testUnmarkedMetadataOnNewContent, "large-metadata": testTagsOfLargeMetadata,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) { test(newRig(t, name)) })
		})
	}
}

// newRig starts a cluster that has a bucket and a webhook with the given name.
func newRig(t *testing.T, name string) *rig {
	// With one replica, the feed has exactly the order of the writes. A slow third replica could list them in another order.
	cluster := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1)})
	s := client.Hosted(cluster.Nodes[0].Peer()).Session(client.SessionOptions{})
	r := &rig{t: t, s: s, bucket: name, ids: map[string]bool{}, owner: job.Owner{Name: "alice", Rights: "*=rw"}}
	must(s.RegisterBucket(t.Context(), name))(t)
	server := bubble.Server(t, r)
	hook := destination.Destination{Name: name, Kind: destination.Webhook, Address: server.URL, Users: []string{"alice"}}
	check(t, destination.NewStore(s).Add(t.Context(), hook, destination.Secret{SigningKey: testKey}))
	return r
}

// s3Meta is the metadata that the gateway stores for "content".
const s3Meta = `{"size":7,"md5":"mgNkuembtIDdJeHwKEyFVQ=="}`

func wantOrder(t *testing.T, earlier, later eventRecord) {
	t.Helper()
	if a, b := earlier.S3.Object.Sequencer, later.S3.Object.Sequencer; a >= b || len(a) != len(b) {
		t.Errorf("the sequencer of %+v is not below that of %+v", earlier, later)
	}
}

// An event that still waits when the bucket is replaced must not describe the new bucket's object.
func testReplacedBucket(r *rig) {
	t, ctx := r.t, r.t.Context()
	r.start(notification.Rule{})
	r.put("key", "")
	waiting := r.read()
	r.remove("key")
	check(t, r.s.Client().RemoveBucket(ctx, r.bucket, client.BucketOptions{}))
	must(r.s.RegisterBucket(ctx, r.bucket))(t)
	r.put("key", s3Meta)
	r.skip()
	r.notify(waiting[0])
	r.want("Gap key")
}

func testUnversioned(r *rig) {
	t, ctx := r.t, r.t.Context()
	r.put("before", "")
	r.start(notification.Rule{})
	r.put("dir/a b+ü", s3Meta)
	r.put("k", "")
	r.put("parts", `{"size":7,"etag":"abc-2"}`)
	first := r.want("Put dir/a+b%2B%C3%BC", "Put k", "CompleteMultipartUpload parts")
	if e, o := first[0], first[0].S3.Object; *o.Size != 7 || o.ETag != "9a0364b9e99bb480dd25e1f0284c8555" || e.S3.ConfigurationID != "rule" || e.S3.Bucket.Name != r.bucket {
		t.Errorf("the event is %+v", e)
	}
	must(r.s.Append(ctx, r.name("k"), strings.NewReader("!"), 1))(t)
	appended := r.want("Put k")[0]
	if wantOrder(t, first[1], appended); *appended.S3.Object.Size != 8 {
		t.Errorf("the size after an append is %d", *appended.S3.Object.Size)
	}
	r.put("k", "")
	r.remove("k")
	removed := r.want("Delete k")[0]
	wantOrder(t, appended, removed)
	must(r.s.Put(ctx, r.name("k"), strings.NewReader(""), 0, client.PutOptions{IfAbsent: true}))(t)
	wantOrder(t, removed, r.want("Put k")[0])
}

// tag changes the tags of an unversioned object as the gateway does.
func (r *rig) tag(key string) {
	o := must(r.s.Open(r.t.Context(), r.name(key), client.OpenOptions{}))(r.t)
	defer o.Close()
	info := o.Info()
	a := objmeta.Of(&info)
	a.Tags += "x"
	meta := must(a.EncodeRewrite(r.t.Context(), r.s, &info))(r.t)
	must(o.Redescribe(r.t.Context(), client.PutOptions{Meta: client.Meta(meta), IfVersion: info.Version}))(r.t)
}

// A receiver that tags each new object must not be sent another event for the tags.
func testTags(r *rig) {
	r.put("before", s3Meta)
	r.start(notification.Rule{})
	r.put("early", s3Meta)
	r.want("Put early")
	r.put("late", s3Meta)
	for _, key := range []string{"before", "early", "early", "late"} {
		r.tag(key)
	}
	r.want("Put late")
}

func testFilter(r *rig) {
	r.start(notification.Rule{Prefix: "in/", Suffix: ".jpg", Events: []string{"s3:" + notification.Put}})
	for _, key := range []string{"in/a.jpg", "in/a.png", "out/a.jpg"} {
		r.put(key, "")
	}
	r.want("Put in/a.jpg")
	r.remove("in/a.jpg")
	r.want()
}

func testVersions(r *rig) {
	t := r.t
	r.set(client.BucketSettings{Versioning: client.VersioningEnabled})
	r.start(notification.Rule{})
	v1, v2, marker := r.put("k", ""), r.put("k", ""), r.remove("k")
	events := r.want("Put k "+v1, "Put k "+v2, "DeleteMarkerCreated k "+marker)

	must(r.s.SetMeta(t.Context(), r.name("k"), client.VersionID(v2), func([]byte) ([]byte, error) { return []byte("new"), nil }))(t)
	r.deleteVersion("k", v1)
	deleted := r.want("Delete k " + v1)[0]
	wantOrder(t, events[2], deleted)
	r.deleteVersion("k", marker) // v2 becomes current again, which is no new version.
	undeleted := r.want("Delete k " + marker)[0]
	wantOrder(t, deleted, undeleted)

	must(r.s.Append(t.Context(), r.name("k"), strings.NewReader("!"), 1))(t)
	wantOrder(t, undeleted, r.want("Put k " + v2)[0])
}

// The worker reads each of these changes only after the last one.
func testDeletedVersions(r *rig) {
	r.set(client.BucketSettings{Versioning: client.VersioningEnabled})
	r.start(notification.Rule{})
	a1, a2, a3 := r.put("a", ""), r.put("a", ""), r.remove("a")
	r.deleteVersion("a", a2)
	r.deleteVersion("a", a3)
	r.deleteVersion("a", a1)
	a4 := r.put("a", "")
	b1, b2 := r.put("b", ""), r.put("b", "")
	r.deleteVersion("b", b1)
	b3 := r.put("b", "")
	r.want("Put a "+a1, "Put a "+a2, "DeleteMarkerCreated a "+a3, "Delete a "+a2, "Delete a "+a3, "Delete a "+a1, "Put a "+a4,
		"Put b "+b1, "Put b "+b2, "Delete b "+b1, "Put b "+b3)
}

// Compaction can remove a deleted version before the feed has read it. The feed then reports only the deletion.
func testCompacted(r *rig) {
	r.set(client.BucketSettings{Versioning: client.VersioningEnabled})
	old := r.put("k", "")
	r.start(notification.Rule{})
	unread := r.put("k", "")
	r.skip()
	r.deleteVersion("k", old)
	r.want("Delete k " + old)
	r.deleteVersion("k", unread)
	if e := r.want("Gap k", "Put k "+unread, "Delete k "+unread)[2]; e.ResponseElements["x-foci-and-older"] != "true" {
		r.t.Errorf("the deletion %+v does not cover the older versions", e)
	}
}

func testCompactedInAPause(r *rig) {
	r.set(client.BucketSettings{Versioning: client.VersioningEnabled})
	r.start(notification.Rule{})
	paused := time.Now()
	unread := r.put("k", "")
	r.skip()
	r.deleteVersion("k", unread)
	r.takeOver(paused)
	r.want("Gap k", "Put k "+unread, "Delete k "+unread)
}

// A deletion keeps its place although the next run has not seen the key's earlier writes.
func testTakeover(r *rig) {
	r.set(client.BucketSettings{Versioning: client.VersioningEnabled})
	b1, c1 := r.put("backlog", ""), r.put("retried", "")
	r.start(notification.Rule{})
	behind := time.Now()
	b2, c2 := r.put("backlog", ""), r.put("retried", "")
	before := r.want("Put backlog "+b2, "Put retried "+c2)
	r.deleteVersion("retried", c1)
	c3 := r.put("retried", "")
	records := r.read()

	r.takeOver(behind) // The time of a cursor stays behind while the feed has a backlog.
	r.deleteVersion("backlog", b1)
	b3 := r.put("backlog", "")
	for _, c := range records {
		r.notify(job.ChangeOf(c).Of(c.Key))
	}
	after := r.want("Delete backlog "+b1, "Put backlog "+b3, "Delete retried "+c1, "Put retried "+c3)
	wantOrder(r.t, before[0], after[0])
	wantOrder(r.t, before[1], after[2])
}

func testNullVersions(r *rig) {
	r.put("k", "")
	r.start(notification.Rule{})
	r.set(client.BucketSettings{Versioning: client.VersioningEnabled})
	id := r.put("k", "") // The old content becomes the null version, which is no new version.
	r.want("Put k " + id)
	r.set(client.BucketSettings{Versioning: client.VersioningSuspended})
	r.put("k", "")
	r.want("Put k null")
	r.deleteVersion("k", "null")
	r.want("Delete k null")
}

// The feed can report a write that only one replica has stored, and that has lost to another write or is still on its way.
func testFailedWrites(r *rig) {
	r.start(notification.Rule{})
	fail := func(key string, versioned bool, kinds ...client.ChangeKind) (changes []client.Change) {
		for _, kind := range kinds {
			c := client.Change{Key: key, Kind: kind, Version: foci.Version{Time: time.Now().UnixNano(), Nonce: 1}}
			if versioned {
				c.VersionID = client.VersionID(c.Version.String())
			}
			changes = append(changes, c)
		}
		return changes
	}
	r.put("k", "")
	for _, c := range append(fail("k", false, client.ChangePut, client.ChangeRemove), fail("missing", false, client.ChangePut, client.ChangeRemove)...) {
		r.notify(c)
	}
	r.want("Put k")

	r.set(client.BucketSettings{Versioning: client.VersioningEnabled})
	all := []client.ChangeKind{client.ChangePut, client.ChangeDeleteMarker}
	v1 := r.put("v", "")
	lost := fail("v", true, all...)
	v2, v3 := r.put("v", ""), r.put("v", "")
	r.deleteVersion("v", v1)
	r.deleteVersion("v", v2) // This erasure covers all older IDs, including those of the lost writes.
	for _, c := range slices.Concat(lost, fail("v", true, append(all, client.ChangeVersionDelete)...), fail("missing", true, all...)) {
		r.notify(c)
	}
	r.want("Put v "+v1, "Put v "+v2, "Put v "+v3, "Delete v "+v1, "Delete v "+v2)
}

func testGap(r *rig) {
	r.start(notification.Rule{Prefix: "in/", Events: []string{notification.AllRemoved}})
	from := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	r.retry("the gap event", func() error { return r.worker.NotifyGap(r.t.Context(), from, from.Add(time.Hour)) })
	if gap := r.want("Gap in/")[0].Gap; gap != (gapEntity{"2030-01-02T03:04:05.000Z", "2030-01-02T04:04:05.000Z"}) {
		r.t.Errorf("the gap is %+v", gap)
	}
}

// Encryption and object lock add records to the logs, but no events.
func testProtected(r *rig) {
	r.set(client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}, Encryption: &client.Encryption{Key: testcluster.NamedKey}})
	r.start(notification.Rule{})
	v1, v2 := r.put("k", s3Meta), r.put("k", s3Meta)
	r.deleteVersion("k", v2)
	r.deleteVersion("k", v1)
	r.want("Put k "+v1, "Put k "+v2, "Delete k "+v2, "Delete k "+v1)
}
