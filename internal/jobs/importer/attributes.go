package importer

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// original returns the source's object or version.
func (k *keySync) original(e *entry) *object {
	o := &object{source: k.source, bucket: k.from, key: k.key, entry: e}
	if k.sourceVersioned {
		o.version = e.id
	}
	return o
}

// readTags returns the tags of the source's version in canonical form. If they cannot be carried over, it reports a
// finding and returns false, so that the content is still copied.
func (k *keySync) readTags(ctx context.Context, e *entry) (tags string, ok bool, err error) {
	if k.noTags.Load() {
		return "", true, nil
	}
	text, err := k.original(e).part(ctx, "tagging", "Tagging")
	switch {
	case errors.Is(err, errUnsupported):
		k.noTags.Store(true)
		return "", true, nil
	case errors.Is(err, errDenied):
		k.reportOnce(Failed, "the source denies access to the tags of objects; allow s3:GetObjectTagging and s3:GetObjectVersionTagging, and run the command again")
		return "", false, nil
	case err != nil || !hasElement(text, "Tag"):
		return "", err == nil, err
	}
	values, err := s3xml.ReadTagging(bytes.NewReader(text))
	if err == nil {
		_, err = objmeta.ParseTags(values.Encode())
	}
	if err != nil {
		k.reportOn(e, Failed, "the tags cannot be stored in Foci, so change them at the source: "+s3err.Message(err))
		return "", false, nil
	}
	return values.Encode(), true, nil
}

// tagProbes is the number of objects whose tags are requested even though their headers report no tags. A store
// omits the header if the credential may not read tags, and some stores always omit it.
const tagProbes = 16

// tagsOf is like readTags, but skips the request if the headers of a GET show that the version has no tags.
func (k *keySync) tagsOf(ctx context.Context, e *entry, h http.Header) (string, error) {
	count := h.Get("X-Amz-Tagging-Count")
	if count == "0" || count == "" && !k.hiddenTag.Load() && k.tagProbes.Add(1) > tagProbes {
		return "", nil
	}
	tags, _, err := k.readTags(ctx, e)
	if count == "" && tags != "" {
		k.hiddenTag.Store(true)
	}
	return tags, err
}

// readObjectLock returns the lock of the source's version, given the headers of the version. A store omits these
// headers if the credential may not read the lock, so readObjectLock confirms that a missing part is absent.
func (k *keySync) readObjectLock(ctx context.Context, e *entry, h http.Header) (client.ObjectLock, error) {
	if !k.sourceLocked {
		return client.ObjectLock{}, nil
	}
	lock, err := objmeta.ParseLock(h)
	var text []byte
	if err == nil && lock.Mode == "" {
		if text, err = k.original(e).part(ctx, "retention", "Retention"); hasElement(text, "Mode") {
			var mode string
			mode, lock.RetainUntil, err = s3xml.ReadRetention(bytes.NewReader(text))
			lock.Mode = objmeta.ModeOf(mode)
		}
	}
	if err == nil && objmeta.HoldStatus(lock) == "" {
		if text, err = k.original(e).part(ctx, "legal-hold", ""); hasElement(text, "Status") {
			var hold struct{ Status string }
			err = xml.Unmarshal(text, &hold)
			lock.LegalHold, lock.HoldReleased = hold.Status == s3xml.HoldOn, hold.Status == s3xml.HoldOff
		}
	}
	if err != nil {
		return lock, fmt.Errorf("cannot read the retention and the legal hold: %w", err)
	}
	return lock, nil
}

// announceRetention reports a compliance retention as a finding of a dry run.
func (k *keySync) announceRetention(e *entry, lock client.ObjectLock) {
	if k.DryRun && lock.Mode == client.Compliance && lock.RetainUntil.After(time.Now()) {
		k.reportOn(e, Irreversible, "nobody can delete the copy before "+lock.RetainUntil.UTC().Format(time.RFC3339)+" (compliance retention)")
	}
}

// listACL reports the grants of a version's ACL.
func (k *keySync) listACL(ctx context.Context, e *entry) error {
	if !k.sourceHasACLs {
		return nil
	}
	text, err := k.original(e).part(ctx, "acl", "AccessControlPolicy")
	var acl sourceACL
	switch {
	case errors.Is(err, errDenied):
		k.reportOnce(Omitted, "the ACLs of objects, if they have any: the source denies access to them")
	case errors.Is(err, errUnsupported):
	case err != nil:
		return err
	case xml.Unmarshal(text, &acl) == nil:
		k.reportACL(k.about(e, "", ""), &acl)
	}
	return nil
}

// refresh carries over the changes that do not show in a listing: those of a version's tags and lock.
func (k *keySync) refresh(ctx context.Context, e *entry, h *held) (err error) {
	var tagged, locked bool
	if !e.marker && (!k.Quick || k.stale) { // A failed attempt may have stored the version without its lock.
		if k.sourceLocked {
			locked, err = k.refreshLock(ctx, e, h)
		}
		if err == nil {
			tagged, err = k.refreshTags(ctx, e, h)
		}
		if err == nil {
			err = k.listACL(ctx, e)
		}
	}
	switch {
	case tagged || locked:
		k.reportOn(e, Updated, "")
	case err == nil:
		k.Progress.unchanged.Add(1)
	}
	if err == nil {
		k.noteResult(nil)
	}
	return err
}

