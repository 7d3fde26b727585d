package console

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/delivery"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// Person describes the person whom a [View] serves.
type Person struct {
	Name   string        // Name is the person's name, for display.
	Rights rights.Rights // Rights are the person's rights, without the grants and denials of policies.
	CSRF   string        // CSRF is the CSRF token of the person's session.
	Prefix string        // Prefix is the path below which the browser sees the session's pages. It does not end with a slash.
}

// Visit is one request of a person who has logged in. It does the work that a [View] cannot do with its
// own client. Package portal implements it.
type Visit interface {
	// Authorize fails with Denied unless S3 would allow the person to make the request. Otherwise it returns the
	// session for that request. The session can read and write all ordinary buckets, but lacks the admin right.
	Authorize(ctx context.Context, q access.Query) (*client.Session, error)
	// Hints returns the prefixes and names that the person's policies and a bucket's policy mention.
	Hints(ctx context.Context, bucket string) (iam.Hints, error)
	// LiftHold lifts the legal hold of the version with the given ID, if S3 would allow that for the version that q
	// describes.
	LiftHold(ctx context.Context, q access.Query, id client.VersionID) error
	// Buckets returns the person's access to the settings of buckets.
	Buckets() Buckets
	// Exports returns the reader for the files of exports. Use it only for a request that Authorize has allowed.
	Exports() Exports
	// Meter returns the node's meter.
	Meter() *Meter
	// Connection returns a request whose fields HTTP, Sent and Origin describe how the browser has reached the node.
	Connection() request.Request
	// Share returns a link that stops working when the person loses access.
	Share(ctx context.Context, n foci.Name, o client.ShareOptions) (client.ShareLink, error)

	// Changed records a completed change of the cluster, a bucket, a user or a key in the audit log. The bucket may be empty.
	Changed(bucket, description string)
	// ChangedObject records a completed change of an object in the audit log.
	ChangedObject(n foci.Name, description string)
	// Refused records in the audit log that the request was denied.
	Refused(why error)

	// SetNotice keeps a message for the browser's next page, which another node may serve.
	SetNotice(w http.ResponseWriter, text string)
	// TakeNotice returns the kept message once, or "".
	TakeNotice(w http.ResponseWriter) string

	// Client returns the person's identity and present rights.
	Client() *account.Client
	// Denied returns an error if the node's deny list names a client.
	Denied(p rights.Principal) error
	// Keys, AddKey, KeyDeliveries, RemoveKey and SetKeyDisabled manage the person's own named keys. They fail with Denied
	// unless [account.Client.MayManageKeys] is true.
	Keys(ctx context.Context) ([]account.Key, error)
	AddKey(ctx context.Context, k account.KeySpec) (account.Pair, error)
	KeyDeliveries(ctx context.Context, name string) ([]delivery.Delivery, error)
	RemoveKey(ctx context.Context, name string, withDeliveries bool) ([]delivery.Delivery, error)
	SetKeyDisabled(ctx context.Context, name string, disabled bool) error
	// S3Endpoint returns the URL of the node's S3 gateway, or "" if the node has none.
	S3Endpoint() string

	// BucketPermissions gives the person the same access to a bucket's policy and public access block as S3 does.
	BucketPermissions(bucket string) bucketadmin.Permissions
}

type visitKey struct{}

// visitOf returns the visit that a request's context belongs to. It returns nil in a console without logins.
func visitOf(ctx context.Context) Visit {
	v, _ := ctx.Value(visitKey{}).(Visit)
	return v
}

// ownPolicies returns the policy names of the person who is logged in. It omits a policy if only its Deny statements
// apply, as with the policies of a role that has ended.
func ownPolicies(ctx context.Context) (names []string) {
	v := visitOf(ctx)
	if v == nil {
		return nil
	}
	for _, p := range v.Client().Policies {
		if !p.DenyOnly && !slices.Contains(names, p.Name) {
			names = append(names, p.Name)
		}
	}
	return names
}

// View is the console of one session. It has its own client and its own monitor, so it shares no data with
// other views.
type View struct{ site *site }

// NewView returns a console for a person. The client needs no rights, unless the person is an administrator. The caller
// closes the client after closing the view.
func NewView(c *client.Client, p Person) (*View, error) {
	s, err := newSite(c, &viewer{principal: p.Name, rights: p.Rights, personal: true}, &guard{csrf: p.CSRF, prefix: p.Prefix})
	return &View{s}, err
}

// Serve serves a request. The caller has called [Secure], and has checked the request's origin and session, and has
// removed the prefix from the request's path.
func (v *View) Serve(w http.ResponseWriter, r *http.Request, visit Visit) {
	v.site.router.mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), visitKey{}, visit)))
}

// Close ends the view's live updates and its polling.
func (v *View) Close() { v.site.close() }

// recordChange records a completed change of a person. The nodes know only the address of the console, so
// their own audit lines do not say from where the person connected.
func recordChange(r *http.Request, description string) {
	if v := visitOf(r.Context()); v != nil {
		v.Changed(r.FormValue("bucket"), description)
	}
}

// recordObjectChange is like [recordChange] for a change of an object.
func recordObjectChange(r *http.Request, n foci.Name, description string) {
	if v := visitOf(r.Context()); v != nil {
		v.ChangedObject(n, description)
	}
}

// recordRefusal records the error of a person's request, if the error is a denial.
func recordRefusal(r *http.Request, err error) {
	if v := visitOf(r.Context()); v != nil && (foci.KindOf(err) == foci.Denied || errors.Is(err, errCSRF)) {
		v.Refused(err)
	}
}
