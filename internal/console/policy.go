package console

import (
	"cmp"
	"context"
	"io"
	"net/url"
	"strconv"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/access"
)

// policy gives handlers their access to objects. A handler describes its work as an S3 request, and gets a session only
// if that request is allowed:
//
//   - For a person, the [Visit] decides as the S3 gateway does, and returns a session that can reach all ordinary buckets.
//   - For a credential, the session is the console's own, and the nodes enforce the credential's rights.
//
// The handlers of objects have no other session. Use a session only for the request for which it was granted, and for the
// reads that the gateway would make for that request.
type policy struct {
	viewer  *viewer
	own     *client.Session
	exports Exports // exports reads the files of exports with the rights of the console's own session.
	meter   *Meter  // meter is nil unless the console has the credential of an administrator. A [Visit] has its own meter.
}

// grant returns the session for a request, or fails with Denied.
func (p *policy) grant(ctx context.Context, q access.Query) (*client.Session, error) {
	if v := visitOf(ctx); v != nil {
		return v.Authorize(ctx, q)
	}
	// This check spares the user a confirmation or an upload that the nodes would refuse.
	if access.RightFor(q.Operation) == rights.Write && !p.viewer.rights.Allows(rights.Write, q.Bucket) {
		return nil, foci.Errorf(foci.Denied, "your credential may not write to bucket %s", q.Bucket)
	}
	return p.own, nil
}

// check fails unless all requests are allowed.
func (p *policy) check(ctx context.Context, all ...access.Query) error {
	for i := range all {
		if _, err := p.grant(ctx, all[i]); err != nil {
			return err
		}
	}
	return nil
}

// allows reports whether a page may show a detail or offer a control. It reports false if the check cannot be
// completed.
func (p *policy) allows(ctx context.Context, all ...access.Query) bool {
	return p.check(ctx, all...) == nil
}

// onBucket describes an operation on a bucket. A listing that is described in this way covers the whole bucket.
func onBucket(operation, bucket string) access.Query {
	return access.Query{Operation: operation, Bucket: bucket}
}

// listing describes the request for one page of the objects or versions below a prefix. The delimiter may be empty.
func listing(operation, bucket, prefix, delimiter string) access.Query {
	parameters := url.Values{"prefix": {prefix}, "max-keys": {strconv.Itoa(folderPageSize)}}
	if delimiter != "" {
		parameters.Set("delimiter", delimiter)
	}
	return access.Query{Operation: operation, Bucket: bucket, Listing: parameters}
}

// versionsOf describes the listing of an object's versions.
func versionsOf(n foci.Name) access.Query { return listing("ListObjectVersions", n.Bucket, n.Key, "/") }

// query describes an operation on the version that o selects.
func (o objectRef) query(operation string) access.Query {
	return access.Query{Operation: operation, Bucket: o.Bucket, Key: o.Key, Version: string(o.Version)}
}

// queryOn is like [objectRef.query] for a version that has been read. A decision can depend on the version's tags and ACL,
// so a handler repeats its check with this query before it sends or changes anything.
func (o objectRef) queryOn(operation string, info client.Info) access.Query {
	q := o.query(operation)
	q.Object = objmeta.Of(&info)
	if o.Version != "" {
		q.Version = string(cmp.Or(info.VersionID, o.Version)) // In S3, the only ID of a null version is "null".
	}
	return q
}

// hideAbsence replaces the NotFound error of a read of the current version with a denial, unless the viewer may list the key.
func (p *policy) hideAbsence(ctx context.Context, ref objectRef, err error) error {
	if foci.KindOf(err) != foci.NotFound || ref.Version != "" {
		return err
	}
	return cmp.Or(p.checkAbsence(ctx, ref.Name), err)
}

// checkAbsence fails unless the viewer may learn that a key does not exist; see [access.Checker.MayLearnOfAbsence].
func (p *policy) checkAbsence(ctx context.Context, n foci.Name) error {
	_, err := p.grantAbsence(ctx, n)
	return err
}

