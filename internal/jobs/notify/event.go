package notify

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/notification"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// event is one thing that happened to an object.
type event struct {
	name string
	key  string
	// versionID is empty in an unversioned bucket.
	versionID client.VersionID
	// write is the write that the event reports. For the deletion of a version, it is the version's ID.
	write foci.Version
	// after is zero unless the event is the deletion of a version. It is then the newest write of the key that preceded the deletion.
	after foci.Version
	time  time.Time
	// andOlder reports that the deletion of a version has left no older version.
	andOlder bool
	// size is nil unless the event reports new content. etag is empty if that content is gone.
	size *int64
	etag string
	// writer is zero if the writer is unknown. attributes is nil unless the event reports content that exists.
	writer     foci.Writer
	attributes *objmeta.Attributes
	// restated reports that the change only stored the result of that write again, so the event has probably been sent.
	restated bool
	// gapFrom is the start of the period in which events may have been lost. It is set only in a gap event.
	gapFrom time.Time
}

// eventOf returns the event for a change, or false if the change causes no event. For the deletion of a version, the
// caller must set the event's time and its place among the key's changes.
func eventOf(b *client.Bucket, c *client.Change, o *client.ChangeOutcome) (event, bool) {
	e := event{key: c.Key, write: c.Version}
	if o.Versioned {
		e.versionID = o.Version.ID
	}
	switch {
	case !o.Applied || c.Kind == client.ChangeLock:
		return e, false
	case c.Kind == client.ChangeVersionDelete:
		e.name = notification.Delete
		e.write, _ = foci.ParseVersion(string(c.VersionID)) // The ID is valid, because the outcome was read with it.
	case o.Exists && !o.Version.DeleteMarker:
		e.describe(b.Name, o)
	case o.Exists:
		e.name, e.write = notification.MarkerCreated, o.Version.Cursor
	case !o.Versioned || c.VersionID == "" || c.Kind == client.ChangeRemove:
		if e.name = notification.Delete; !o.Newest.IsZero() {
			e.write = o.Newest
		}
	case c.Kind == client.ChangeDeleteMarker:
		e.name = notification.MarkerCreated
	case c.Kind == client.ChangePut:
		e.name, e.size = notification.Put, &c.Size
	default: // A deleted version had been stored again, and nothing says whether it had content.
		return e, false
	}
	e.time = time.Unix(0, e.write.Time)
	if c.Kind != client.ChangeVersionDelete { // Nothing records who has deleted a version.
		e.writer = o.Writer
	}
	switch {
	case c.Kind == client.ChangeVersionDelete:
	case o.Versioned && c.VersionID != "":
		e.restated = e.write.Less(c.Version) && c.Kind == client.ChangeVersionUpdate
		// Unversioned content is stored again as the null version before its first change in a versioned bucket.
		e.restated = e.restated || c.Null && e.write.Time == c.Version.Time && b.Versioning == client.VersioningEnabled
	case o.Exists: // The object has new tags, or a compare-and-set has confirmed it.
		e.restated = e.write.Time < o.Version.Cursor.Time
	}
	return e, true
}

// maxMarkable is the metadata size up to which there is always room for an [objmeta.Rewrite], which takes less than 256 bytes.
const maxMarkable = record.MaxTaggedMeta - 256

// describe makes e report the content that an object or version has.
func (e *event) describe(bucket string, o *client.ChangeOutcome) {
	info := objmeta.VersionInfo(bucket, &o.Version)
	a := objmeta.Of(&info)
	e.name, e.size, e.etag, e.write = notification.Put, &info.Size, a.ETag(&info), o.Version.Written
	e.attributes = a
	if a.Joined != "" {
		e.name = notification.Multipart
	}
	if e.write.IsZero() { // No group has the version's content.
		e.write, e.size, e.etag = o.Version.Cursor, nil, ""
	}
	if appended := o.Version.Written != o.Version.Cursor; o.Versioned || appended {
		return
	}
	// New tags or a new ACL rewrite an unversioned object.
	e.write = objmeta.ContentWrite(o)
	if len(o.Version.Meta) <= maxMarkable {
		return
	}
	// The metadata may have been too large for a rewrite marker, so use the time in the metadata to find the
	// write that stored the content. This also matches new content whose metadata was copied from the old object.
	if i := slices.IndexFunc(o.Earlier, func(v foci.Version) bool { return v.Time == a.Written }); i >= 0 && a.Size != nil && a.Rewrite == nil {
		e.write = o.Earlier[i]
	}
}

// id identifies an event of one job. Every node computes the same ID for the same event.
type id [16]byte

func (i id) String() string { return hex.EncodeToString(i[:]) }

func (e *event) id(job string) id {
	name := e.name
	// These events share the ID of a put, because a version that is gone can be reported as a put.
	if name == notification.Multipart || name == notification.MarkerCreated {
		name = notification.Put
	}
	return idOf(job, e.key, name, e.write.String())
}

