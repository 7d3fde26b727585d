package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// errErased reports that the ID of a version was deleted in Foci.
var errErased = errors.New("the version was deleted in Foci")

// content is a version on its way into Foci.
type content struct {
	io.Reader
	// meta verifies the content that has been read, and returns the metadata.
	meta       func() ([]byte, error)
	lock       client.ObjectLock
	encryption client.Encryption
}

// copyObject copies an object into an unversioned bucket, if the key is still in the state h.
func (k *keySync) copyObject(ctx context.Context, e *entry, h *held) error {
	var o client.PutOptions
	switch {
	case h == nil || h.tombstone:
		o.IfAbsent = true
	case !h.appended: // Only an import that may overwrite replaces an object with appends.
		o.IfVersion = h.cursor
	}
	return k.transfer(ctx, e, "", true, func(c *content) error {
		o.Meta, o.Encryption = c.meta, c.encryption
		_, err := k.session.Put(ctx, k.name(), c.Reader, e.size, o)
		return err
	})
}

// copyVersion copies a version or a delete marker into a versioned bucket.
func (k *keySync) copyVersion(ctx context.Context, e *entry, id foci.Version, null bool) error {
	o := client.PutVersionOptions{ID: id, Written: foci.Version{Time: max(id.Time, e.time), Nonce: id.Nonce}, Null: null, DeleteMarker: e.marker, Undelete: k.heldBefore}
	put := func(c *content) error {
		o.Meta, o.Encryption, o.Lock = c.meta, c.encryption, c.lock
		size := e.size
		if e.marker {
			size = 0
		}
		_, err := k.session.PutVersion(ctx, k.name(), c.Reader, size, o)
		if foci.KindOf(err) == foci.Gone {
			return errErased
		}
		return err
	}
	if !e.marker {
		return k.transfer(ctx, e, client.VersionID(id.String()), id.Time-e.time >= int64(time.Millisecond), put)
	}
	if !k.DryRun {
		if err := put(&content{}); err != nil {
			return err
		}
	}
	k.reportCopied(e, client.VersionID(id.String()))
	return nil
}

func (k *keySync) reportCopied(e *entry, id client.VersionID) {
	f := k.about(e, Copied, "")
	if !k.DryRun {
		f.Version = id
	}
	k.report(f)
	k.noteResult(nil)
}

// transfer streams the source's content to put. If the content fails its verification, transfer repeats the download
// once, with the exact size of each part. keepAge stores the source's time in the metadata.
func (k *keySync) transfer(ctx context.Context, e *entry, id client.VersionID, keepAge bool, put func(*content) error) (err error) {
	verified := true
	if k.DryRun {
		err = k.preview(ctx, e)
	} else if verified, err = k.stream(ctx, e, keepAge, false, put); errors.Is(err, errMismatch) || errors.Is(err, errWrongParts) {
		verified, err = k.stream(ctx, e, keepAge, true, put)
	}
	if err != nil {
		return err
	}
	if k.reportCopied(e, id); !verified {
		k.reportOn(e, Unverified, "only the size was checked, because the source offers no checksum and the ETag cannot be recomputed")
	}
	return k.listACL(ctx, e)
}

// preview makes the checks of a copy that need no content.
func (k *keySync) preview(ctx context.Context, e *entry) error {
	header, err := k.original(e).head(ctx, 0)
	if err != nil {
		return err
	}
	c, _, err := k.describe(ctx, e, header)
	if err == nil {
		k.announceRetention(e, c.lock)
		k.Progress.bytes.Add(e.size)
	}
	return err
}

func (k *keySync) stream(ctx context.Context, e *entry, keepAge, exactParts bool, put func(*content) error) (verified bool, err error) {
	parts, err := k.original(e).partSizes(ctx, exactParts)
	if err != nil {
		return false, err
	}
	d, err := k.original(e).download(ctx)
	if err != nil {
		return false, err
	}
	defer d.close()
	c, a, err := k.describe(ctx, e, d.header)
	if err != nil {
		return false, err
	}
	v := newVerifier(d.header, e.etag, parts, k.OpaqueETags)
	d.observe = func(p []byte) {
		v.add(p)
		k.Progress.bytes.Add(int64(len(p)))
	}
	var rejected error
	verified, c.Reader = true, d // Foci reads no content if it already has the version.
	c.meta = func() ([]byte, error) {
		if a.Content, verified, rejected = v.finish(); rejected != nil {
			return nil, rejected
		}
		a.Upload = label(k.origin.stamp(k.key, e.time, e.fingerprint()), a.Tags)
		if keepAge {
			a.KeepAge(&client.Info{Name: k.name(), Written: foci.Version{Time: e.time}})
		}
		return a.Encode()
	}
	if err = put(c); err != nil {
		return false, cmp.Or(d.err, rejected, err) // The put would report d.err and rejected as invalid arguments.
	}
	return verified, nil
}

// describe returns everything about a version except its content, given the version's headers.
func (k *keySync) describe(ctx context.Context, e *entry, header http.Header) (c *content, a *objmeta.Attributes, err error) {
	header.Del("X-Amz-Tagging") // Tags have their own request.
	if a, err = objmeta.FromHeaders(header); err == nil {
		_, err = a.Encode()
	}
	if err != nil {
		return nil, nil, fmt.Errorf("the metadata cannot be stored in Foci, so change it at the source: %s", s3err.Message(err))
	}
	if len(e.etag) > maxETag || strings.ContainsFunc(e.etag, func(r rune) bool { return r <= ' ' || r == '"' || r > '~' }) {
		return nil, nil, fmt.Errorf("the source's ETag %q is not valid in HTTP; store the object again at the source", foci.Clip(e.etag))
	}
	if a.StorageClass != "" && !slices.Contains(request.StorageClasses, a.StorageClass) {
		a.StorageClass = ""
		k.reportOnce(Omitted, "storage classes that Foci does not know; those objects have the class STANDARD")
	}
	if n := header.Get("X-Amz-Missing-Meta"); n != "" && n != "0" {
		k.reportOn(e, Omitted, "metadata that the source cannot send in HTTP headers")
	}
	c = new(content)
	if c.encryption, err = k.encryptionOf(header); err == nil {
		c.lock, err = k.readObjectLock(ctx, e, header)
	}
	if err == nil {
		a.Tags, err = k.tagsOf(ctx, e, header)
	}
	return c, a, err
}

// maxETag limits the length of an ETag, in bytes.
const maxETag = 256

// encryptionOf returns the encryption for a copy. Zero selects the bucket's default.
func (k *keySync) encryptionOf(header http.Header) (client.Encryption, error) {
	switch {
	case !k.Encryption.IsZero() || header.Get(sseHeader) == "":
		return k.Encryption, nil
	case !k.target.Encryption.IsZero():
		return client.Encryption{}, nil
	}
	e := k.masterKey(header.Get(sseHeader + "-Aws-Kms-Key-Id"))
	if e.IsZero() && !k.AllowPlaintext {
		return e, errNoMasterKey
	}
	return e, nil
}