func (p *policy) grantAbsence(ctx context.Context, n foci.Name) (*client.Session, error) {
	read := objectRef{Name: n}.queryOn("GetObject", client.Info{})
	read.Implied = true
	if err := p.check(ctx, read); err != nil {
		return nil, err
	}
	return p.grant(ctx, access.Query{Operation: "ListObjects", Bucket: n.Bucket, Listing: url.Values{"prefix": {n.Key}}})
}

// grantRead returns the session for reading a version. As in S3, a refused read fails with NotFound if the key is missing
// and the viewer may learn that.
func (p *policy) grantRead(ctx context.Context, ref objectRef) (*client.Session, error) {
	s, denial := p.grant(ctx, ref.query("GetObject"))
	if foci.KindOf(denial) != foci.Denied || ref.Version != "" {
		return s, denial
	}
	if lister, err := p.grantAbsence(ctx, ref.Name); err == nil {
		if _, err := lister.Stat(ctx, ref.Name); foci.KindOf(err) == foci.NotFound {
			return nil, foci.Errorf(foci.NotFound, "%s does not exist", ref.label())
		}
	}
	return nil, denial
}

// statVersion describes a version that the viewer may read, and returns the session of that read. The version may be a
// delete marker.
func (p *policy) statVersion(ctx context.Context, ref objectRef) (*client.Session, client.ObjectVersion, error) {
	s, err := p.grantRead(ctx, ref)
	if err != nil {
		return nil, client.ObjectVersion{}, err
	}
	v, err := p.findVersion(ctx, s, ref)
	switch {
	case err != nil:
		err = p.hideAbsence(ctx, ref, err)
	case !v.DeleteMarker:
		err = p.check(ctx, ref.queryOn("GetObject", objmeta.VersionInfo(ref.Bucket, &v)))
	case ref.Version == "" && !p.allows(ctx, versionsOf(ref.Name)):
		err = p.checkAbsence(ctx, ref.Name)
	}
	if err != nil {
		return nil, client.ObjectVersion{}, err
	}
	return s, v, nil
}

// checkReadable fails unless a person may read a version, or may learn that the version does not exist.
func (p *policy) checkReadable(ctx context.Context, ref objectRef) error {
	if !p.viewer.personal {
		return nil
	}
	_, _, err := p.statVersion(ctx, ref)
	return foci.Except(err, foci.NotFound)
}

// open opens a version that the viewer may read. It fails for an SSE-C object, unless the options allow such objects.
// To send the content, use [policy.read].
func (p *policy) open(ctx context.Context, ref objectRef, o peer.Options) (content, error) {
	s, err := p.grantRead(ctx, ref)
	if err != nil {
		return nil, err
	}
	return p.openGranted(ctx, peer.With(s, o), ref)
}

// openGranted is like [policy.open] with the session that [policy.grantRead] has returned.
func (p *policy) openGranted(ctx context.Context, s *client.Session, ref objectRef) (content, error) {
	obj, err := p.openContent(ctx, s, ref)
	if err != nil {
		return nil, p.hideAbsence(ctx, ref, err)
	}
	if err := p.check(ctx, ref.queryOn("GetObject", obj.Info())); err != nil {
		_ = obj.Close() // The denial is the error to report.
		return nil, err
	}
	return obj, nil
}

// recheckInterval is the time after which a running transfer is authorized again.
const recheckInterval = time.Second

// whileAllowed returns a reader that fails soon after the person has lost the permission for a request.
func (p *policy) whileAllowed(ctx context.Context, q access.Query, r io.Reader) io.Reader {
	if !p.viewer.personal {
		return r
	}
	return &recheckedReader{r: r, check: func() error { return p.check(ctx, q) }, checked: time.Now()}
}

type recheckedReader struct {
	r       io.Reader
	check   func() error
	checked time.Time
}

// Read checks the permission after it has read, because a read can wait for a long time.
func (c *recheckedReader) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	if time.Since(c.checked) >= recheckInterval {
		if err := c.check(); err != nil {
			return 0, err
		}
		c.checked = time.Now()
	}
	return n, err
}