func (k *keySync) refreshTags(ctx context.Context, e *entry, h *held) (changed bool, err error) {
	tags, ok, err := k.readTags(ctx, e)
	switch {
	case !ok || tags == h.tags:
		return false, err
	case h.tagsEdited && !k.Overwrite:
		k.reportOn(e, Kept, "the tags were changed in Foci"+useOverwrite)
		return false, nil
	case k.DryRun:
		return true, nil
	}
	retag := func(a *objmeta.Attributes) ([]byte, error) {
		if canonicalTags(a.Tags) != h.tags {
			return nil, foci.Errorf(foci.PreconditionFailed, "another client is changing the tags")
		}
		a.Tags = tags + updatedTags
		return a.EncodeChanged()
	}
	if k.versioned {
		_, err = k.session.SetMeta(ctx, k.name(), client.VersionID(h.cursor.String()), func(old []byte) ([]byte, error) { return retag(objmeta.Decode(old)) })
		return err == nil, err
	}
	o, err := k.session.Open(ctx, k.name(), client.OpenOptions{})
	if err != nil {
		return false, err
	}
	defer o.Close()
	info := o.Info()
	a := objmeta.Decode(info.Meta)
	meta, err := retag(a)
	if err == nil {
		meta, err = a.EncodeRewrite(ctx, k.session, &info)
	}
	if err == nil {
		_, err = o.Redescribe(ctx, client.PutOptions{Meta: client.Meta(meta), IfVersion: h.cursor})
	}
	return err == nil, err
}

// refreshLock makes the lock of a copy at least as strong as the source's lock. It weakens the lock only if the
// import may overwrite, because the stronger lock may have been set in Foci.
func (k *keySync) refreshLock(ctx context.Context, e *entry, h *held) (changed bool, err error) {
	header, err := k.original(e).head(ctx, 0)
	if err != nil {
		return false, err
	}
	want, err := k.readObjectLock(ctx, e, header)
	id, have := client.VersionID(h.cursor.String()), client.ObjectLock{}
	if err == nil && k.target.ObjectLock != nil {
		have, err = k.session.ObjectLock(ctx, k.name(), id)
	}
	if err != nil {
		return false, err
	}
	c := compareLocks(have, want, k.Overwrite, time.Now())
	if c.kept != "" {
		k.reportOn(e, Kept, c.kept)
	}
	if c.retention {
		k.announceRetention(e, want)
	}
	if !k.DryRun {
		err = c.apply(ctx, k.session, k.name(), id, want)
	}
	return err == nil && (c.retention || c.hold), err
}

// lockChange says which parts of a lock follow the source.
type lockChange struct {
	retention, hold bool
	// bypass reports that the change may bypass a governance retention, but only the retention in the have field.
	// Without a bypass, the cluster refuses to shorten a retention, even if this process has a wrong clock or has read
	// an outdated lock.
	bypass bool
	have   client.ObjectLock // have is the copy's lock when it was read.
	kept   string            // kept explains why a part stays different.
}

// apply gives a version the chosen parts of the wanted lock.
func (c lockChange) apply(ctx context.Context, s *client.Session, n foci.Name, id client.VersionID, want client.ObjectLock) (err error) {
	s = s.With(client.SessionOptions{BypassGovernance: c.bypass})
	switch {
	case c.bypass:
		err = s.SetRetentionIf(ctx, n, id, want.Mode, want.RetainUntil, c.have)
	case c.retention:
		err = s.SetRetention(ctx, n, id, want.Mode, want.RetainUntil)
	}
	if c.hold && err == nil {
		err = s.SetLegalHold(ctx, n, id, want.LegalHold)
	}
	return err
}

func compareLocks(have, want client.ObjectLock, overwrite bool, now time.Time) (c lockChange) {
	want.RetainUntil = want.RetainUntil.Add(time.Microsecond - 1).Truncate(time.Microsecond) // Foci rounds up.
	retention, hold := objmeta.CompareLocks(have, want, now)
	switch {
	case hold == objmeta.Weakens && !overwrite:
		c.kept = "the copy has a legal hold that the source lacks" + useOverwrite
	case hold != objmeta.Unchanged:
		c.hold = true
	}
	switch {
	case retention == objmeta.Forbidden:
		c.kept = "the copy has a stronger compliance retention than the source, which cannot be changed"
	case retention == objmeta.Weakens && !overwrite:
		c.kept = "the copy has a longer retention than the source" + useOverwrite
	case retention != objmeta.Unchanged:
		c.retention = true
		c.bypass = overwrite || retention == objmeta.Tightens
		c.have = have
	}
	return c
}
