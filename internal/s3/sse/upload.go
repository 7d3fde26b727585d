package sse

import (
	"cmp"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// BeginUpload selects the encryption of a new upload.
func (s *State) BeginUpload(u *upload.Upload) {
	s.Label = cmp.Or(s.Label, s.catalog.DefaultEncryption(s.req.Bucket))
	u.Encryption, u.Customer = s.Label, s.Envelope
}

// ResumeUpload checks the encryption headers of a request for an open upload, and adopts its encryption. A
// request that stores a part needs the customer key. As in S3, other requests need the key only if the
// upload has a checksum algorithm, because the checksums of the parts are encrypted.
func (s *State) ResumeUpload(u *upload.Upload) error {
	s.Label = cmp.Or(u.Encryption, s.catalog.DefaultEncryption(s.req.Bucket)) // The bucket can get a default encryption during an upload.
	switch err := s.checkRepeated(u); {
	case err != nil:
		return err
	case u.Customer == nil && s.Customer != nil:
		return s3err.EncryptionNotApplicable
	case u.Customer == nil:
	case s.Customer != nil:
		if s.Object, err = s.Customer.Open(u.Customer); err != nil {
			return s3err.WrongUploadKey
		}
	case u.Algorithm != "" || s.req.Op.Name == "UploadPart" || s.req.Op.Name == "UploadPartCopy":
		return s3err.MissingUploadKey
	}
	return nil
}

// checkRepeated fails if a completion has SSE-S3 or SSE-KMS headers that contradict the upload.
func (s *State) checkRepeated(u *upload.Upload) error {
	key, kms, err := s.requested()
	switch {
	case err != nil || key == "":
		return err
	case key != s.Label.Key:
		return s3err.WrongUploadKey
	case kms == nil:
		return nil
	}
	stored, bucketKey := cmp.Or(objmeta.Decode(u.Object).KMS, new(objmeta.KMS)), s.req.HTTP.Header.Get(request.BucketKeyHeader)
	if kms.Context != "" && kms.Context != stored.Context || bucketKey != "" && strings.EqualFold(bucketKey, "true") != stored.BucketKey {
		return s3err.WrongUploadKey
	}
	return nil
}

// ShowUpload sets the response headers that describe the encryption of an upload.
func (s *State) ShowUpload(u *upload.Upload) {
	if !s.Label.IsZero() {
		s.Show(s.Label, objmeta.Decode(u.Object).KMS)
	}
}

// SealPart returns a part in the form in which it is recorded. For SSE-C, it also replaces the MD5 in p
// with the part's ETag. The default checksum is dropped, because a completion may lack the key.
func (s *State) SealPart(u *upload.Upload, p *upload.Part) *upload.Part {
	p.MasterKey = u.Encryption.Key
	if p.MasterKey == "" && s.catalog.DefaultEncryption(s.req.Bucket).IsZero() {
		p.MasterKey = s.Label.Key // A copied part may have kept the key of its source.
	}
	if u.Customer == nil {
		return p
	}
	p.MD5 = s.Object.ETag(p.MD5)
	sealed := *p
	if sealed.Sum = ""; u.Algorithm != "" {
		sealed.Sum = objmeta.SealSum(s.Object, p.Sum)
	}
	return &sealed
}

// UnsealPart decrypts the checksum of a recorded part.
func (s *State) UnsealPart(p *upload.Part) (err error) {
	if s.Object != nil {
		p.Sum, err = objmeta.OpenSum(s.Object, p.Sum)
	}
	return err
}

// UnsealCompleted decrypts the checksum for the response to a repeated completion, or omits the checksum
// if the request lacks the right key.
func (s *State) UnsealCompleted(info *client.Info, a *objmeta.Attributes) {
	if a.Customer == nil {
		return
	}
	if _, err := CheckCustomerKey(s.Customer, info, a); err != nil {
		a.Sum = ""
	}
}
