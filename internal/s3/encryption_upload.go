package s3

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/ssec"
	"github.com/foci-store/foci/internal/s3/upload"
)

// beginEncryption selects the encryption of a new upload.
func (c *call) beginEncryption(u *upload.Upload) {
	c.sse.mark = cmp.Or(c.sse.mark, c.defaultEncryption())
	u.Encryption, u.Customer = c.sse.mark, c.sse.envelope
}

// resumeEncryption checks the encryption headers of a request for an open upload, and sets c.sse. A
// request that stores a part needs the customer key. As in S3, other requests need the key only if the
// upload has a checksum algorithm, because the checksums of the parts are encrypted.
func (c *call) resumeEncryption(u *upload.Upload) error {
	c.sse.mark = cmp.Or(u.Encryption, c.defaultEncryption()) // A default can be set during an upload.
	switch err := c.checkRepeatedEncryption(u); {
	case err != nil:
		return err
	case u.Customer == nil && c.sse.customer != nil:
		return s3err.EncryptionNotApplicable
	case u.Customer == nil:
	case c.sse.customer != nil:
		if c.sse.object, err = c.sse.customer.Open(u.Customer); err != nil {
			return s3err.WrongUploadKey
		}
	case u.Algorithm != "" || c.op.Name == "UploadPart" || c.op.Name == "UploadPartCopy":
		return s3err.MissingUploadKey
	}
	return nil
}

// checkRepeatedEncryption fails if a completion has SSE-S3 or SSE-KMS headers that contradict the upload.
func (c *call) checkRepeatedEncryption(u *upload.Upload) error {
	key, kms, err := c.requestedEncryption()
	switch {
	case err != nil || key == "":
		return err
	case key != c.sse.mark.Key:
		return s3err.WrongUploadKey
	case kms == nil:
		return nil
	}
	stored, bucketKey := cmp.Or(objmeta.Decode(u.Object).KMS, new(objmeta.KMS)), c.r.Header.Get(bucketKeyHeader)
	if kms.Context != "" && kms.Context != stored.Context || bucketKey != "" && strings.EqualFold(bucketKey, "true") != stored.BucketKey {
		return s3err.WrongUploadKey
	}
	return nil
}

// resumeUpload is like [call.upload], but also calls [call.resumeEncryption].
func (c *call) resumeUpload() (*upload.Upload, error) {
	u, err := c.upload()
	if err != nil {
		return nil, err
	}
	return u, c.resumeEncryption(u)
}

// explainNewDefault returns a clearer error if a completion failed because the bucket got a default
// encryption after some parts were stored. It returns other errors unchanged.
func (c *call) explainNewDefault(u *upload.Upload, err error) error {
	if err == nil || foci.KindOf(err) != foci.Invalid || !u.Encryption.IsZero() || c.defaultEncryption().IsZero() {
		return err
	}
	return s3err.InvalidPart.With("The bucket's default encryption was set after some parts were uploaded. Upload those parts again, or start a new upload.").Because(err).About("UploadId", u.ID)
}

// showUploadEncryption sets the response headers that describe the encryption of an upload.
func (c *call) showUploadEncryption(u *upload.Upload) {
	if !c.sse.mark.IsZero() {
		c.showEncryption(c.sse.mark, objmeta.Decode(u.Object).KMS)
	}
}

// sealPart returns a part in the form in which it is recorded. For SSE-C, it also replaces the MD5 in p
// with the part's ETag. The default checksum is dropped, because a completion may lack the key.
func (c *call) sealPart(u *upload.Upload, p *upload.Part) *upload.Part {
	p.MasterKey = u.Encryption.Key
	if p.MasterKey == "" && c.defaultEncryption().IsZero() {
		p.MasterKey = c.sse.mark.Key // A copied part may have kept the key of its source.
	}
	if u.Customer == nil {
		return p
	}
	p.MD5 = c.sse.object.ETag(p.MD5)
	sealed := *p
	if sealed.Sum = ""; u.Algorithm != "" {
		sealed.Sum = objmeta.SealSum(c.sse.object, p.Sum)
	}
	return &sealed
}

// unsealPart decrypts the checksum of a recorded part.
func (c *call) unsealPart(p *upload.Part) (err error) {
	if c.sse.object != nil {
		p.Sum, err = objmeta.OpenSum(c.sse.object, p.Sum)
	}
	return err
}

// maxInlineLayout limits the list of parts ([ssec.Layout]) in the metadata of an SSE-C object, in bytes.
// Listings read the metadata of every object, so a longer layout is stored after the content.
const maxInlineLayout = 512

// sealObject returns the attributes and the parts that a completed upload stores.
func (c *call) sealObject(u *upload.Upload, a *objmeta.Attributes, parts []client.Part) (*objmeta.Attributes, []client.Part, error) {
	if u.Customer == nil {
		return a, parts, nil
	}
	var layout ssec.Layout
	for _, p := range parts {
		layout = layout.Add(p.Number, ssec.PlainSize(p.Size))
	}
	e := &ssec.Envelope{Key: u.Customer.Key, Layout: layout.Encode()}
	_, e.Stored = layout.Sizes()
	if len(e.Layout) > maxInlineLayout {
		var err error
		if parts, err = c.appendLayout(u, parts, e.Layout); err != nil {
			return nil, nil, err
		}
		e.Trailer, e.Layout = int64(len(e.Layout)), nil
		e.Stored += e.Trailer
	}
	a.Customer = e
	return a.Sealed(c.sse.object), parts, nil // Without the key, a has no checksums.
}

// appendLayout stores a layout as one more part, and renumbers the parts to make room for it. If the
// completion fails, the nodes free that part by age.
func (c *call) appendLayout(u *upload.Upload, parts []client.Part, layout []byte) ([]client.Part, error) {
	if len(parts) == foci.MaxParts {
		return nil, s3err.InvalidRequest.With("An SSE-C upload whose parts differ in size can have at most %d parts. Upload fewer parts, or parts of one size.", foci.MaxParts-1)
	}
	one, err := c.writer().Upload(u.Name)
	if err != nil {
		return nil, err
	}
	trailer, err := one.Part(c.r.Context(), 1, bytes.NewReader(layout), int64(len(layout)))
	if err != nil {
		c.free(c.r.Context(), one)
		return nil, err
	}
	parts = append(slices.Clone(parts), trailer)
	for i := range parts {
		parts[i].Number = i + 1
	}
	return parts, nil
}

// unsealCompleted decrypts the checksum for the response to a repeated completion, or omits the checksum
// if the request lacks the right key.
func (c *call) unsealCompleted(info *client.Info, a *objmeta.Attributes) {
	if a.Customer == nil {
		return
	}
	if _, err := checkCustomerKey(c.sse.customer, info, a); err != nil {
		a.Sum = ""
	}
}
