package access

import (
	"cmp"
	"context"
	"crypto/tls"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
)

// Query describes a hypothetical S3 request for which a caller wants an access decision.
type Query struct {
	// Operation is the name of an S3 operation, such as ListObjectsV2, or BypassGovernanceRetention.
	Operation   string
	Bucket, Key string // Key is empty for an operation on a bucket, and both Bucket and Key are empty for ListBuckets.
	Version     string // Version is the version ID that the request names, or "".

	// Object holds the attributes of the version that the caller has read. If Object is nil and the decision depends on
	// those attributes, the authorizer looks them up.
	Object *objmeta.Attributes
	// OnNewObject reports whether the operation, such as PutObjectAcl, is a part of the write that creates the object.
	OnNewObject bool
	// Implied reports whether the operation is a side effect, such as the copying of tags, which needs no Allow.
	Implied bool
	// Weakens describes how the request weakens a lock or a bucket, as [LiftsHold] does. It is empty for other requests.
	Weakens string
	// ForSummary reports whether the client gets only a summary of a file system, which reveals no file. A wildcard grant is
	// then enough.
	ForSummary bool
	Tags       string     // Tags holds the encoded tags that the request gives to the object.
	Listing    url.Values // Listing holds the parameters prefix, delimiter and max-keys.
	// Header holds the headers that policies can test, such as User-Agent. The headers x-amz-object-lock-* also
	// represent the fields in the body of PutObjectRetention and PutObjectLegalHold.
	Header http.Header
	Origin request.Origin
	TLS    *tls.ConnectionState // TLS is nil unless the client's own connection ends in this process.
}

// Authorizer decides requests exactly as the S3 gateway does. It is safe for concurrent use.
//
// Some changes are also refused because of their content, for example if they suspend versioning. Make such changes
// through package catalog, with the result of [Authorizer.Editor].
type Authorizer struct {
	Catalog *catalog.Catalog // Catalog must use the session of a node or an administrator.
	Now     func() time.Time
}

// Authorize fails with Denied unless the client may make a request. Any other error means that there is no decision.
func (a Authorizer) Authorize(ctx context.Context, client *account.Client, q Query) error {
	_, denial, err := a.decide(ctx, client, q)
	if denial != nil {
		return foci.Errorf(foci.Denied, "%s", denial.Msg)
	}
	return err
}

// decide checks each access of a query. If an access is denied, decide returns that access and the S3 error. Otherwise
// it returns the first access.
func (a Authorizer) decide(ctx context.Context, client *account.Client, query Query) (*access, *s3err.Fault, error) {
	if err := query.check(); err != nil {
		return nil, nil, err
	}
	c, all := a.checker(ctx, client, &query), query.accesses()
	for _, q := range all {
		err := c.decideFinally(q)
		if err == nil {
			continue
		}
		if f := q.denialIn(err); f != nil {
			return q, f, nil
		}
		return nil, nil, err
	}
	return all[0], nil, nil
}

// decideFinally is for an access that no handler will check again after reading the object. Its decision is therefore
// never provisional.
func (c *Checker) decideFinally(q *access) error {
	if q.name.Bucket == "" {
		q.why = cause{source: ByGateway}
		if c.req.Client.Name == "" {
			return s3err.AccessDenied
		}
		return c.requireInScope(q)
	}
	if err := c.decide(q); err != nil || !q.provisional || q.object != nil {
		return err
	}
	c.objectOf(q)
	return c.decide(q)
}

func (a Authorizer) checker(ctx context.Context, client *account.Client, q *Query) *Checker {
	sent := (&http.Request{Header: http.Header{}, TLS: q.TLS}).WithContext(ctx)
	maps.Copy(sent.Header, q.Header)
	r := &request.Request{
		HTTP: sent, Now: a.Now, Client: client, Origin: q.Origin, Bucket: q.Bucket, Key: q.Key,
		Op: &s3op.Operation{Name: q.call()}, Query: url.Values{"versionId": {q.Version}},
	}
	if q.Operation == "CopyObject" {
		r.Op.Header = request.CopySourceHeader
	}
	maps.Copy(r.Query, q.Listing)
	return &Checker{req: r, catalog: a.Catalog, newTags: &q.Tags, lockFields: sent.Header, location: new(string), queried: q.Operation}
}

