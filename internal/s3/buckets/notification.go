package buckets

import (
	"bytes"
	"net/http"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/s3/notification"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// Notifications reads or changes a bucket's notification rules for one authorized request.
type Notifications struct {
	Settings Settings
	Access   *access.Checker
	Store    notification.Store
}

// Get handles GetBucketNotificationConfiguration.
func (h Notifications) Get() error {
	req := h.Settings.Req
	if err := h.Settings.Catalog.RequireBucket(req.Context(), req.Bucket); err != nil {
		return err
	}
	rules, err := h.Store.Rules(req.Context(), req.Bucket)
	if err != nil {
		return err
	}
	out := new(s3xml.Notifications)
	for _, r := range rules {
		out.Queues = append(out.Queues, s3xml.Queue{ID: r.ID, ARN: r.ARN, Events: r.Events, Filter: s3xml.NewKeyFilter(r.Prefix, r.Suffix)})
	}
	return req.SendXML(http.StatusOK, out)
}

// Put handles PutBucketNotificationConfiguration.
func (h Notifications) Put() error {
	req := h.Settings.Req
	text, err := h.Settings.receiveSetting()
	if err != nil {
		return err
	}
	queues, err := s3xml.ReadNotifications(bytes.NewReader(text), notification.MaxRules)
	if err != nil {
		return err
	}
	var rules []notification.Rule
	for _, q := range queues {
		rules = append(rules, notification.Rule{ID: q.ID, ARN: q.ARN, Events: q.Events, Prefix: q.Filter.Value("prefix"), Suffix: q.Filter.Value("suffix")})
	}
	if len(rules) > 0 {
		// Events reveal keys, so the user must be allowed to list the whole bucket. A prefix or a delimiter in this
		// request's query must not satisfy a policy that allows only listings with that prefix or delimiter.
		req.Query = nil
		if err := h.Access.May(rights.Read, "ListObjects", "", req.Bucket, ""); err != nil {
			return err
		}
	}
	if req.Client.Restricted() {
		h.Store.MayRemove = h.requireOwnRule
	}
	user, mayOwn := h.owner()
	if mayOwn && user.Name != "" {
		user.Origin, err = account.Users{Session: h.Store.Session}.Origin(req.Context(), req.Client.Identity) // The call also refuses the cached credentials of a removed user.
		if foci.KindOf(err) == foci.NotFound {
			return s3err.AccessDenied.Because(err)
		}
		if err != nil {
			return err
		}
	}
	err = h.Store.Edit(req.Context(), req.Bucket, user, func(old []notification.Rule) ([]notification.Rule, error) {
		if !mayOwn && hasNewRule(old, rules) {
			return nil, errTemporaryOwner
		}
		return rules, nil
	})
	switch kind := foci.KindOf(err); {
	case err == nil:
		req.W.WriteHeader(http.StatusOK)
	case kind == foci.Denied:
		return s3err.AccessDenied.With("%s", err.Error())
	case kind == foci.NotFound:
		return s3err.NoSuchBucket.Because(err)
	case kind == foci.TooLarge:
		return s3err.InvalidRequest.With("%s", err.Error())
	}
	return err
}

var errTemporaryOwner = s3err.AccessDenied.With("A notification rule would outlast this session or role, so these credentials can only keep or remove rules. " +
	"Add or change rules with a user's permanent key, or with foci notify add.")

// owner returns the owner of the request's new rules, which is zero for an administrator. A rule keeps running with its
// owner's rights, so temporary credentials may not own a rule. For temporary credentials, this method returns a name
// that no existing rule has.
func (h Notifications) owner() (user job.Owner, mayOwn bool) {
	c := h.Settings.Req.Client // Anonymous requests never get here.
	switch {
	case c.Rights.Allows(rights.Admin, "") && (c.Session == nil || len(c.Session.Policy) == 0):
		return job.Owner{}, true
	case c.Session != nil || c.UserName() == "":
		return job.Owner{Name: "session/" + c.Name}, false
	}
	return job.Owner{Name: c.Name, Rights: c.Rights.String(), Key: c.Identity.KeyID, Conditions: h.Access.Conditions()}, true
}

// requireOwnRule fails unless a rule belongs to the request's named key.
func (h Notifications) requireOwnRule(owner job.Owner) error {
	if owner.Key != h.Settings.Req.Client.Identity.KeyID {
		return access.RestrictedKeyError("change or remove a notification rule that other credentials have set")
	}
	return nil
}

func hasNewRule(old, rules []notification.Rule) bool {
	return slices.ContainsFunc(rules, func(r notification.Rule) bool {
		if r.ID == "" {
			r.ID = r.DefaultID()
		}
		return !slices.ContainsFunc(old, r.Equal)
	})
}
