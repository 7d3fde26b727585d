package s3

import (
	"crypto/md5"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func loggingXML(target, more string) string {
	return "<LoggingEnabled><TargetBucket>" + target + "</TargetBucket><TargetPrefix>in/</TargetPrefix>" + more + "</LoggingEnabled>"
}

func (h holder) putLogging(bucket, enabled string) answer {
	return h.do("PUT", "/"+bucket+"?logging", "<BucketLoggingStatus>"+enabled+"</BucketLoggingStatus>")
}

// loggingDoor is a gateway whose lines a test counts.
type loggingDoor struct {
	*door
	counts *accesslog.Counters
}

func (d *door) logging() loggingDoor {
	counts := new(accesslog.Counters)
	return loggingDoor{d.another(func(c *Config) { c.AccessLogs, c.WebsiteDomain = counts, "sites.test" }), counts}
}

// wantOutcome sends one request to a new gateway, and checks that its line is "delivered", or lost with the given cause.
func (d *door) wantOutcome(bucket, want string) {
	d.t.Helper()
	g := d.logging()
	g.unsigned("/" + bucket + "/probe")
	var got string
	testwait.True(d.t, 2*time.Minute, "the outcome of a line", func() bool {
		all := g.counts.Lost()
		all["delivered"] = g.counts.Delivered()
		for outcome, n := range all {
			if n > 0 {
				got = outcome
			}
		}
		return got != ""
	})
	if got != want {
		d.t.Fatalf("the outcome is %s, want %s", got, want)
	}
}

// quiet returns a gateway that delivers no logs, so that a test's own changes leave no lines.
func (d *door) quiet() *door {
	q := d.another()
	q.s.accessLog.Close()
	return q
}

// readLogs returns the content of all objects of a bucket, and the response for the last object.
func (d *door) readLogs(bucket string) (text string, last answer) {
	for item, err := range d.s.s.List(d.t.Context(), bucket, client.ListOptions{}) {
		d.check(err)
		last = d.want(d.do("GET", "/"+bucket+"/"+item.Key, ""), 200, "")
		text += last.body
	}
	return text, last
}

func TestLoggingConfiguration(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t).quiet()
		const source, target, path = "logcfg", "logcfg-to", "/logcfg?logging"
		me := d.with(d.pair)
		d.want(me.putLogging(source, loggingXML(target, "")), 404, "NoSuchBucket")
		d.bucket(source)
		d.bucket(target)
		format := func(text string) string {
			return loggingXML(target, "<TargetObjectKeyFormat>"+text+"</TargetObjectKeyFormat>")
		}
		partitioned := func(by string) string {
			return format("<PartitionedPrefix><PartitionDateSource>" + by + "</PartitionDateSource></PartitionedPrefix>")
		}
		for _, enabled := range []string{loggingXML(target, ""), "", format("<SimplePrefix></SimplePrefix>"), partitioned("DeliveryTime"), partitioned("EventTime")} {
			d.want(me.putLogging(source, enabled), 200, "")
			d.want(d.do("GET", path, ""), 200, `/">`+enabled+"</BucketLoggingStatus>")
		}
		d.check(d.s.s.Client().CreateBucket(t.Context(), "logcfg-fs", client.BucketOptions{FileSystem: true}))
		d.expect(400, "InvalidTargetBucketForLogging", map[string]answer{
			"missing":     me.putLogging(source, loggingXML("logcfg-none", "")),
			"reserved":    me.putLogging(source, loggingXML(reserved.Bucket, "")),
			"file system": me.putLogging(source, loggingXML("logcfg-fs", "")),
		})
		d.expect(400, "", map[string]answer{
			"no body":     d.do("PUT", path, ""),
			"no target":   me.putLogging(source, "<LoggingEnabled/>"),
			"unknown":     me.putLogging(source, loggingXML(target, "<Filter/>")),
			"twice":       me.putLogging(source, loggingXML(target, "")+loggingXML(target, "")),
			"two formats": me.putLogging(source, format("<SimplePrefix/><PartitionedPrefix/>")),
			"date source": me.putLogging(source, partitioned("Never")),
			"long prefix": me.putLogging(source, strings.Replace(loggingXML(target, ""), "in/", strings.Repeat("p", 1000), 1)),
		})
		d.want(me.putLogging(source, loggingXML(target, "<TargetGrants><Grant/></TargetGrants>")), 501, "TargetGrants")
		d.expect(403, "AccessDenied", map[string]answer{
			"may not write":  d.addUser("logcfg-a", "logcfg=rw").putLogging(source, loggingXML(target, "")),
			"may not list":   d.addUser("logcfg-b", "*=w").putLogging(source, loggingXML(target, "")),
			"restricted key": d.addKey("logcfg-b", "k", "*=w").putLogging(source, ""),
			"session":        me.assume(roleARN(account.SelfRole), "RoleSessionName=logs").putLogging(source, loggingXML(target, "")),
		})
		d.want(d.do("GET", path, ""), 200, "EventTime")

		// A new bucket inherits nothing, even if release 0.5.0 has removed the old bucket and left the record behind.
		_, err := d.s.s.Remove(t.Context(), reserved.Name(reserved.Marker, source))
		d.check(err)
		d.plant(reserved.Marker+source, "")
		d.want(d.do("GET", path, ""), 200, `/"></BucketLoggingStatus>`)
	})
}

