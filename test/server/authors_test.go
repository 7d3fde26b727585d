package server

import (
	"strings"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
)

func TestDeclarationKeepsTheRankOfStatements(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testserver.Start(t, testserver.Config{})
		app := newUser(t, c, "user", "add", "delegate", "--rights", "*=rw")
		firstUser(t, c).allowed("docs", createBucket, setVersioning("Enabled"), putObject)
		app.allowed("docs", setPolicy(allowAll))

		// The change of the user makes the plan pass through a policy without the writer's statement.
		run(t, c, "", "user", "add", "ann", "--rights", "docs=r")
		edited := strings.NewReplacer("{bucket}", "docs", `"delegate"`, `["delegate","ann"]`).Replace(allowAll)
		run(t, c, `{users: {ann: {rights: other=r}}, buckets: {docs: {policy: '{"Version":"2012-10-17","Statement":[`+edited+`]}'}}}`,
			"apply", "-f", "-", "--accept-risks", "--yes")
		app.denied("docs", "Statement 1 of the bucket policy does not count", setVersioning("Suspended"))
	})
}

func TestRemovedKeyLeavesItsRulesOrTakesThemAlong(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testserver.Start(t, testserver.Config{})
		ctx, s := t.Context(), c.Client().Session(client.SessionOptions{})
		to := destination.Destination{Name: "bus", Kind: destination.NATS, Address: "nats://127.0.0.1:1", Subject: "events", Users: []string{"app"}}
		must(t, destination.NewStore(s).Add(ctx, to, destination.Secret{}))
		run(t, c, "", "user", "add", "app", "--rights", "*=rw")
		for _, name := range []string{"rotated", "stolen"} {
			newUser(t, c, "access-key", "add", "app", name).allowed(name, createBucket,
				request("PUT", "?notification", "<NotificationConfiguration><QueueConfiguration><Id>r</Id><Queue>arn:foci:sqs::bus:nats</Queue>"+
					"<Event>s3:ObjectRemoved:*</Event></QueueConfiguration></NotificationConfiguration>"),
				request("PUT", "?logging", "<BucketLoggingStatus><LoggingEnabled><TargetBucket>{bucket}</TargetBucket>"+
					"<TargetPrefix>logs/</TargetPrefix></LoggingEnabled></BucketLoggingStatus>"))
		}
		jobs := job.Store{Session: s}
		want := func(bucket string, n int) {
			t.Helper()
			rules, err := jobs.Rules(ctx, bucket)
			must(t, err)
			log, err := accesslog.Get(ctx, s, bucket)
			must(t, err)
			if len(rules) != n || (log != nil) != (n > 0) {
				t.Fatalf("bucket %s has the rules %+v and the log %+v, want %d of each", bucket, rules, log, n)
			}
			for _, r := range rules {
				_, err := account.Users{Session: s}.PresentOwner(ctx, &r.Owner)
				must(t, err)
			}
			must(t, accesslog.Verify(ctx, s, bucket))
		}

		// Release 0.9.0 stored no name of the key.
		must(t, accesslog.EditOwner(ctx, s, "rotated", func(o *job.Owner) { o.KeyName = "" }))
		_, err := jobs.Update(ctx, job.RuleName("rotated", "r"), func(j *job.Job) error {
			j.Owner.KeyName = ""
			return nil
		})
		must(t, err)
		run(t, c, "", "access-key", "rm", "app", "rotated")
		run(t, c, "", "access-key", "rm", "app", "stolen", "--remove-rules")
		want("rotated", 1)
		want("stolen", 0)
		run(t, c, "", "user", "rotate-secret", "app", "--revoke-all", "--remove-rules")
		want("rotated", 0)
	})
}
