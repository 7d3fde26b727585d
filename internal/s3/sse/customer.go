package sse

import (
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/ssec"
)

// customerKey parses the customer key in the headers with the given prefix.
func (s *State) customerKey(prefix string) (*ssec.CustomerKey, error) {
	if !s.req.Secure() {
		return nil, ssec.Invalid("Requests specifying Server Side Encryption with Customer provided keys must be made over a secure connection.")
	}
	return ssec.ParseKey(s.req.HTTP.Header, prefix)
}

// CheckCustomerKey checks that a customer key, which may be nil, is right for an object. For an SSE-C object, it
// decrypts the checksums in the attributes and returns the object key.
func CheckCustomerKey(customer *ssec.CustomerKey, info *client.Info, a *objmeta.Attributes) (*ssec.ObjectKey, error) {
	switch sealed := a.Customer != nil || info.Encryption.Customer; {
	case !sealed && customer == nil:
		return nil, nil
	case !sealed:
		return nil, s3err.EncryptionNotApplicable
	case customer == nil:
		return nil, s3err.MissingCustomerKey
	case a.Customer == nil:
		return nil, s3err.InvalidRequest.With("The object cannot be decrypted, because a client other than the S3 gateway has replaced its metadata or encrypted it.")
	}
	key, err := customer.Open(a.Customer)
	if err != nil {
		return nil, s3err.WrongCustomerKey
	}
	return key, a.Unseal(key)
}

// Readable is an open object whose content can be read as plaintext.
type Readable struct {
	*client.Object
	// ReadFile is set for a file of an export. Object is then nil.
	ReadFile func(at, length int64) (io.ReadCloser, error)

	Plain *ssec.Object // Plain is nil unless the object uses SSE-C.
}

// Decrypt prepares an open object for reading. key is the result of [CheckCustomerKey].
func Decrypt(o *client.Object, a *objmeta.Attributes, key *ssec.ObjectKey) (r Readable, err error) {
	if r.Object = o; key == nil {
		return r, nil
	}
	if r.Plain, err = key.Decrypt(a.Customer, o, o.Info().Size); err == nil && r.Plain.Size() != *a.Size {
		err = foci.Errorf(foci.Corrupt, "the SSE-C object has %d bytes of plaintext, but its metadata says %d", r.Plain.Size(), *a.Size)
	}
	return r, err
}

// ReadRange returns a reader for a range of the plaintext. The range must lie within the object.
func (r Readable) ReadRange(at, length int64) (io.ReadCloser, error) {
	if r.ReadFile != nil {
		return r.ReadFile(at, length)
	}
	if r.Plain != nil {
		return r.Plain.Range(at, length)
	}
	return r.Object.Range(at, length), nil
}