// call returns the name of the operation that the gateway authorizes for the query.
func (q *Query) call() string {
	switch q.Operation {
	case "DeleteObjects":
		return "DeleteObject"
	case "UploadPart", "UploadPartCopy", "CompleteMultipartUpload": // These operations use the headers of the request that created the upload.
		return "CreateMultipartUpload"
	}
	return q.Operation
}

// accesses returns the access of the operation, followed by the further accesses that the operation includes.
func (q *Query) accesses() []*access {
	call, n := q.call(), foci.Name{Bucket: q.Bucket, Key: q.Key}
	first := &access{right: RightFor(call), call: call, version: q.Version, name: n, object: q.Object, implied: q.Implied, onNewObject: q.OnNewObject}
	first.forSummary, first.weakens = q.ForSummary, q.Weakens
	if q.OnNewObject {
		first.object = new(objmeta.Attributes)
	}
	switch {
	case call == "GetObjectAttributes":
		return []*access{first, {right: rights.Read, call: "GetObject", version: q.Version, name: n, object: q.Object}}
	case q.Tags != "" && call != "CopyObject" && iam.Action(call, false) == "s3:PutObject":
		return []*access{first, {right: rights.Write, call: "PutObjectTagging", onNewObject: true, name: n, object: new(objmeta.Attributes)}}
	}
	return []*access{first}
}

const bypass = "BypassGovernanceRetention"

func findOperation(name string) *s3op.Operation {
	if i := slices.IndexFunc(s3op.All, func(o s3op.Operation) bool { return o.Name == name }); i >= 0 {
		return &s3op.All[i]
	}
	return nil
}

// check fails with Invalid unless the operation is supported and fits the bucket and the key.
func (q *Query) check() error {
	action := iam.Action(q.Operation, false)
	switch {
	case !iam.IsSupported(action) || q.Operation != bypass && findOperation(q.Operation) == nil:
		return foci.Errorf(foci.Invalid, "%q is not a supported S3 operation: use a name such as GetObject or s3:ListBucket", foci.Clip(q.Operation))
	case action == iam.ListAllBuckets && q.Bucket+q.Key != "":
		return foci.Errorf(foci.Invalid, "%s applies to no bucket: leave the bucket out", q.Operation)
	case action == iam.ListAllBuckets:
		return nil
	case iam.AppliesToObjects(action) && q.Key == "":
		return foci.Errorf(foci.Invalid, "%s applies to an object: name a bucket and a key", q.Operation)
	case !iam.AppliesToObjects(action) && (q.Key != "" || q.Bucket == ""):
		return foci.Errorf(foci.Invalid, "%s applies to a bucket: name a bucket and no key", q.Operation)
	}
	return foci.ValidateBucket(q.Bucket)
}

// RightFor returns the right that a supported operation needs on its bucket.
func RightFor(operation string) rights.Op {
	if o := findOperation(operation); o != nil && (o.Method == http.MethodGet || o.Method == http.MethodHead) {
		return rights.Read
	}
	return rights.Write
}

// newQuery returns the query for a name that a person has entered, in any letter case. The name is an operation such as
// ListObjectsV2, or an action such as s3:ListBucket. For a listing, the key argument is the prefix. newQuery fails with
// Invalid.
func newQuery(name, bucket, key, version string) (Query, error) {
	q := Query{Operation: name, Bucket: bucket, Key: key, Version: version}
	bare := strings.TrimPrefix(strings.ToLower(name), "s3:")
	for _, o := range append(slices.Clone(s3op.All), s3op.Operation{Name: bypass}) {
		if strings.EqualFold(o.Name, bare) {
			q.Operation, q.Version = o.Name, version
			break
		}
		switch {
		case q.Operation != name:
		case strings.EqualFold(iam.Action(o.Name, false), "s3:"+bare):
			q.Operation = o.Name
		case strings.EqualFold(iam.Action(o.Name, true), "s3:"+bare):
			q.Operation, q.Version = o.Name, cmp.Or(version, "null")
		}
	}
	if strings.HasPrefix(iam.Action(q.Operation, false), "s3:ListBucket") {
		q.Key, q.Listing = "", url.Values{"prefix": {key}}
	}
	return q, q.check()
}
