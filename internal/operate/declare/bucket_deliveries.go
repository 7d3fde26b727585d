package declare

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/notification"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

type logging struct {
	TargetBucket string              `yaml:"target_bucket"`
	TargetPrefix string              `yaml:"target_prefix"`
	KeyFormat    accesslog.KeyFormat `yaml:"key_format"`
	User         string              `yaml:"user"` // User names the user with whose rights the logs are delivered.
}

func (l *logging) setting() *accesslog.Setting {
	return &accesslog.Setting{TargetBucket: l.TargetBucket, TargetPrefix: l.TargetPrefix, KeyFormat: l.KeyFormat}
}

// eventRule is a notification rule.
type eventRule struct {
	ID          string   `yaml:"id"`
	Destination string   `yaml:"destination"`
	Events      []string `yaml:"events"`
	Prefix      string   `yaml:"prefix,omitempty"`
	Suffix      string   `yaml:"suffix,omitempty"`
	MinIOFormat bool     `yaml:"minio_format,omitempty"`
}

// readDeliveries reads the logging and the notification rules.
func (c *cluster) readDeliveries(ctx context.Context, name string, b *bucket) error {
	if !c.stored.lacks(reserved.Logging, name) {
		l, err := accesslog.Get(ctx, c.session, name)
		if err != nil {
			return err
		}
		if l != nil {
			b.Logging = &logging{l.TargetBucket, l.TargetPrefix, l.KeyFormat, l.Owner}
		}
	}
	if !slices.ContainsFunc(c.jobs, func(j job.Job) bool { return j.Kind == job.Notification && j.Bucket == name }) {
		return nil
	}
	rules, err := notification.Store{Session: c.session}.Rules(ctx, name)
	for _, r := range rules {
		b.Notifications = append(b.Notifications, eventRule{r.ID, r.Destination(), r.Events, r.Prefix, r.Suffix, r.UsesMinIOFormat()})
	}
	return err
}

func (b *bucketChange) planLogging(ctx context.Context) error {
	l, same := b.next.Logging, equal(b.old.Logging, b.next.Logging)
	switch {
	case same && (l == nil || !b.has("logging")):
		return nil
	case l == nil:
		return b.planDocument(starting, "logging", catalog.Logging, true, nil)
	}
	setting := *l.setting()
	problem := setting.Validate(b.name)
	if problem == nil {
		problem = b.p.next.checkLogger(b.name, l)
	}
	switch {
	case same && problem != nil:
		b.p.options.Notify(fmt.Sprintf("the access logs of bucket %s cannot be delivered: %v", b.name, problem))
		return nil
	case problem != nil:
		return b.fail("logging", problem)
	case same: // Removing the user or the target invalidates the setting, even if the name is reused.
		err := accesslog.Verify(ctx, b.p.session, b.name)
		if kind := foci.KindOf(err); kind != foci.Denied && kind != foci.Invalid {
			return err
		}
		b.Differences = append(b.Differences, Difference{"logging", "(not delivering)", "(set again)"})
	}
	b.add(starting, func(ctx context.Context) error { return accesslog.Set(ctx, b.p.session, b.name, setting, l.User) })
	return nil
}

// checkLogger checks the user that a logging setting names. It fails unless, in the given state, that user may list the
// bucket and write to the target. [accesslog.Set] makes the final decision, but can examine only the stored records.
func (s *state) checkLogger(name string, l *logging) error {
	if target, exists := s.Buckets[l.TargetBucket]; !exists || target.Export != nil {
		return invalid("%s is not a bucket of objects", l.TargetBucket)
	}
	if !s.allows(l.User, rights.Read, "s3:ListBucket", name, "") {
		return invalid("user %s may not list the bucket, whose keys the logs reveal: change the user's rights or policies", l.User)
	}
	if !s.allows(l.User, rights.Write, "s3:PutObject", l.TargetBucket, "/"+l.setting().SampleName(name).Key) {
		return invalid("user %s may not write to the target prefix: change the user's rights or policies", l.User)
	}
	return nil
}

