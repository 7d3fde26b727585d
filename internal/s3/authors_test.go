package s3

import (
	"context"
	"strings"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func allowTo(principals, actions string) string {
	return `{"Effect":"Allow","Principal":{"AWS":[` + principals + `]},"Action":[` + actions + `],"Resource":["ARN","ARN/*"]}`
}

// letWritersPublish lets the write right make the data of an administrator's bucket public.
func (d *door) letWritersPublish(bucket string) {
	d.check(d.s.catalog.Store(d.t.Context(), bucket, catalog.Publishing, []byte(reserved.WritersPublish)))
}

func TestStatementsKeepTheirRank(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket = "ranks"
		admin, app, ops := d.as("admin", rights.Full()), d.addUser("app", bucket+"=rw"), d.addUser("ops", "other=r")
		admin.versioned(bucket)
		d.letWritersPublish(bucket)
		admin.store("/"+bucket+"/k", "x")
		wantSuspension := func(h holder, status int) {
			t.Helper()
			d.want(h.do("PUT", "/"+bucket+"?versioning", "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>"), status, "")
			admin.versioning(bucket, "Enabled")
		}
		own, delegated := allowTo(`"app"`, `"s3:*"`), allowTo(`"ops"`, `"s3:PutBucketVersioning","s3:BypassGovernanceRetention"`)
		app.putPolicy(bucket, own)
		for _, statements := range [][]string{
			{own},
			{delegated, own},
			{strings.Replace(own, `"app"`, `"arn:aws:iam::000000000000:user/app"`, 1), delegated},
			{delegated, allowTo(`"app","auditor"`, `"s3:*"`)},
		} {
			admin.putPolicy(bucket, statements...)
			wantSuspension(app, 403)
		}
		wantSuspension(ops, 200)
		d.check(d.s.catalog.Store(t.Context(), bucket, catalog.Policy, []byte(policyOf(bucket, own, delegated))))
		wantSuspension(app, 403)

		// A writer can keep an administrator's statement, but cannot join it.
		app.putPolicy(bucket, delegated, own, allowPublicRead)
		wantSuspension(ops, 200)
		wantSuspension(app, 403)
		d.want(app.do("PUT", "/"+bucket+"?policy", policyOf(bucket, strings.Replace(delegated, `"ops"`, `"ops","app"`, 1))), 403, "BypassGovernanceRetention")

		admin.putPolicy(bucket, own, allowTo(`"app"`, `"s3:PutBucketVersioning"`))
		wantSuspension(app, 200)
	})
}

func TestWriterCannotRemoveAnAdministratorsRule(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket = "kept-rule"
		admin, app := d.as("admin", rights.Full()), d.addUser("app", bucket+"=rw")
		admin.bucket(bucket)
		admin.addStream(bucket, nil, []string{bucket})
		rule := queue(bucket, "<Id>index</Id>")
		admin.want(admin.putNotifications(bucket, rule), 200, "")
		app.putPolicy(bucket, allowTo(`"app"`, `"s3:*"`))
		d.expect(403, "notification rule", map[string]answer{
			"removal": app.putNotifications(bucket),
			"change":  app.putNotifications(bucket, strings.Replace(rule, "Created", "Removed", 1)),
			"bucket":  app.do("DELETE", "/"+bucket, ""),
		})
		d.want(app.putNotifications(bucket, rule, strings.Replace(queue(bucket, ""), "Created", "Removed", 1)), 200, "")
		d.want(app.putNotifications(bucket, rule), 200, "")
		d.want(d.addPolicyUser("tenant", "other=r", bucket, allowing("s3:*", "*")).putNotifications(bucket), 200, "")
	})
}

func TestWriterCannotEndAnAdministratorsLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t).quiet()
		const bucket, target = "kept-log", "kept-log-to"
		admin, app := d.addUser("boss", rights.Full().String()), d.addUser("app", "*=rw")
		admin.bucket(bucket)
		admin.bucket(target)
		enabled := loggingXML(target, "")
		app.putPolicy(bucket, allowTo(`"app"`, `"s3:*"`))
		d.want(app.putLogging(bucket, enabled), 200, "")
		d.want(app.putLogging(bucket, ""), 200, "")
		wantProtection := func() {
			t.Helper()
			d.expect(403, "access log", map[string]answer{
				"removal":  app.putLogging(bucket, ""),
				"takeover": app.putLogging(bucket, enabled),
				"bucket":   app.do("DELETE", "/"+bucket, ""),
			})
		}
		d.want(admin.putLogging(bucket, enabled), 200, "")
		wantProtection()
		d.want(d.addPolicyUser("tenant", "other=r", bucket, allowing("s3:*", "*")).putLogging(bucket, ""), 200, "")

		d.want(app.putLogging(bucket, enabled), 200, "")
		for _, start := range []func(context.Context, *client.Session, string, accesslog.Setting, string) error{accesslog.Restart, accesslog.Set} {
			d.check(start(t.Context(), d.s.s, bucket, accesslog.Setting{TargetBucket: target}, "app"))
			wantProtection()
		}
	})
}

func TestRulesAndLogsOutliveTheirKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t).quiet()
		const bucket, target = "rotated", "rotated-logs"
		ctx, users := t.Context(), account.Users{Session: d.s.s}
		d.bucket(bucket)
		d.bucket(target)
		d.addStream(bucket, nil, []string{bucket})
		d.addUser("app", "*=rw")
		pair, err := users.AddKey(ctx, "app", account.KeySpec{Name: "old"}, account.NewSecret())
		d.check(err)
		old, next, rule := d.with(pair), d.addKey("app", "new", bucket+"=rw"), queue(bucket, "")
		d.want(old.putNotifications(bucket, rule), 200, "")
		d.want(old.putLogging(bucket, loggingXML(target, "")), 200, "")

		// Clients put back all rules whenever they add one, which must not hide the rules of a stolen key.
		d.want(next.putNotifications(bucket, rule), 200, "")
		d.want(next.putNotifications(bucket), 403, "other credentials")

		d.check(users.RemoveKey(ctx, "app", "old"))
		d.want(old.putNotifications(bucket, queue(bucket, "<Id>late</Id>")), 403, "") // The gateway still caches the key.
		if _, err := users.PresentOwner(ctx, &d.ruleJobs(bucket)[0].Owner); err != nil {
			t.Errorf("the rule has stopped: %v", err)
		}
		d.wantOutcome(bucket, "delivered")
		d.want(next.putNotifications(bucket), 200, "")
	})
}
