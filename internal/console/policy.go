package console

import (
	"cmp"
	"context"
	"net/url"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/objmeta"
)

// The nodes enforce rights, but know nothing of bucket policies. A person who has logged in has the same
// identity as in S3, so each page checks the policy for the equivalent S3 operation.

// Access is an S3 operation that a bucket policy can deny.
type Access struct {
	Call    string    // Call is the name of the operation, such as GetObject.
	Name    foci.Name // Name has no key if the operation applies to the bucket.
	Version client.VersionID
	Query   url.Values          // Query holds the parameters of a listing.
	Object  *objmeta.Attributes // Object describes the existing object. If it is nil, there is none.
	Tags    string              // Tags holds the encoded tags of a new object.
}

// hides reports whether the console must not reveal anything about a bucket, including its existence.
func (s *Server) hides(bucket string) bool {
	return s.restricted() && !s.rights.Allows(rights.Read, bucket) && !s.rights.Allows(rights.Write, bucket)
}

// checkVisible fails if the console hides a bucket.
func (s *Server) checkVisible(bucket string) error {
	if s.hides(bucket) {
		return foci.Errorf(foci.Denied, "you have no rights on a bucket of this name")
	}
	return nil
}

// authorize fails with Denied if the bucket is hidden, or if its policy denies the access.
func (s *Server) authorize(ctx context.Context, a Access) error {
	v := visitOf(ctx)
	if err := s.checkVisible(a.Name.Bucket); err != nil || v == nil {
		return err
	}
	return v.Authorize(ctx, &a)
}

// authorizeBucket authorizes an operation that applies to a bucket.
func (s *Server) authorizeBucket(ctx context.Context, call, bucket string) error {
	return s.authorize(ctx, Access{Call: call, Name: foci.Name{Bucket: bucket}})
}

// authorizeListing authorizes a listing of the objects or versions below a prefix.
func (s *Server) authorizeListing(ctx context.Context, call, bucket, prefix string) error {
	query := url.Values{"prefix": {prefix}, "delimiter": {"/"}, "max-keys": {strconv.Itoa(folderPageSize)}}
	return s.authorize(ctx, Access{Call: call, Name: foci.Name{Bucket: bucket}, Query: query})
}

// authorizeOn authorizes an operation on the version that ref selects and info describes. If the version could not
// be read, info is zero.
func (s *Server) authorizeOn(ctx context.Context, call string, ref objectRef, info *client.Info) error {
	a := Access{Call: call, Name: ref.Name, Object: objmeta.Of(info)}
	if ref.Version != "" {
		a.Version = cmp.Or(info.VersionID, ref.Version) // S3 knows a null version only by the ID null.
	}
	return s.authorize(ctx, a)
}

// statVersion describes a version, and fails unless the policy allows GetObject and the given operations on it. A denial takes
// precedence over other errors, so that it does not reveal whether the version exists.
func (s *Server) statVersion(ctx context.Context, ref objectRef, further ...string) (client.ObjectVersion, error) {
	if err := s.checkVisible(ref.Bucket); err != nil {
		return client.ObjectVersion{}, err
	}
	v, err := s.session.StatVersion(ctx, ref.Name, ref.Version)
	info := objmeta.VersionInfo(ref.Bucket, &v)
	for _, call := range append([]string{"GetObject"}, further...) {
		if denied := s.authorizeOn(ctx, call, ref, &info); denied != nil {
			return client.ObjectVersion{}, denied
		}
	}
	return v, err
}

// checkReadable fails unless a person may read a version, whether or not the version exists.
func (s *Server) checkReadable(ctx context.Context, ref objectRef) error {
	if !s.personal {
		return nil
	}
	if _, err := s.statVersion(ctx, ref); foci.KindOf(err) != foci.NotFound {
		return err
	}
	return nil
}

// open opens a version that the policy allows the person to read.
func (s *Server) open(ctx context.Context, session *client.Session, ref objectRef) (*client.Object, error) {
	if err := s.checkVisible(ref.Bucket); err != nil {
		return nil, err
	}
	obj, err := session.Open(ctx, ref.Name, client.OpenOptions{VersionID: ref.Version})
	if err != nil {
		return nil, cmp.Or(s.checkReadable(ctx, ref), err)
	}
	info := obj.Info()
	if err := s.authorizeOn(ctx, "GetObject", ref, &info); err != nil {
		_ = obj.Close() // The denial is the error to report.
		return nil, err
	}
	return obj, nil
}

// authorizeRestore authorizes a copy of a version onto its own key. The copy keeps the version's tags and ACL.
func (s *Server) authorizeRestore(ctx context.Context, n foci.Name, v *client.ObjectVersion) error {
	old := objmeta.Decode(v.Meta)
	for call, needed := range map[string]bool{"PutObject": true, "PutObjectTagging": old.Tags != "", "PutObjectAcl": old.ACL != ""} {
		if !needed {
			continue
		}
		if err := s.authorize(ctx, Access{Call: call, Name: n, Tags: old.Tags}); err != nil {
			return err
		}
	}
	return nil
}

// authorizeUndelete authorizes the deletion of an object's current delete marker.
func (s *Server) authorizeUndelete(ctx context.Context, ref objectRef) error {
	if !s.personal {
		return nil
	}
	marker, err := s.statVersion(ctx, ref)
	if err != nil {
		return err
	}
	return s.authorize(ctx, Access{Call: "DeleteObject", Name: ref.Name, Version: marker.ID})
}

// authorizeSettings authorizes a change of a bucket's settings.
func (s *Server) authorizeSettings(ctx context.Context, bucket string, change *client.BucketSettings) error {
	for call, needed := range map[string]bool{
		"PutBucketVersioning": change.Versioning != "", "PutBucketEncryption": change.Encryption != nil, "PutObjectLockConfiguration": change.ObjectLock != nil,
	} {
		if !needed {
			continue
		}
		if err := s.authorizeBucket(ctx, call, bucket); err != nil {
			return err
		}
	}
	return nil
}
