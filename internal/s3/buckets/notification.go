package buckets

import (
	"bytes"
	"net/http"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/access"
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
		// Events reveal keys, so the user must be allowed to list the whole bucket. A prefix or a delimiter in this request's
		// query must not satisfy a policy that allows only such listings.
		req.Query = nil
		if err := h.Access.May(rights.Read, "ListObjects", "", req.Bucket, ""); err != nil {
			return err
		}
	}
	var user job.Owner
	if !req.Client.Rights.Allows(rights.Admin, "") { // Anonymous requests never get here.
		user = job.Owner{Name: req.Client.Name, Rights: req.Client.Rights.String(), Conditions: h.Access.Conditions()}
	}
	err = h.Store.Edit(req.Context(), req.Bucket, user, func([]notification.Rule) ([]notification.Rule, error) { return rules, nil })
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
