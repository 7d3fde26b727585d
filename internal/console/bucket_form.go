package console

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
)

// bucketSetting is a setting of a bucket, and the form fields that edit it.
type bucketSetting struct {
	label  string
	fields []string
}

var bucketSettings = []bucketSetting{
	{"versioning", []string{"versioning"}},
	{"size limit", []string{"quota-bytes"}},
	{"object limit", []string{"quota-objects"}},
	{"compression", []string{"compress"}},
	{"encryption", []string{"encryption"}},
	{"object lock", []string{"lock", "mode", "period", "unit"}},
}

// bucketFields returns the form fields that show the settings of b. Saving them changes nothing.
func bucketFields(b *client.Bucket) url.Values {
	v := url.Values{"versioning": {string(b.Versioning)}, "encryption": {b.Encryption.Key}, "unit": {"d"}}
	if b.Compression != "" {
		v.Set("compress", string(b.Compression))
	}
	if q := b.Quota; q != nil && q.Bytes > 0 {
		v.Set("quota-bytes", exactSize(q.Bytes))
	}
	if q := b.Quota; q != nil && q.Objects > 0 {
		v.Set("quota-objects", strconv.FormatInt(q.Objects, 10))
	}
	if l := b.ObjectLock; l != nil {
		v.Set("lock", "on")
		if v.Set("mode", string(l.Mode)); l.Mode != "" {
			v.Set("period", strconv.Itoa(l.Days+l.Years))
		}
		if l.Years > 0 {
			v.Set("unit", "y")
		}
	}
	return v
}

// spaceBeforeUnit matches the space that the console shows in a size, and that the command line omits.
var spaceBeforeUnit = regexp.MustCompile(` +([KMGT]iB|B)$`)

// exactSize formats a number of bytes in the largest unit that needs no rounding.
func exactSize(n int64) string {
	unit := "B"
	for _, larger := range []string{"KiB", "MiB", "GiB", "TiB"} {
		if n%1024 == 0 {
			n, unit = n/1024, larger
		}
	}
	return fmt.Sprintf("%d %s", n, unit)
}

// differs reports whether two forms have different values for a setting.
func (s *bucketSetting) differs(a, b url.Values) bool {
	return slices.ContainsFunc(s.fields, func(f string) bool { return a.Get(f) != b.Get(f) })
}

// bucketForm is the state of a form of the bucket pages.
type bucketForm struct {
	url.Values
	// Errors holds the reasons why the form was refused, by field name. The empty name is for the form as a whole.
	Errors map[string]error
}

func newBucketForm(v url.Values) *bucketForm {
	return &bucketForm{Values: v, Errors: map[string]error{}}
}

// bucketField is a field of a form, for a template.
type bucketField struct {
	Name, Label, Placeholder, Value string
	Error                           error
}

// Field returns a field by name. The optional texts are its label and its placeholder.
func (f *bucketForm) Field(name string, texts ...string) bucketField {
	texts = append(texts, "", "")
	return bucketField{Name: name, Label: texts[0], Placeholder: texts[1], Value: f.Get(name), Error: f.Errors[name]}
}

// refuse records why a field is invalid, unless err is nil.
func (f *bucketForm) refuse(field string, err error) {
	if err != nil {
		f.Errors[field] = cmp.Or(f.Errors[field], err)
	}
}

// bucketFormFields is like [formFields] for the settings of a bucket.
var bucketFormFields = map[string]string{"object_lock": "lock", "default_retention": "period", "quota.bytes": "quota-bytes", "quota.objects": "quota-objects"}

// refuseSetting records the error of a request at the field of its setting, unless err is nil.
func (f *bucketForm) refuseSetting(err error) {
	field := ""
	if e, ok := errors.AsType[*fieldError](inSettingField(bucketFormFields, err)); ok {
		field, err = e.field, e.error
	}
	f.refuse(field, err)
}

// number parses a field that holds a non-negative integer. An empty field is zero.
func (f *bucketForm) number(field string, bits int) int64 {
	text := strings.TrimSpace(f.Get(field))
	n, err := strconv.ParseInt(cmp.Or(text, "0"), 10, bits)
	if err != nil || n < 0 {
		f.refuse(field, invalidf("%.40q: enter a whole number from 0 to %d, or leave the field empty", text, uint64(1)<<(bits-1)-1))
	}
	return n
}

// checked reports whether a checkbox is checked.
func (f *bucketForm) checked(field string) bool {
	if v := f.Get(field); v != "" && v != "on" {
		f.refuse(field, invalidf("%.40q: want on, or nothing", v))
	}
	return f.Get(field) == "on"
}

// cancelLink returns the address of a page that shows the form as it was sent.
func cancelLink(path string, sent url.Values) string {
	return path + "?" + ownFields(sent).Encode()
}

// mergeBucketForm applies the user's edits to the current settings of a bucket. The field "was" of the sent form holds
// the values that the user saw, so a setting that the user left alone keeps its current value. If both the user and
// someone else have changed a setting, the form shows an error for that setting.
func mergeBucketForm(sent url.Values, b *client.Bucket) *bucketForm {
	current, f := bucketFields(b), newBucketForm(bucketFields(b))
	was, err := url.ParseQuery(sent.Get("was"))
	if err != nil || len(was) == 0 {
		f.refuse("", invalidf("the form does not include the original settings; make your change again"))
		return f
	}
	for _, s := range bucketSettings {
		if !s.differs(sent, was) {
			continue
		}
		for _, field := range s.fields {
			f.Set(field, sent.Get(field))
		}
		if s.differs(current, was) && s.differs(current, sent) {
			now := cmp.Or(current.Get(s.fields[0]), "none")
			if s.fields[0] == "lock" {
				now = bucketadmin.LockText(b.ObjectLock)
			}
			f.refuse(s.fields[0], invalidf("someone else changed the %s to %q after you opened this page; save again to replace that value", s.label, now))
		}
	}
	return f
}

