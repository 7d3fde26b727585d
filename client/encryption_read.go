package client

import (
	"context"
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/paging"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// ErrCustomerKey is the cause of a Denied error if an object cannot be read because it is encrypted with
// a customer's key (SSE-C). Test for it with [errors.Is].
var ErrCustomerKey = errors.New("the object is encrypted with a customer's key (SSE-C), which Foci does not store")

var errCustomerKey = &foci.Error{
	Kind: foci.Denied, Msg: ErrCustomerKey.Error(), Err: foci.Cause(ErrCustomerKey), Fix: "read the object through the S3 gateway, and send the key with the request",
}

// checkReadable fails if the session must not return content with the given encryption.
func (s *Session) checkReadable(e Encryption) error {
	if e.Customer && !peer.OptionsOf(s).CustomerSealed {
		return errCustomerKey
	}
	return nil
}

// describeAppends fills in the encryption of an object that consists only of appends, using the object's first append.
// It changes nothing for other objects.
func (s *Session) describeAppends(ctx context.Context, info *Info, f *quorum.Found) (err error) {
	if info.Base.IsZero() && !f.Inline {
		info.Encryption, err = s.appendsEncryption(ctx, info.Name, f, false)
	}
	return err
}

// appendsEncryption returns the encryption of an object's first append. If the all argument is set, it returns the
// encryption of the first encrypted append instead. That search downloads the appends that are not stored in chunks,
// because a replica reports an encryption label only for the first entry of a response and for entries with a payload.
func (s *Session) appendsEncryption(ctx context.Context, n foci.Name, f *quorum.Found, all bool) (Encryption, error) {
	if len(s.client.layout.Load().DataKeys) == 0 {
		return Encryption{}, nil
	}
	state := &f.ReplicaState
	q := resolved(n, f).Record(state.Base.Next(), 0)
	if q.Fetch.To = state.Newest; all {
		q.Fetch.Limit, q.Fetch.MaxBytes = wire.MaxFetchEntries, paging.Default().Bytes
	}
	for !state.Newest.Less(q.Fetch.From) {
		page, _, err := s.fetch(ctx, n, q, nil)
		if err != nil {
			return Encryption{}, err
		}
		for i := range page.Entries {
			e := &page.Entries[i]
			if i > 0 && e.Bytes != e.Length {
				break
			}
			if e.Op == record.OpAppend && (!all || e.Encryption != "") {
				return encryptionOf(e.Encryption), nil
			}
			q.Fetch.From = e.Version.Next()
		}
		if !page.More && page.Entries[len(page.Entries)-1].Version.Less(q.Fetch.From) {
			break
		}
	}
	return Encryption{}, nil
}

// contentEncryption returns the encryption that content needs when it is stored again. Unlike
// Info.Encryption, it accounts for encrypted appends to a plain object.
func (s *Session) contentEncryption(ctx context.Context, info *Info, f *quorum.Found) (Encryption, error) {
	if !info.Encryption.IsZero() || info.Appends == 0 {
		return info.Encryption, nil
	}
	return s.appendsEncryption(ctx, info.Name, f, true)
}

// ContentEncryption returns the encryption that a copy of the opened content should have. Unlike
// Info.Encryption, it accounts for encrypted appends to an unencrypted object.
func (o *Object) ContentEncryption(ctx context.Context) (Encryption, error) {
	return o.s.contentEncryption(ctx, &o.info, &o.found)
}