func TestAccessLogLines(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t).quiet()
		const source, target = "loglines", "loglines-to"
		d.bucket(source)
		d.want(d.do("PUT", "/"+target, "", "X-Amz-Bucket-Object-Lock-Enabled: true"), 200, "")
		d.want(d.do("PUT", "/"+target+"?object-lock", lockXML("<Mode>GOVERNANCE</Mode><Days>1</Days>")), 200, "")
		d.want(d.do("PUT", "/"+target+"?encryption", encryptionConfig(byDefault("aws:kms", ""))), 200, "")
		d.want(d.with(d.pair).putLogging(source, loggingXML(target, "")), 200, "")
		d.want(d.with(d.pair).putLogging(target, loggingXML(target, "")), 200, "")

		g := d.logging()
		g.want(g.do("PUT", "/loglines/a%20b", "content"), 200, "")
		g.want(g.do("GET", "/loglines/a%20b", "", "Range: bytes=0-1", `User-Agent: my "agent"`, "Referer: http://r/?token=hush"), 206, "")
		g.want(g.unsigned("/loglines/x?X-Amz-Signature=hush"), 403, "")
		g.want(g.unsigned("/loglines/x?a=%zz"), 400, "")
		g.want(g.do("PUT", "/loglines/copy", "", "X-Amz-Copy-Source: loglines/a%20b"), 200, "")
		g.want(g.do("POST", "/loglines?delete", deleteBody("copy", "")), 200, "")
		page := g.request("GET", "/page", "")
		page.Host = source + ".sites.test"
		g.want(g.send(page), 404, "")
		const user = `arn:aws:iam::000000000000:user/tester \w+ `
		want := []string{
			user + `REST.PUT.OBJECT a%20b "PUT /loglines/a%20b HTTP/1.1" 200 - - 7 `,
			user + `REST.GET.OBJECT a%20b "GET /loglines/a%20b HTTP/1.1" 206 - 2 7 \d+ - "http://r/\?token=REDACTED" "my %22agent%22" - - SigV4 - AuthHeader 127\S+ - - -$`,
			`- \w+ REST.GET.OBJECT x "GET /loglines/x\?X-Amz-Signature=REDACTED HTTP/1.1" 403 AccessDenied \d+ - `,
			`- \w+ REST.GET.OBJECT x "[^"]+" 400 InvalidURI `,
			`- \w+ WEBSITE.GET.OBJECT \S+ "GET /page HTTP/1.1" 404 `,
			user + `REST.COPY.OBJECT copy `,
			user + `REST.COPY.OBJECT_GET a%20b "-" 200 `,
			user + `REST.POST.MULTI_OBJECT_DELETE - `,
			user + `BATCH.DELETE.OBJECT copy "-" 204 `,
		}
		testwait.True(t, time.Minute, "all lines to be queued", func() bool { return g.counts.Waiting() == int64(len(want)) })
		d.check(g.s.Close())

		text, last := d.readLogs(target)
		for _, line := range want {
			if !regexp.MustCompile(`(?m)^foci loglines \[\d\d/\w{3}/\d{4}:[\d:]{8} \+0000\] 127.0.0.1 ` + line).MatchString(text) {
				t.Errorf("no line matches %s:\n%s", line, text)
			}
		}
		if strings.Count(text, "\n") != len(want) { // The target has logging too, so a logged delivery would add a line.
			t.Errorf("the log has other lines:\n%s", text)
		}
		h := last.header
		if h.Get("ETag") != fmt.Sprintf(`"%x"`, md5.Sum([]byte(last.body))) || h.Get("X-Amz-Version-Id") == "" ||
			h.Get("X-Amz-Server-Side-Encryption") != "aws:kms" || h.Get("X-Amz-Object-Lock-Mode") != "GOVERNANCE" {
			t.Errorf("the log object has the headers %v", h)
		}
	})
}