// allows reports whether a user may perform an action on a bucket, or on a path in it that starts with a slash.
func (s *state) allows(userName string, op rights.Op, action, bucketName, path string) bool {
	u, exists := s.Users[userName]
	b, now := s.Buckets[bucketName], time.Now().UTC()
	values := map[string]string{
		"aws:username": userName, iam.UserID: userName, "aws:securetransport": "true", iam.TLSVersion: "1.3",
		iam.AuthType: iam.AuthHeader, iam.SignatureAge: "0", iam.IfNoneMatch: "*", iam.CreatesObject: "true",
		"aws:currenttime": now.Format(time.RFC3339), "aws:epochtime": strconv.FormatInt(now.Unix(), 10),
	}
	r := &iam.Request{Principal: userName, Action: action, Resource: bucketName + path, RestrictPublic: b.PublicAccessBlock.RestrictPublicBuckets}
	r.Value = func(key string) (string, bool) {
		value, ok := values[key]
		return value, ok
	}
	r.Values = func(key string) ([]string, bool) {
		if value, ok := values[key]; ok {
			return []string{value}, false
		}
		return nil, false
	}
	byIdentity, _ := s.policiesOf(u).Decide(r)
	byBucket := iam.NoMatch
	if b.Policy != "" {
		byBucket = iam.LoadPolicy(bucketName, []byte(b.Policy), iam.Dialect).Decide(r)
	}
	acl := aclOf(b.ACL)
	if b.PublicAccessBlock.IgnorePublicAcls {
		acl = acl.WithoutPublic()
	}
	if !exists || u.Disabled || byIdentity == iam.Denied || byBucket == iam.Denied {
		return false
	}
	return u.stored().Rights.Allows(op, bucketName) || byIdentity == iam.Allowed || byBucket == iam.Allowed || b.Ownership != s3xml.Enforced && acl.Allows(r)
}

func (b *bucketChange) planNotifications(context.Context) error {
	old, next := b.old.Notifications, b.next.Notifications
	if equal(old, next) {
		return nil
	}
	var rules []notification.Rule
	for _, r := range next {
		if r.ID == "" {
			return b.refuse("notifications", "every rule needs an id")
		}
		j := job.Job{Name: job.RuleName(b.name, r.ID), Kind: job.Notification, Bucket: b.name, Prefix: r.Prefix, Destination: r.Destination}
		for _, err := range []error{j.Validate(), b.p.requireDestination(r.Destination, destination.Webhook, destination.NATS)} {
			if err != nil {
				return b.fail("notifications", err)
			}
		}
		arn := notification.ARN(r.Destination, string(b.p.next.Destinations[r.Destination].Kind))
		if r.MinIOFormat {
			arn = strings.Replace(arn, "arn:foci:", "arn:minio:", 1)
		}
		rules = append(rules, notification.Rule{ID: r.ID, ARN: arn, Events: r.Events, Prefix: r.Prefix, Suffix: r.Suffix})
	}
	for _, r := range old {
		if !slices.ContainsFunc(next, func(o eventRule) bool { return o.ID == r.ID && o.Prefix == r.Prefix }) {
			b.risk("notification rule %q is removed or restarted, and loses its undelivered events", r.ID)
		}
	}
	b.add(starting, func(ctx context.Context) error {
		return notification.Store{Session: b.p.session}.Edit(ctx, b.name, job.Owner{}, func(present []notification.Rule) ([]notification.Rule, error) {
			for i, r := range rules { // A rule keeps its spelling of the ARN, so that an unchanged rule keeps its owner.
				isSame := func(o notification.Rule) bool {
					return o.ID == r.ID && o.Destination() == r.Destination() && o.UsesMinIOFormat() == r.UsesMinIOFormat()
				}
				if k := slices.IndexFunc(present, isSame); k >= 0 {
					rules[i].ARN = present[k].ARN
				}
			}
			return rules, nil
		})
	})
	return b.fail("notifications", notification.Check(rules))
}
