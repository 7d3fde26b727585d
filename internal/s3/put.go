package s3

import (
	"bytes"
	"encoding/base64"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
)

func validMD5(text string) bool {
	b, err := base64.StdEncoding.DecodeString(text)
	return err == nil && len(b) == 16
}

// putObject handles PutObject.
func (c *call) putObject() error {
	a, err := c.newObject()
	if err != nil {
		return err
	}
	when, err := objmeta.ExpectedBy(c.r.Header)
	if err != nil {
		return err
	}
	in, err := c.content("")
	if err != nil {
		return err
	}
	ticket, err := c.budget.Upload(c.r.Context(), in.size, c.body)
	if err != nil {
		return err
	}
	defer ticket.Release()
	if in.algorithm == "" {
		in.Keep()
	}
	res, err := c.store(in, in.size, when.Condition(), a, func() error {
		err := in.finish()
		a.Content = objmeta.ContentOf(in.Digest)
		return err
	})
	if in.err != nil {
		return in.err
	}
	if err != nil {
		return err
	}
	c.seen.Set(c.bucket, strings.Clone(c.key), c.cfg.Now())
	h := c.w.Header()
	h.Set("ETag", objmeta.Quoted(a.ETag(&client.Info{Written: res.Version})))
	h.Set("X-Amz-Object-Size", strconv.FormatInt(in.size, 10))
	showNewVersion(h, res.VersionID)
	a.ShowSum(h)
	c.showEncryption(res.Encryption, a.KMS)
	c.showNewExpiration(res.Version, a)
	c.w.WriteHeader(http.StatusOK)
	return nil
}

// newObject validates the request's headers and returns the attributes of the new object.
func (c *call) newObject() (*objmeta.Attributes, error) {
	if len(c.key) > foci.MaxKeyLen {
		return nil, s3err.KeyTooLong
	}
	if err := c.name().Validate(); err != nil {
		return nil, err
	}
	if err := refuse(c.r.Header); err != nil {
		return nil, err
	}
	if err := c.requireBucket(c.bucket); err != nil {
		return nil, err
	}
	acl, err := c.newObjectACL()
	if err != nil {
		return nil, err
	}
	if err := c.requireMigrated(c.r.Context(), versionScope{bucket: c.bucket, key: c.key}); err != nil {
		return nil, err
	}
	if c.r.Header.Get("X-Amz-Tagging") != "" {
		if err := c.mayOnNewObject("PutObjectTagging"); err != nil {
			return nil, err
		}
	}
	if err := c.newLock(); err != nil {
		return nil, err
	}
	a, err := objmeta.FromHeaders(c.r.Header)
	if err != nil {
		return nil, err
	}
	if err := c.chooseEncryption(a); err != nil {
		return nil, err
	}
	a.ACL = acl
	return a, nil
}

// store writes the content of r to the object if the current object meets the given condition. size
// is -1 if unknown. After the content is read, store calls the complete callback to fill in the
// attributes. If the callback fails, nothing is stored.
func (c *call) store(r io.Reader, size int64, when precondition, a *objmeta.Attributes, complete func() error) (client.Result, error) {
	if c.sse.object != nil {
		return c.storeEncrypted(r, size, when, a, complete)
	}
	return c.storeBytes(r, size, when, a, complete)
}

// storeBytes is like [call.store], but stores the bytes of r unchanged.
func (c *call) storeBytes(r io.Reader, size int64, when precondition, a *objmeta.Attributes, complete func() error) (client.Result, error) {
	ctx := c.r.Context()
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
		u, err := c.writer().Upload(c.name())
		if err != nil {
			return client.Result{}, err
		}
		part, err := u.Part(ctx, 1, r, size)
		if err == nil {
			err = complete()
		}
		var res client.Result
		if err == nil {
			res, err = c.commit(when, a, func(o client.PutOptions) (client.Result, error) { return u.Complete(ctx, []client.Part{part}, o) })
		}
		if err != nil {
			c.free(ctx, u) // Abort refuses if the object may have been written.
		}
		return res, err
	}
	if when == nil { // The put is never repeated, so the content need not be buffered.
		return c.writer().Put(ctx, c.name(), r, size, client.PutOptions{Lock: c.lock, Meta: func() ([]byte, error) {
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
	return c.commit(when, a, func(o client.PutOptions) (client.Result, error) {
		return c.writer().Put(ctx, c.name(), bytes.NewReader(b), int64(len(b)), o)
	})
}

// commit calls the put callback to write the object with the given attributes, if the current object
// meets the precondition. After a conflict, commit calls the callback again, so the callback must be
// repeatable.
func (c *call) commit(when precondition, a *objmeta.Attributes, put func(client.PutOptions) (client.Result, error)) (res client.Result, err error) {
	meta, err := a.Encode()
	if err != nil {
		return res, err
	}
	err = c.writeIf(c.r.Context(), c.name(), when, func(o client.Condition) (err error) {
		res, err = put(client.PutOptions{Meta: client.Meta(meta), Encryption: c.sse.mark, IfAbsent: o.IfAbsent, IfVersion: o.IfVersion, Lock: c.lock})
		return err
	})
	return res, err
}

// refused lists the header prefixes of unsupported features that would change the meaning of a
// write.
var refused = []struct{ prefix, what string }{
	{"X-Amz-Write-Offset-Bytes", "appending by PutObject"},
}

// refuse fails with NotImplemented if a header asks for an unsupported feature, so that the header
// is not silently ignored.
func refuse(h http.Header) error {
	for name, values := range h {
		for _, r := range refused {
			if strings.HasPrefix(name, r.prefix) && values[0] != "" && !strings.EqualFold(values[0], "false") {
				return s3err.NotImplemented(r.what + " (" + strings.ToLower(name) + ")")
			}
		}
	}
	if class := h.Get("X-Amz-Storage-Class"); class != "" && !slices.Contains(storageClasses, class) {
		return s3err.NotImplemented("the storage class " + foci.Clip(class))
	}
	return nil
}
