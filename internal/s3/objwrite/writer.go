// Package objwrite is the write path that PutObject, form uploads, copies and multipart uploads share.
//
// A handler first calls [Writer.NewObject], which validates and authorizes the headers and selects the lock and the
// encryption. It then calls [Writer.Store] for new content, or [Writer.Commit] for content that is already stored.
package objwrite

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/lifecycle"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/objlock"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/sse"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/ssec"
)

// Writer writes the object of one request.
type Writer struct {
	Req     *request.Request
	Session *client.Session
	Catalog *catalog.Catalog
	Access  *access.Checker
	SSE     *sse.State
	Locks   *objlock.Locks

	lock client.ObjectLock // lock is the lock that the new version gets.
}

// NewObject validates the request's headers and returns the attributes of the new object.
func (w *Writer) NewObject() (*objmeta.Attributes, error) {
	if len(w.Req.Key) > foci.MaxKeyLen {
		return nil, s3err.KeyTooLong
	}
	if err := w.Req.Name().Validate(); err != nil {
		return nil, err
	}
	if err := request.RefuseUnsupported(w.Req.HTTP.Header); err != nil {
		return nil, err
	}
	if err := w.Catalog.RequireBucket(w.Req.Context(), w.Req.Bucket); err != nil {
		return nil, err
	}
	acl, err := w.Access.NewObjectACL()
	if err != nil {
		return nil, err
	}
	if w.Req.HTTP.Header.Get("X-Amz-Tagging") != "" {
		if err := w.Access.MayOnNewObject("PutObjectTagging"); err != nil {
			return nil, err
		}
	}
	if w.lock, err = w.Locks.ForNewObject(); err != nil {
		return nil, err
	}
	a, err := objmeta.FromHeaders(w.Req.HTTP.Header)
	if err != nil {
		return nil, err
	}
	if err := w.SSE.Choose(a); err != nil {
		return nil, err
	}
	a.ACL = acl
	return a, nil
}

// ResumeLock gives the new version the lock that the creator of an upload asked for.
func (w *Writer) ResumeLock(headers map[string]string) (err error) {
	h := http.Header{}
	for name, value := range headers {
		h.Set(name, value)
	}
	if w.lock, err = objmeta.ParseLock(h); err != nil {
		return err
	}
	return w.Locks.CheckMaximum(w.lock) // The maximum retention may have been set after the upload began.
}

// ContentSession returns the session with which the request writes content.
func (w *Writer) ContentSession() *client.Session {
	if w.SSE.Label.IsZero() {
		return w.Session
	}
	return w.Session.With(client.SessionOptions{Encryption: w.SSE.Label})
}

// Store writes the content of r to the object if the current object meets the given condition. size
// is -1 if unknown. After the content is read, Store calls the complete callback to fill in the
// attributes. If the callback fails, nothing is stored.
func (w *Writer) Store(r io.Reader, size int64, when Precondition, a *objmeta.Attributes, complete func() error) (client.Result, error) {
	if w.SSE.Object != nil {
		return w.storeEncrypted(r, size, when, a, complete)
	}
	return w.storeBytes(r, size, when, a, complete)
}

// storeEncrypted is [Writer.Store] for SSE-C content.
func (w *Writer) storeEncrypted(r io.Reader, size int64, when Precondition, a *objmeta.Attributes, complete func() error) (client.Result, error) {
	key, sealed := w.SSE.Object, *a
	r, size = key.Encrypt(0, r, size)
	return w.storeBytes(r, size, when, &sealed, func() error {
		if err := complete(); err != nil {
			return err
		}
		a.Customer = &ssec.Envelope{Key: w.SSE.Envelope.Key, Stored: ssec.StoredSize(*a.Size), ETag: key.ETag(a.MD5)}
		a.MD5 = nil
		sealed = *a.Sealed(key)
		return nil
	})
}