func TestLogsFollowTheRightsOfTheirOwner(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, ctx := newDoor(t).quiet(), t.Context()
		const source, target, name = "logown", "logown-to", "logown-ann"
		d.bucket(source)
		d.bucket(target)
		u := account.Users{Session: d.s.s}
		d.want(d.addUser(name, "*=rw").putLogging(source, loggingXML(target, "")), 200, "")
		d.check(u.Renew(ctx, name, account.NewSecret(), account.Rotation{}))
		d.check(u.Renew(ctx, name, account.NewSecret(), account.Rotation{}))
		d.wantOutcome(source, "delivered")

		for bucket, statement := range map[string]string{
			target: `{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"ARN/in/2*"}`,
			source: `{"Effect":"Deny","Principal":"*","Action":"s3:ListBucket","Resource":"ARN"}`,
		} {
			d.putPolicy(bucket, statement)
			d.wantOutcome(source, "denied")
			d.want(d.do("DELETE", "/"+bucket+"?policy", ""), 204, "")
		}
		d.check(u.Change(ctx, name, func(a *account.Access) { a.Rights = rights.Rights{} }))
		d.wantOutcome(source, "denied")

		d.check(u.Remove(ctx, name))
		d.addUser(name, "*=rw")
		d.wantOutcome(source, "denied")
		if err := accesslog.Verify(ctx, d.s.s, source); foci.KindOf(err) != foci.Denied {
			t.Errorf("Verify gives %v", err)
		}
		setting := accesslog.Setting{TargetBucket: target, TargetPrefix: "in/"}
		d.check(accesslog.Set(ctx, d.s.s, source, setting, name))
		d.wantOutcome(source, "delivered")

		d.check(accesslog.Remove(ctx, d.s.s, source))
		key, err := u.AddKey(ctx, name, account.KeySpec{Name: "k"}, account.NewSecret())
		d.check(err)
		d.want(d.with(key).putLogging(source, loggingXML(target, "")), 200, "")
		d.wantOutcome(source, "delivered")
		// Release 0.9.0 stored no name of the key. Such a log ends with its key.
		d.check(accesslog.EditOwner(ctx, d.s.s, source, func(o *job.Owner) { o.KeyName = "" }))
		d.check(u.RemoveKey(ctx, name, "k"))
		d.wantOutcome(source, "denied")
		if text, _ := d.readLogs(target); strings.Count(text, "\n") != 3 {
			t.Errorf("the target has these lines:\n%s", text)
		}
	})
}