// change returns the settings in which the form differs from b. It records invalid fields in f.Errors.
func (f *bucketForm) change(b *client.Bucket) (s client.BucketSettings) {
	current := bucketFields(b)
	edited := func(field string) bool { return f.Get(field) != current.Get(field) }
	if edited("versioning") {
		s.Versioning = client.Versioning(cmp.Or(f.Get("versioning"), "off"))
	}
	quota := client.Quota{Bytes: client.KeepLimit, Objects: client.KeepLimit}
	if edited("quota-bytes") {
		var size display.Size
		f.refuse("quota-bytes", size.Set(sizeSetting(f.Get("quota-bytes"))))
		quota.Bytes, s.Quota = int64(size), &quota
	}
	if edited("quota-objects") {
		quota.Objects, s.Quota = f.number("quota-objects", 64), &quota
	}
	if edited("compress") {
		var err error
		s.Compression, err = client.ParseCompression(cmp.Or(f.Get("compress"), string(client.CompressionOff)))
		f.refuse("compress", err)
	}
	if edited("encryption") {
		s.Encryption = &client.Encryption{Key: f.Get("encryption")}
	}
	if f.checked("lock") && b.ObjectLock == nil {
		s.ObjectLock = new(client.BucketLock)
	}
	switch {
	case b.ObjectLock != nil && !f.checked("lock"):
		f.refuse("lock", invalidf("object lock cannot be turned off; to stop locking new versions, set the default retention to None"))
	case f.Get("mode") != "" && (edited("mode") || edited("period") || edited("unit")):
		var err error
		s.ObjectLock, err = bucketadmin.ParseRetention(f.Get("mode") + ":" + strings.TrimSpace(f.Get("period")) + f.Get("unit"))
		f.refuse("period", err)
	case edited("mode"):
		s.ObjectLock = new(client.BucketLock)
	case edited("period") && f.Get("period") != "":
		f.refuse("period", invalidf("a period needs a retention mode; choose a mode, or clear the period"))
	}
	if s.ObjectLock != nil && !f.checked("lock") {
		s.ObjectLock = nil
		f.refuse("lock", bucketadmin.ErrNoLock)
	} else if s.ObjectLock != nil {
		s.Versioning = cmp.Or(s.Versioning, client.VersioningEnabled)
	}
	if s.Versioning == b.Versioning {
		s.Versioning = client.VersioningOff
	}
	return s
}

// consequences lists the effects of a change that cannot be undone, or that weaken the protection of data.
// usage is nil if it is not known.
func consequences(b *client.Bucket, s *client.BucketSettings, usage *client.Usage) (all []string) {
	add := func(when bool, format string, args ...any) {
		if when {
			all = append(all, fmt.Sprintf(format, args...))
		}
	}
	if l := s.ObjectLock; l != nil {
		period := display.Plural(l.Days, "day")
		if l.Years > 0 {
			period = display.Plural(l.Years, "year")
		}
		add(b.ObjectLock == nil, "Object lock is enabled permanently. Versioning is enabled too, and can never be suspended.")
		add(l.Mode == client.Compliance, "Nobody, not even an administrator, can delete a new version for %s. The bucket cannot be removed until then.", period)
		add(l.Mode == client.Governance, "For %s, a new version can be deleted only by an administrator who bypasses the retention.", period)
		add(l.Mode == "" && b.ObjectLock != nil, "New versions get no retention, so they can be deleted at any time.")
		if old := b.ObjectLock; old != nil && old.Mode != "" {
			add(true, "This replaces the default retention %s. Existing versions keep their retention.", bucketadmin.RetentionText(old))
		}
	}
	add(s.Versioning == client.VersioningEnabled && b.Versioning == client.VersioningOff && s.ObjectLock == nil,
		"Every put and delete keeps the version that it replaces, and old versions use space until they are deleted. Versioning can be suspended later, but never turned off.")
	add(s.Versioning == client.VersioningSuspended,
		"While versioning is suspended, new writes of a key replace each other permanently. A put, a delete or a lifecycle expiry also destroys the content "+
			"that the key had before versioning was enabled. Versions that were written with versioning enabled stay. Versioning can never be turned off.")
	if e := s.Encryption; e != nil {
		add(e.IsZero(), "New objects are stored without encryption. Encrypted objects stay encrypted, and still need their master key.")
		add(!e.IsZero(), "New objects are encrypted under the master key %q. If you lose that key, nobody can read them, so keep a copy of the master key file outside the cluster.", e.Key)
	}
	add(s.Compression == client.CompressionAll,
		"Encrypted writes are compressed too, except those with a customer's key (SSE-C). Their compressed lengths reveal something about their content.")
	if q := s.Quota; q != nil && usage != nil {
		add(q.Bytes > 0 && q.Bytes <= usage.TotalBytes() || q.Objects > 0 && q.Objects <= usage.TotalObjects(),
			"The bucket has already reached this quota, so it refuses new data until you delete some.")
	}
	return all
}
