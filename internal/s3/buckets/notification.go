package buckets

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/notification"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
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
	user, mayOwn := h.owner()
	users := account.Users{Session: h.Store.Session}
	var keys []account.Key
	if mayOwn && user.Name != "" {
		user.Origin, err = users.Origin(req.Context(), req.Client.Identity) // The call also refuses the cached credentials of a removed user or key.
		if err == nil && req.Client.Identity.Derived == "" {
			keys, err = users.Keys(req.Context(), user.Name)
		}
		if foci.KindOf(err) == foci.NotFound {
			return s3err.AccessDenied.Because(err)
		}
		if err != nil {
			return err
		}
	}
	h.Store.MayTakeOver = func(owner job.Owner) bool { return succeeds(user, owner, keys) }
	h.Store.MayRemove = func(rule *job.Job) error { return h.mayRemove(rule, succeeds(user, rule.Owner, keys)) }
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

// owner returns the owner of the request's new rules, which has no Name for an administrator. A rule keeps running with its
// owner's rights, so temporary credentials may not own a rule. For temporary credentials, this method returns a name
// that no existing rule has.
func (h Notifications) owner() (user job.Owner, mayOwn bool) {
	c := h.Settings.Req.Client // Anonymous requests never get here.
	switch {
	case c.Rights.Allows(rights.Admin, "") && (c.Session == nil || len(c.Session.Policy) == 0):
		return job.Owner{Admin: c.UserName()}, true
	case c.Session != nil || c.UserName() == "":
		return job.Owner{Name: "session/" + c.Name}, false
	}
	return h.Access.Owner(), true
}

// succeeds reports whether a rule passes from its owner to the credentials of the request's user, who has the given named
// keys. A rule stays with the key that has set it until that key is removed or expires. Otherwise any client that puts
// back all rules would hide the rules of a stolen key.
func succeeds(user, owner job.Owner, keys []account.Key) bool {
	if user.Name != owner.Name || owner.Key == "" {
		return user.Name == owner.Name && user.Key == ""
	}
	i := slices.IndexFunc(keys, func(k account.Key) bool { return k.HasSet(owner) && !k.IsExpired(time.Now()) })
	return i < 0 || keys[i].HasSet(user)
}

// mayRemove fails unless the client may remove or change a rule. The argument isOwn is the result of [succeeds].
func (h Notifications) mayRemove(rule *job.Job, isOwn bool) error {
	c := h.Settings.Req.Client
	switch {
	case c.Restricted() && !isOwn && rule.Owner.Key != c.Identity.KeyID: // A session of the key has the key's ID.
		return access.RestrictedKeyError("change or remove a notification rule that other credentials have set")
	case rule.Owner.Name == "" && !h.Access.IsAdmin():
		return h.Access.MayWeaken("PutBucketNotificationConfiguration", fmt.Sprintf("change or remove an administrator's notification rule (%q)", rule.RuleID()))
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
