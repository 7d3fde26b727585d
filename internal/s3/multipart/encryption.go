package multipart

import (
	"bytes"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/s3/objwrite"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/ssec"
)

// explainNewDefault returns a clearer error if a completion failed because the bucket got a default
// encryption after some parts were stored. It returns other errors unchanged.
func (h Handlers) explainNewDefault(u *upload.Upload, err error) error {
	if err == nil || foci.KindOf(err) != foci.Invalid || !u.Encryption.IsZero() || h.Catalog.DefaultEncryption(h.Req.Bucket).IsZero() {
		return err
	}
	return s3err.InvalidPart.With("The bucket's default encryption was set after some parts were uploaded. Upload those parts again, or start a new upload.").Because(err).About("UploadId", u.ID)
}

// maxInlineLayout limits the list of parts ([ssec.Layout]) in the metadata of an SSE-C object, in bytes.
// Listings read the metadata of every object, so a longer layout is stored after the content.
const maxInlineLayout = 512

// sealObject returns the attributes and the parts that a completed upload stores.
func (h Handlers) sealObject(u *upload.Upload, a *objmeta.Attributes, parts []client.Part) (*objmeta.Attributes, []client.Part, error) {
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
		if parts, err = h.appendLayout(u, parts, e.Layout); err != nil {
			return nil, nil, err
		}
		e.Trailer, e.Layout = int64(len(e.Layout)), nil
		e.Stored += e.Trailer
	}
	a.Customer = e
	return a.Sealed(h.SSE.Object), parts, nil // Without the key, the attributes have no checksums.
}

// appendLayout stores a layout as one more part, and renumbers the parts to make room for it. If the completion fails,
// the nodes free that part when it expires.
func (h Handlers) appendLayout(u *upload.Upload, parts []client.Part, layout []byte) ([]client.Part, error) {
	if len(parts) == foci.MaxParts {
		return nil, s3err.InvalidRequest.With("An SSE-C upload whose parts differ in size can have at most %d parts. Upload fewer parts, or parts of one size.", foci.MaxParts-1)
	}
	one, err := h.Writer.ContentSession().Upload(u.Name)
	if err != nil {
		return nil, err
	}
	trailer, err := one.Part(h.Req.Context(), 1, bytes.NewReader(layout), int64(len(layout)))
	if err != nil {
		objwrite.Free(h.Req.Context(), one)
		return nil, err
	}
	parts = append(slices.Clone(parts), trailer)
	for i := range parts {
		parts[i].Number = i + 1
	}
	return parts, nil
}