// sequencer returns 48 hexadecimal digits that sort the events of one key. The first 32 digits are the version of the
// key's newest write when the event happened. The last 16 digits are zero, except for the deletion of a version. For a
// deletion they hold the deletion's time, which sorts the deletion after that write and before the next write.
func (e *event) sequencer() string {
	if e.after.IsZero() {
		return fmt.Sprintf("%X%016X", e.write.Bytes(), 0)
	}
	return fmt.Sprintf("%X%016X", e.after.Bytes(), e.time.UnixNano())
}

// The types below are the event message structure of S3, in its version 2.1. Only [message.toMinIO] sets the fields
// EventName and Key of a message, Source of a record, and ContentType and UserMetadata of an object.
type (
	message struct {
		EventName string `json:",omitempty"`
		Key       string `json:",omitempty"`
		Records   []eventRecord
	}

	eventRecord struct {
		EventVersion      string            `json:"eventVersion"`
		EventSource       string            `json:"eventSource"`
		Region            string            `json:"awsRegion"`
		EventTime         string            `json:"eventTime"`
		EventName         string            `json:"eventName"`
		UserIdentity      identity          `json:"userIdentity"`
		RequestParameters map[string]string `json:"requestParameters"`
		ResponseElements  map[string]string `json:"responseElements"`
		S3                s3Entity          `json:"s3"`
		Gap               gapEntity         `json:"gap,omitzero"`
		Writer            foci.Writer       `json:"writer,omitzero"` // Writer is an extension of Foci.
		Source            *minioSource      `json:"source,omitempty"`
	}

	// gapEntity is an extension of Foci.
	gapEntity struct {
		From string `json:"from"`
		To   string `json:"to"`
	}

	identity struct {
		PrincipalID string `json:"principalId"`
	}

	s3Entity struct {
		SchemaVersion   string       `json:"s3SchemaVersion"`
		ConfigurationID string       `json:"configurationId"`
		Bucket          bucketEntity `json:"bucket"`
		Object          objectEntity `json:"object"`
	}

	bucketEntity struct {
		Name          string   `json:"name"`
		OwnerIdentity identity `json:"ownerIdentity"`
		ARN           string   `json:"arn"`
	}

	objectEntity struct {
		Key       string           `json:"key"`
		Size      *int64           `json:"size,omitempty"`
		ETag      string           `json:"eTag,omitempty"`
		VersionID client.VersionID `json:"versionId,omitempty"`
		Sequencer string           `json:"sequencer"`

		ContentType  string            `json:"contentType,omitempty"`
		UserMetadata map[string]string `json:"userMetadata,omitempty"`
	}
)

// encode returns the message that a rule's job sends for the event. The logs record only the writer of a request, so the
// other fields that describe the request are empty, and the address is 0.0.0.0. Some parsers require those fields.
func (e *event) encode(j *job.Job, rule *notification.Rule) []byte {
	if j.Owner.Name != "" { // Only administrators see writers, and the owner of a user's rule may have only the right to list.
		listed := *e
		listed.writer, listed.attributes = foci.Writer{}, nil
		e = &listed
	}
	var gap gapEntity
	if e.name == notification.Gap {
		gap = gapEntity{formatTime(e.gapFrom), formatTime(e.time)}
	}
	response := map[string]string{"x-amz-request-id": "", "x-amz-id-2": ""}
	if e.andOlder { // Compaction drops the deletions of those older versions, so the rule may never read them.
		response["x-foci-and-older"] = "true"
	}
	size := e.size
	if size == nil && e.name != notification.Delete && e.name != notification.MarkerCreated { // See [objectEntity.MarshalJSON].
		size = new(int64)
	}
	m := message{Records: []eventRecord{{
		EventVersion: "2.1", EventSource: "aws:s3", Region: "us-east-1", EventName: e.name, EventTime: formatTime(e.time), Gap: gap,
		UserIdentity: identity{e.writer.Name}, Writer: e.writer,
		RequestParameters: map[string]string{"sourceIPAddress": "0.0.0.0"},
		ResponseElements:  response,
		S3: s3Entity{
			SchemaVersion: "1.0", ConfigurationID: rule.ID,
			Bucket: bucketEntity{Name: j.Bucket, OwnerIdentity: identity{iam.OwnerID}, ARN: "arn:aws:s3:::" + j.Bucket},
			Object: objectEntity{
				Key:  strings.ReplaceAll(url.QueryEscape(e.key), "%2F", "/"),
				Size: size, ETag: e.etag, VersionID: e.versionID, Sequencer: e.sequencer(),
			},
		},
	}}}
	if rule.UsesMinIOFormat() {
		m.toMinIO(e)
	}
	body, _ := json.Marshal(m) // The message holds only strings and numbers.
	return body
}

// testEvent returns the message with which S3 tests a destination.
func testEvent(now time.Time) []byte {
	return fmt.Appendf(nil, `{"Service":"Foci","Event":"s3:TestEvent","Time":%q}`, formatTime(now))
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }
