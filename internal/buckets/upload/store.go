package upload

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/ssec"
)

// Store keeps the records of uploads.
type Store struct{ *client.Session }

// Upload is an open multipart upload.
type Upload struct {
	Name  foci.Name `json:"-"`
	ID    string    `json:"-"`
	Began time.Time `json:"-"`

	Key       string             `json:"key"`
	Object    json.RawMessage    `json:"object"` // attributes that the object gets when the upload is completed
	Algorithm checksum.Algorithm `json:"checksum,omitempty"`
	Whole     bool               `json:"whole,omitempty"` // the checksum type is FULL_OBJECT, not COMPOSITE

	// ACL is the canned ACL that the client asked for, if any.
	ACL string `json:"acl,omitempty"`
	// Headers holds the other headers of the creating request that a bucket policy can test.
	Headers map[string]string `json:"headers,omitempty"`

	// Encryption is the encryption of the object, of its parts and of the upload's records.
	Encryption client.Encryption `json:"encryption,omitzero"`
	// Customer holds the object key of an SSE-C upload.
	Customer *ssec.Envelope `json:"sse_c,omitempty"`
	// Completion is zero until a completion has been announced.
	Completion Completion `json:"completion,omitzero"`

	version foci.Version // version is the version of the record.
}

// ContentSize returns the number of bytes that the client sent for a part.
func (u *Upload) ContentSize(p *Part) int64 {
	if u.Customer != nil {
		return ssec.PlainSize(p.Size)
	}
	return p.Size
}

// completionRoom is the metadata that announcements need: a [Completion], and the lineage of a compare-and-set.
const completionRoom = 512

// Begin records a new upload and gives it an id.
func (s Store) Begin(ctx context.Context, u *Upload) error {
	u.ID, u.Key = newID(time.Now()), u.Name.Key
	meta, err := json.Marshal(u)
	if err != nil {
		return err
	}
	if len(meta) > foci.MaxMetaLen-completionRoom {
		return s3err.MetadataTooLarge
	}
	_, err = s.Put(ctx, recordName(u.Name, u.ID), strings.NewReader(""), 0, client.PutOptions{Meta: client.Meta(meta), Encryption: u.Encryption})
	return err
}

// Find returns an open upload. It fails with NoSuchUpload if the upload does not exist or has ended.
func (s Store) Find(ctx context.Context, n foci.Name, id string) (*Upload, error) {
	u, err := s.read(ctx, n, id)
	if err == nil {
		err = s.requireOpen(ctx, u)
	}
	if err != nil {
		return nil, err
	}
	return u, nil
}

// read returns the record of an upload, or fails with NoSuchUpload.
func (s Store) read(ctx context.Context, n foci.Name, id string) (*Upload, error) {
	if !validID(id) {
		return nil, s3err.NoSuchUpload
	}
	info, err := s.Stat(ctx, recordName(n, id))
	if err != nil {
		if foci.KindOf(err) == foci.NotFound {
			return nil, s3err.NoSuchUpload
		}
		return nil, err
	}
	u := &Upload{Name: n, ID: id, Began: time.Unix(0, info.Version.Time), version: info.Version}
	if err := json.Unmarshal(info.Meta, u); err != nil {
		return nil, foci.Errorf(foci.Corrupt, "the record of upload %s cannot be read: %w", id, err)
	}
	if u.Key != n.Key {
		return nil, s3err.NoSuchUpload
	}
	u.Began = cmp.Or(u.Completion.Began, u.Began)
	return u, nil
}

// End removes the record of a completed upload. See also [Store.Cancel].
func (s Store) End(ctx context.Context, n foci.Name, id string) error {
	_, err := s.Remove(ctx, recordName(n, id))
	return err
}

// removesAtOnce is how many records are removed at a time.
const removesAtOnce = 16

// ForgetBefore removes the records of all parts that are older than the given time. The uploads stay
// open.
func (s Store) ForgetBefore(ctx context.Context, before time.Time) error {
	return s.removeAll(ctx, parts, before)
}

// Expire removes the records of uploads and parts that are older than the given time.
func (s Store) Expire(ctx context.Context, before time.Time) error {
	for _, prefix := range [...]string{uploads, parts} {
		if err := s.removeAll(ctx, prefix, before); err != nil {
			return err
		}
	}
	return nil
}

// removeAll removes the records that have the given prefix and are older than the given time.
func (s Store) removeAll(ctx context.Context, prefix string, before time.Time) error {
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(removesAtOnce)
	for item, err := range s.List(ctx, Reserved, client.ListOptions{Prefix: prefix}) {
		if err != nil {
			eg.Go(func() error { return err })
			break
		}
		if item.Modified.Before(before) {
			eg.Go(func() error {
				_, err := s.Remove(ctx, foci.Name{Bucket: Reserved, Key: item.Key})
				return err
			})
		}
	}
	return eg.Wait()
}
