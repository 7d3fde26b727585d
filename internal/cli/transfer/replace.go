package transfer

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// ReplaceOptions returns the options for a write of new content with the given metadata, which may be nil. The new
// content is protected like the object that it replaces:
//
//   - It has the same master key, unless the session has a key or noEncrypt is set.
//   - If the object has its own ACL and is not public, the new content is private. As in S3, no grant is kept. Without an
//     ACL, the new content could inherit the grants of its bucket.
func ReplaceOptions(ctx context.Context, s *client.Session, n foci.Name, meta []byte, noEncrypt bool) (o client.PutOptions, err error) {
	if key := peer.Of(s.Client()).Layout().EncryptionOf(n.Bucket); noEncrypt && key != "" {
		return o, &foci.Error{
			Kind: foci.Invalid, Where: "bucket " + n.Bucket, Msg: "the bucket encrypts all new data with the master key " + key, Fix: "leave out --no-encrypt",
		}
	}
	ctx, s = client.WithTrace(ctx, 0), readerFor(s) // --trace shows only the write.
	label, mayExist, err := currentEncryption(ctx, s, n)
	switch isChosen := noEncrypt || !s.Options().Encryption.IsZero(); {
	case errors.Is(err, foci.Corrupt) && isChosen: // A put is the way to replace a damaged object.
	case errors.Is(err, foci.Corrupt):
		return o, fmt.Errorf("%s is damaged, so its encryption is unknown; pass --encrypt or --no-encrypt: %w", quoted(n.String()), err)
	case err != nil:
		return o, &foci.Error{Kind: foci.KindOf(err), Op: "put", Where: n.String(), Msg: err.Error(), Err: foci.Cause(err)}
	case isChosen:
	case label.IsCustomer():
		return o, &foci.Error{
			Kind: foci.Invalid, Where: quoted(n.String()), Msg: "the object is encrypted with a customer's key (SSE-C), which the new content would lack",
			Fix: "write it through S3 with that key, or upload with --encrypt or --no-encrypt",
		}
	default:
		o.Encryption.Key = label.Key()
	}
	if mayExist {
		meta, err = keepPrivate(ctx, s, n, meta)
		if err != nil {
			return o, err
		}
	}
	if meta != nil { // Without metadata, a put reads the content only once.
		o.Meta = client.Meta(meta)
	}
	return o, nil
}

// currentEncryption runs a [quorum.EncryptionQuery].
func currentEncryption(ctx context.Context, s *client.Session, n foci.Name) (label record.Encryption, mayExist bool, err error) {
	p, o, id := peer.Of(s.Client()), s.Options(), foci.ObjectID(n)
	cfg, err := p.Config(n.Bucket, id, o.Read, p.Deadline(ctx, o.Timeout))
	if err != nil {
		return "", false, err
	}
	q := quorum.NewEncryptionQuery(cfg, id)
	p.RunAndWait(ctx, q, peer.Op{
		ID: id, Scope: wire.ObjectScope(n), Bucket: n.Bucket, Class: foci.Reg, Deadline: cfg.Deadline, Stall: o.Stall, Resends: o.Resends,
	})
	label, mayExist, err = q.Result()
	return label, mayExist, peer.OrCanceled(ctx, err)
}

// keepPrivate adds a private ACL to meta if the object has its own ACL, and that ACL is not public.
func keepPrivate(ctx context.Context, s *client.Session, n foci.Name, meta []byte) ([]byte, error) {
	old, err := s.Stat(ctx, n)
	if isTransient(err) || foci.KindOf(err) == foci.NoQuorum {
		return nil, err
	}
	// Other errors leave the ACL empty. They must not stop a write-only credential, or the replacement of a damaged object.
	if acl := objmeta.Decode(old.Meta).ACL; acl == "" || iam.DecodeACL(acl).Public() {
		return meta, nil
	}
	meta, err = editMeta(meta, func(a *objmeta.Attributes) { a.ACL = iam.Private })
	if err != nil {
		return nil, foci.Errorf(foci.Invalid, "%s is private, and the new content cannot keep that ACL; remove the object first: %w", quoted(n.String()), err)
	}
	return meta, nil
}

// copiedMeta returns the metadata of a copy. Unless given is nil, it replaces the content type and the user metadata, except
// for the file's time and permissions. As in S3, the copy still has the tags and the checksums of its source.
func copiedMeta(source, given []byte) ([]byte, error) {
	meta := reserved.CopiedMeta(source)
	if given == nil {
		return meta, nil
	}
	replacement := objmeta.Decode(given)
	meta, err := editMeta(meta, func(a *objmeta.Attributes) {
		kept := map[string]string{}
		for _, name := range []string{mtimeName, modeName, folderModesName} {
			if value, ok := a.Metadata[name]; ok {
				kept[name] = value
			}
		}
		maps.Copy(kept, replacement.Metadata)
		a.ContentType, a.Metadata = replacement.ContentType, kept
	})
	if errors.Is(err, errForeignMeta) {
		return given, nil
	}
	return meta, err
}
