package console

import (
	"cmp"
	"context"
	"net/url"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
)

// policy checks bucket policies. The nodes enforce rights, but know nothing of these policies. A person who has
// logged in has the same identity as in S3, so each page checks the policy for the equivalent S3 operation.
type policy struct {
	viewer  *viewer
	session *client.Session
}

// Access is an S3 operation that a bucket policy can deny.
type Access struct {
	Call    string    // Call is the name of the operation, such as GetObject.
	Name    foci.Name // Name has no key if the operation applies to the bucket.
	Version client.VersionID
	Query   url.Values          // Query holds the parameters of a listing.
	Object  *objmeta.Attributes // Object describes the existing object. If it is nil, there is none.
	Tags    string              // Tags holds the encoded tags of a new object.
}

// authorize fails with Denied if the bucket is hidden, or if its policy denies the access.
func (p *policy) authorize(ctx context.Context, a Access) error {
	v := visitOf(ctx)
	if err := p.viewer.checkVisible(a.Name.Bucket); err != nil || v == nil {
		return err
	}
	return v.Authorize(ctx, &a)
}

// authorizeBucket authorizes an operation that applies to a bucket.
func (p *policy) authorizeBucket(ctx context.Context, call, bucket string) error {
	return p.authorize(ctx, Access{Call: call, Name: foci.Name{Bucket: bucket}})
}

// authorizeListing authorizes a listing of the objects or versions below a prefix.
func (p *policy) authorizeListing(ctx context.Context, call, bucket, prefix string) error {
	query := url.Values{"prefix": {prefix}, "delimiter": {"/"}, "max-keys": {strconv.Itoa(folderPageSize)}}
	return p.authorize(ctx, Access{Call: call, Name: foci.Name{Bucket: bucket}, Query: query})
}

// authorizeOn authorizes an operation on the version that ref selects and info describes. If the version could not
// be read, info is zero.
func (p *policy) authorizeOn(ctx context.Context, call string, ref objectRef, info *client.Info) error {
	a := Access{Call: call, Name: ref.Name, Object: objmeta.Of(info)}
	if ref.Version != "" {
		a.Version = cmp.Or(info.VersionID, ref.Version) // S3 knows a null version only by the ID null.
	}
	return p.authorize(ctx, a)
}

// statVersion describes a version, and fails unless the policy allows GetObject and the given operations on it. A denial takes
// precedence over other errors, so that it does not reveal whether the version exists.
func (p *policy) statVersion(ctx context.Context, ref objectRef, further ...string) (client.ObjectVersion, error) {
	if err := p.viewer.checkVisible(ref.Bucket); err != nil {
		return client.ObjectVersion{}, err
	}
	v, err := p.session.StatVersion(ctx, ref.Name, ref.Version)
	info := objmeta.VersionInfo(ref.Bucket, &v)
	for _, call := range append([]string{"GetObject"}, further...) {
		if denied := p.authorizeOn(ctx, call, ref, &info); denied != nil {
			return client.ObjectVersion{}, denied
		}
	}
	return v, err
}

// checkReadable fails unless a person may read a version, whether or not the version exists.
func (p *policy) checkReadable(ctx context.Context, ref objectRef) error {
	if !p.viewer.personal {
		return nil
	}
	if _, err := p.statVersion(ctx, ref); foci.KindOf(err) != foci.NotFound {
		return err
	}
	return nil
}

// open opens a version that the policy allows the person to read.
func (p *policy) open(ctx context.Context, session *client.Session, ref objectRef) (*client.Object, error) {
	if err := p.viewer.checkVisible(ref.Bucket); err != nil {
		return nil, err
	}
	obj, err := session.Open(ctx, ref.Name, client.OpenOptions{VersionID: ref.Version})
	if err != nil {
		return nil, cmp.Or(p.checkReadable(ctx, ref), err)
	}
	info := obj.Info()
	if err := p.authorizeOn(ctx, "GetObject", ref, &info); err != nil {
		_ = obj.Close() // The denial is the error to report.
		return nil, err
	}
	return obj, nil
}

// authorizeRestore authorizes a copy of a version onto its own key. The copy keeps the version's tags and ACL.
func (p *policy) authorizeRestore(ctx context.Context, n foci.Name, v *client.ObjectVersion) error {
	old := objmeta.Decode(v.Meta)
	for call, needed := range map[string]bool{"PutObject": true, "PutObjectTagging": old.Tags != "", "PutObjectAcl": old.ACL != ""} {
		if !needed {
			continue
		}
		if err := p.authorize(ctx, Access{Call: call, Name: n, Tags: old.Tags}); err != nil {
			return err
		}
	}
	return nil
}

// authorizeUndelete authorizes the deletion of an object's current delete marker.
func (p *policy) authorizeUndelete(ctx context.Context, ref objectRef) error {
	if !p.viewer.personal {
		return nil
	}
	marker, err := p.statVersion(ctx, ref)
	if err != nil {
		return err
	}
	return p.authorize(ctx, Access{Call: "DeleteObject", Name: ref.Name, Version: marker.ID})
}

// authorizeSettings authorizes a change of a bucket's settings.
func (p *policy) authorizeSettings(ctx context.Context, bucket string, change *client.BucketSettings) error {
	for call, needed := range map[string]bool{
		"PutBucketVersioning": change.Versioning != "", "PutBucketEncryption": change.Encryption != nil, "PutObjectLockConfiguration": change.ObjectLock != nil,
	} {
		if !needed {
			continue
		}
		if err := p.authorizeBucket(ctx, call, bucket); err != nil {
			return err
		}
	}
	return nil
}