// storeBytes is like [Writer.Store], but stores the bytes of r unchanged.
func (w *Writer) storeBytes(r io.Reader, size int64, when Precondition, a *objmeta.Attributes, complete func() error) (client.Result, error) {
	ctx := w.Req.Context()
	if size < 0 { // unknown
		b, err := io.ReadAll(io.LimitReader(r, foci.MaxPayload+1))
		if err != nil {
			return client.Result{}, err
		}
		if r = io.MultiReader(bytes.NewReader(b), r); len(b) <= foci.MaxPayload {
			size = int64(len(b))
		}
	}
	if size < 0 || size > foci.MaxPayload {
		isPlain := w.SSE.Label.IsZero() && w.Catalog.DefaultEncryption(w.Req.Bucket).IsZero()
		u, err := w.ContentSession().Upload(w.Req.Name())
		if err != nil {
			return client.Result{}, err
		}
		part, err := u.Part(ctx, 1, r, size)
		if err == nil {
			err = complete()
		}
		var res client.Result
		if err == nil {
			res, err = w.Commit(when, a, func(o client.PutOptions) (client.Result, error) { return u.Complete(ctx, []client.Part{part}, o) })
		}
		if err != nil {
			Free(ctx, u)
		}
		if isPlain { // If a default encryption was set during the upload, the first chunks are still unencrypted.
			res.Encryption = client.Encryption{}
		}
		return res, err
	}
	if when == nil { // The put is never repeated, so the content need not be buffered.
		return w.ContentSession().Put(ctx, w.Req.Name(), r, size, client.PutOptions{Lock: w.lock, Meta: func() ([]byte, error) {
			if err := complete(); err != nil {
				return nil, err
			}
			return a.Encode()
		}})
	}
	b := make([]byte, size)
	_, err := io.ReadFull(r, b)
	if err == nil {
		err = complete()
	}
	if err != nil {
		return client.Result{}, err
	}
	return w.Commit(when, a, func(o client.PutOptions) (client.Result, error) {
		return w.ContentSession().Put(ctx, w.Req.Name(), bytes.NewReader(b), int64(len(b)), o)
	})
}

// Commit calls the put callback to write the object with the given attributes, if the current object
// meets the precondition. After a conflict, Commit calls the callback again, so the callback must be
// repeatable.
func (w *Writer) Commit(when Precondition, a *objmeta.Attributes, put func(client.PutOptions) (client.Result, error)) (res client.Result, err error) {
	meta, err := a.Encode()
	if err != nil {
		return res, err
	}
	err = WriteIf(w.Req.Context(), w.Session, w.Req.Name(), when, func(o client.Condition) (err error) {
		res, err = put(client.PutOptions{Meta: client.Meta(meta), Encryption: w.SSE.Label, IfAbsent: o.IfAbsent, IfVersion: o.IfVersion, Lock: w.lock})
		return err
	})
	return res, err
}

// Free aborts a client.Upload. If Abort fails, Free releases the chunks in the background. Chunks that an
// object uses stay.
func Free(ctx context.Context, u *client.Upload) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), freeTimeout)
	defer cancel()
	if u.Abort(ctx) != nil {
		u.Abandon()
	}
}

const freeTimeout = 10 * time.Second

// ShowVersion sets the version ID header for a version that was written, unless the version is
// null.
func ShowVersion(h http.Header, id client.VersionID) {
	if id != "" && id != client.NullVersion {
		h.Set("X-Amz-Version-Id", string(id))
	}
}

// ShowExpiration sets x-amz-expiration if a lifecycle rule expires the object that the request has written. The
// size is unknown only for a copy of content that was written outside S3.
func (w *Writer) ShowExpiration(written foci.Version, a *objmeta.Attributes) {
	if a.Size != nil {
		rules, _ := w.Catalog.Rules(w.Req.Context(), w.Req.Bucket) // An informational header must not fail the request.
		lifecycle.ShowExpiry(w.Req.W.Header(), rules, w.Req.Key, time.Unix(0, written.Time), *a.Size, a.Tags)
	}
}