func TestLogsNeedTheirOwnTarget(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t).quiet()
		const source, target = "logtarget", "logtarget-to"
		d.bucket(source)
		d.bucket(target)
		d.want(d.with(d.pair).putLogging(source, loggingXML(target, "")), 200, "")
		d.want(d.do("DELETE", "/"+target, ""), 204, "")
		d.wantOutcome(source, "no_target")
		d.want(d.do("HEAD", "/"+target, ""), 404, "")
		d.bucket(target)
		d.wantOutcome(source, "no_target")

		d.want(d.with(d.pair).putLogging(source, loggingXML(target, "")), 200, "")
		d.check(d.s.s.Client().SetBucket(t.Context(), target, client.BucketSettings{Quota: &client.Quota{Bytes: 10}}))
		testwait.True(t, time.Minute, "the quota to apply", func() bool { return d.do("PUT", "/"+target+"/a", "more than ten bytes").status == 403 })
		d.wantOutcome(source, "quota")
	})
}

func TestLogsFollowIdentityPolicies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, ctx := newDoor(t).quiet(), t.Context()
		const source, target, name = "logiam", "logiam-to", "logiam-ann"
		d.bucket(source)
		d.bucket(target)
		enabled, write := loggingXML(target, ""), allowing("s3:PutObject", "ARN-to/in/*")
		ann := d.addPolicyUser(name, "", source, allowing("s3:PutBucketLogging s3:ListBucket", "ARN"), write)
		ownFolder := `{"Effect":"Allow","Action":"s3:ListBucket","Resource":"ARN","Condition":{"StringLikeIfExists":{"s3:prefix":"own/*"}}}`
		d.expect(403, "AccessDenied", map[string]answer{
			"other prefix": ann.putLogging(source, strings.Replace(enabled, "in/", "out/", 1)),
			"short prefix": ann.putLogging(source, strings.Replace(enabled, "in/", "in", 1)),
			"narrowed key": d.addNarrowedKey(name, name).putLogging(source, enabled),
			"own folder":   d.addPolicyUser("logiam-bob", "", source, allowing("s3:PutBucketLogging", "ARN"), ownFolder, write).putLogging(source, enabled),
			"denied list":  d.addPolicyUser("logiam-eve", "*=rw", source, denying("s3:ListBucket", "ARN")).putLogging(source, enabled),
		})
		d.want(ann.putLogging(source, enabled), 200, "")
		d.wantOutcome(source, "delivered")

		d.addPolicy("logiam-no-put", target, denying("s3:PutObject", "ARN/*"))
		d.addPolicy("logiam-no-list", source, denying("s3:ListBucket", "ARN"))
		for _, step := range []struct {
			access account.Access
			want   string
		}{
			{account.Access{Rights: rights.Data(), Policies: []string{name, "logiam-no-put"}}, "denied"},
			{account.Access{Rights: rights.Data(), Policies: []string{name, "logiam-no-list"}}, "denied"},
			{account.Access{Policies: []string{name}, Disabled: true}, "denied"},
			{account.Access{}, "denied"},
			{account.Access{Policies: []string{name}}, "delivered"},
		} {
			d.check(account.Users{Session: d.s.s}.Change(ctx, name, func(a *account.Access) { *a = step.access }))
			d.wantOutcome(source, step.want)
		}
	})
}

// A coded bucket exists in the layout, so it may have no marker until the logging is set.
func TestLogsInACodedTarget(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoorOn(t, startCluster(t, 3)).quiet()
		d.bucket("source")
		d.check(bucketlayout.SetDefaultErasure(t.Context(), d.s.s.Client(), "2+1", nil, bucketlayout.GroupOptions{AcceptLowerRedundancy: true}))
		d.bucket("coded")
		d.want(d.with(d.pair).putLogging("source", loggingXML("coded", "")), 200, "")
		d.wantOutcome("source", "delivered")
		text, _ := d.readLogs("coded")
		if !strings.Contains(text, "/source/probe") {
			t.Fatalf("the target has these lines:\n%s", text)
		}
		for item, err := range d.s.s.List(t.Context(), "coded", client.ListOptions{}) {
			d.check(err)
			d.want(d.do("DELETE", "/coded/"+item.Key, ""), 204, "")
		}
		d.want(d.do("DELETE", "/coded", ""), 204, "")
		d.bucket("coded")
		d.wantOutcome("source", "no_target")
	})
}
