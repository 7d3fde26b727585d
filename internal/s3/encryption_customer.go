package s3

import (
	"errors"
	"io"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/ssec"
)

// customerKey parses the customer key in the headers with the given prefix.
func (c *call) customerKey(prefix string) (*ssec.CustomerKey, error) {
	if !c.secure() {
		return nil, ssec.Invalid("Requests specifying Server Side Encryption with Customer provided keys must be made over a secure connection.")
	}
	return ssec.ParseKey(c.r.Header, prefix)
}

// loggable returns err, or only its code if the message may quote a customer key. For example, the error
// for a POST policy quotes the condition that failed.
func loggable(err error, f *s3err.Fault) error {
	if strings.Contains(strings.ToLower(err.Error()), "customer-key") {
		return errors.New(f.Code)
	}
	return err
}

// checkCustomerKey checks that a customer key, which may be nil, is right for an object. For an SSE-C object, it
// decrypts the checksums in a and returns the object key.
func checkCustomerKey(customer *ssec.CustomerKey, info *client.Info, a *objmeta.Attributes) (*ssec.ObjectKey, error) {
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

// readable is an open object whose content can be read as plaintext.
type readable struct {
	*client.Object
	plain *ssec.Object // plain is nil unless the object uses SSE-C.
}

// decrypt prepares an open object for reading. key is the result of [checkCustomerKey].
func decrypt(o *client.Object, a *objmeta.Attributes, key *ssec.ObjectKey) (r readable, err error) {
	if r.Object = o; key == nil {
		return r, nil
	}
	if r.plain, err = key.Decrypt(a.Customer, o, o.Info().Size); err == nil && r.plain.Size() != *a.Size {
		err = foci.Errorf(foci.Corrupt, "the SSE-C object has %d bytes of plaintext, but its metadata says %d", r.plain.Size(), *a.Size)
	}
	return r, err
}

// read returns a reader for a range of the plaintext. The range must lie within the object.
func (r readable) read(at, length int64) (io.ReadCloser, error) {
	if r.plain != nil {
		return r.plain.Range(at, length)
	}
	return r.Object.Range(at, length), nil
}

// storeEncrypted is [call.store] for SSE-C content.
func (c *call) storeEncrypted(r io.Reader, size int64, when precondition, a *objmeta.Attributes, complete func() error) (client.Result, error) {
	key, sealed := c.sse.object, *a
	r, size = key.Encrypt(0, r, size)
	return c.storeBytes(r, size, when, &sealed, func() error {
		if err := complete(); err != nil {
			return err
		}
		a.Customer = &ssec.Envelope{Key: c.sse.envelope.Key, Stored: ssec.StoredSize(*a.Size), ETag: key.ETag(a.MD5)}
		a.MD5 = nil
		sealed = *a.Sealed(key)
		return nil
	})
}
