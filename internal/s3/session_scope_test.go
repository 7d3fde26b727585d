package s3

import (
	"encoding/xml"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/objlock"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testprovider"
)

// allowing returns a statement of a session policy. The actions are separated by spaces.
func allowing(actions, resource string) string {
	return fmt.Sprintf(`{"Effect":"Allow","Action":["%s"],"Resource":%q}`, strings.ReplaceAll(actions, " ", `","`), resource)
}

func denying(actions, resource string) string {
	return strings.Replace(allowing(actions, resource), "Allow", "Deny", 1)
}

// statementFor turns a statement of a session policy into a statement of a bucket policy.
func statementFor(principal, statement string) string {
	return fmt.Sprintf(`{"Principal":{"AWS":%q},%s`, principal, statement[1:])
}

const publicRead = "X-Amz-Acl: public-read"

// openBucket creates a bucket with object lock whose policy and ACL grant everything that they can.
func (d *door) openBucket(bucket, user string) {
	d.t.Helper()
	d.want(d.do("PUT", "/"+bucket, "", objlock.BucketHeader+": true", "X-Amz-Acl: public-read-write"), 200, "")
	d.putPolicy(bucket, statementFor(user, allowing("s3:*", "ARN*")))
}

// writes sends every kind of write for a key. The bucket must have the object in/source. owner begins the uploads.
func (h holder) writes(owner *door, bucket, key, version string) map[string]answer {
	path, source := "/"+bucket+"/"+key, "X-Amz-Copy-Source: "+bucket+"/in/source"
	upload := owner.begun(path)
	part := path + "?partNumber=1&uploadId=" + upload
	return map[string]answer{
		"put":       h.do("PUT", path, "x"),
		"copy":      h.do("PUT", path, "", source),
		"form":      h.postForm(bucket, map[string]string{"key": key, "x-amz-security-token": h.token}),
		"tag":       h.do("PUT", path+"?tagging", oneTag),
		"untag":     h.do("DELETE", path+"?tagging", ""),
		"ACL":       h.do("PUT", path+"?acl", "", publicRead),
		"retention": h.do("PUT", path+"?retention", retentionXML("GOVERNANCE", laterDate)),
		"hold":      h.do("PUT", path+"?legal-hold", holdXML("ON")),
		"begin":     h.do("POST", path+"?uploads", ""),
		"copy part": h.do("PUT", part, "", source),
		"part":      h.do("PUT", part, "x"),
		"complete":  h.do("POST", path+"?uploadId="+upload, complete("<Part><PartNumber>1</PartNumber><ETag>"+hexMD5("x")+"</ETag></Part>")),
		"abort":     h.do("DELETE", path+"?uploadId="+owner.begun(path), ""),
		"delete":    h.do("DELETE", path, ""),
		"erase":     h.do("DELETE", version, ""),
	}
}

func TestSessionPolicyAppliesOnEveryPath(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket = "scope"
		d.openBucket(bucket, "scope-ann")
		d.putVersion("/scope/in/source")
		inside, outside := d.putVersion("/scope/in/a"), d.putVersion("/scope/out/a", publicRead)
		listing := `{"Effect":"Allow","Action":["s3:ListBucket","s3:GetBucketLocation"],"Resource":"ARN","Condition":{"StringLike":{"s3:prefix":"in/*"}}}`
		s := d.addUser("scope-ann", "*=rw").assume("Policy=" + policyOf(bucket, allowing("s3:*", "ARN/in/*"), listing))

		d.expect(403, "no session policy allows", s.writes(d, bucket, "out/a", outside))
		upload := "/scope/in/a?partNumber=1&uploadId=" + d.begun("/scope/in/a")
		d.expect(403, "no session policy allows", map[string]answer{
			"get": s.do("GET", "/scope/out/a", ""), "version": s.do("GET", outside, ""), "tags": s.do("GET", "/scope/out/a?tagging", ""),
			"attributes": s.do("GET", "/scope/out/a?attributes", "", "X-Amz-Object-Attributes: ETag"),
			"source":     s.do("PUT", "/scope/in/b", "", "X-Amz-Copy-Source: "+outside), "part source": s.do("PUT", upload, "", "X-Amz-Copy-Source: scope/out/a"),
			"list": s.do("GET", "/scope?prefix=out/", ""), "list all": s.do("GET", "/scope?list-type=2", ""), "versions": s.do("GET", "/scope?versions&prefix=in/", ""),
			"uploads": s.do("GET", "/scope?uploads", ""), "buckets": s.do("GET", "/", ""), "create": s.do("PUT", "/scope-other", ""),
			"get policy": s.do("GET", "/scope?policy", ""), "put policy": s.do("PUT", "/scope?policy", policyOf(bucket, allowPublicRead)),
			"delete policy": s.do("DELETE", "/scope?policy", ""), "bucket ACL": s.do("PUT", "/scope?acl", "", publicRead),
		})
		both := strings.Replace(deleteBody("out/a", ""), "<Object>", "<Object><Key>in/none</Key></Object><Object>", 1)
		d.want(d.want(s.do("POST", "/scope?delete", both), 200, "<Error><Key>out/a</Key>"), 200, "<Deleted><Key>in/none</Key>")
		d.holds("/scope/out/a", "x")

		d.want(s.do("GET", "/scope?prefix=in/", ""), 200, "in/source")
		for name, a := range s.writes(d, bucket, "in/a", inside) {
			if a.status/100 != 2 {
				t.Errorf("%s inside the policy: %d %s", name, a.status, a.body)
			}
		}
	})
}

func TestSessionPolicyCoversSideEffects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newSecureDoor(t)
		const bucket = "effects"
		d.openBucket(bucket, "tester")
		restricted := func(statements ...string) holder {
			return d.with(d.pair).assume("Policy=" + policyOf(bucket, statements...))
		}
		locked := d.putVersion("/effects/locked", governance, untilLater, "X-Amz-Tagging: a=b")
		s := restricted(allowing("s3:PutObject s3:GetObject s3:DeleteObjectVersion s3:CreateBucket s3:ListAllMyBuckets", "*"), denying("s3:GetObjectTagging", "*"))
		d.expect(403, "session policy", map[string]answer{
			"ACL": s.do("PUT", "/effects/a", "", publicRead), "upload with ACL": s.do("POST", "/effects/a?uploads", "", publicRead),
			"tags": s.do("PUT", "/effects/a", "", "X-Amz-Tagging: a=b"), "retention": s.do("PUT", "/effects/a", "", compliance, untilLater),
			"hold": s.do("PUT", "/effects/a", "", holdOn), "version": s.do("GET", locked, ""), "copied tags": s.do("PUT", "/effects/a", "", "X-Amz-Copy-Source: effects/locked"),
			"public bucket": s.do("PUT", "/effects-new", "", publicRead), "locked bucket": s.do("PUT", "/effects-new", "", objlock.BucketHeader+": true"),
		})
		d.want(s.do("PUT", "/effects-new", "", "X-Amz-Acl: private"), 200, "")
		d.want(s.do("GET", "/", ""), 200, "effects-new")
		d.want(s.do("DELETE", locked, "", bypass), 403, "AccessDenied")
		if shown := lockShown(d.want(s.do("GET", "/effects/locked", ""), 200, "x")); shown != "" {
			t.Errorf("the session sees the lock %q", shown)
		}
		tagged := restricted(`{"Effect":"Allow","Action":"s3:GetObject","Resource":"*","Condition":{"StringEquals":{"s3:ExistingObjectTag/a":"b"}}}`)
		d.putVersion("/effects/plain")
		d.want(tagged.do("GET", "/effects/locked", ""), 200, "x")
		d.want(tagged.do("GET", "/effects/plain", ""), 403, "session policy")
		d.want(restricted(allowing("s3:*", "*")).do("DELETE", locked, "", bypass), 204, "")

		c := newCustomer()
		encrypting := restricted(allowing("s3:GetObject", "*"), `{"Effect":"Allow","Action":"kms:Decrypt","Resource":"arn:aws:kms:us-east-1:1:key/*"}`,
			`{"Effect":"Allow","Action":"s3:PutObject","Resource":"*","Condition":{"StringEquals":{"s3:x-amz-server-side-encryption":"aws:kms"}}}`)
		d.encrypted(s.do("PUT", "/effects/customer", "secret", c.key...), c.shown...)
		d.want(encrypting.do("PUT", "/effects/kms", "x"), 403, "session policy")
		d.encrypted(encrypting.do("PUT", "/effects/kms", "", append(append(c.source, useKMS...), "X-Amz-Copy-Source: effects/customer")...), useKMS...)
		d.want(d.encrypted(encrypting.do("GET", "/effects/kms", ""), useKMS...), 200, "secret")
	})
}

func TestNamedKeyIsNotWidened(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket = "narrow"
		d.openBucket(bucket, "narrow-ann")
		d.letWritersPublish(bucket)
		d.putVersion("/narrow/in/source")
		version := d.putVersion("/narrow/a")
		d.addUser("narrow-ann", "other=rw")
		reader, writer, both := d.addKey("narrow-ann", "r", "narrow=r"), d.addKey("narrow-ann", "w", "narrow=w"), d.addKey("narrow-ann", "rw", "narrow=rw")
		for _, h := range []holder{reader, reader.assume()} {
			d.want(h.do("GET", version, ""), 200, "x")
			d.expect(403, "rights of this access key", h.writes(d, bucket, "a", version))
		}
		d.want(writer.do("GET", version, ""), 403, "rights of this access key")
		d.want(writer.do("PUT", "/narrow/b", "", publicRead), 403, "cannot grant access")
		d.want(both.do("PUT", "/narrow/b", "", publicRead), 200, "")
		d.addUser("narrow-ben", "*=rw")
		owner := d.addKey("narrow-ben", "rw", "*=rw")
		d.expect(403, "own rights or an expiry", map[string]answer{
			"policy": owner.do("PUT", "/narrow?policy", policyOf(bucket, allowPublicRead)), "no policy": owner.assume().do("DELETE", "/narrow?policy", ""),
			"ACL": owner.do("PUT", "/narrow?acl", "", publicRead), "block": owner.do("DELETE", "/narrow?publicAccessBlock", ""),
			"ownership": owner.do("DELETE", "/narrow?ownershipControls", ""), "new bucket": owner.do("PUT", "/narrow-new", "", publicRead),
		})
	})
}

// An expiry alone restricts a key, and ends the key's sessions too.
func TestExpiringKeyLeavesNoAccessBehind(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		log := audit.New(audit.Config{Dir: dir})
		d := newDoor(t, func(c *Config) { c.Audit = log })
		const bucket = "expiring"
		d.bucket(bucket)
		d.addUser("expiring-ann", "*=rw")
		pair, err := d.users().AddKey(t.Context(), "expiring-ann", account.KeySpec{Name: "app", Expires: time.Now().Add(10 * time.Minute)}, account.NewSecret())
		d.check(err)
		key := d.with(pair)
		session := key.assume()
		for _, h := range []holder{key, session} {
			d.want(h.do("PUT", "/expiring/a", "x"), 200, "")
			d.want(h.do("PUT", "/expiring?policy", policyOf(bucket, allowPublicRead)), 403, "own rights or an expiry")
		}
		bubble.Sleep(11 * time.Minute)
		d.want(session.do("GET", "/expiring/a", ""), 400, "<Code>ExpiredToken<")
		d.want(key.sts("AssumeRole"), 403, "have expired")
		d.want(key.do("GET", "/expiring/a", ""), 403, "have expired")
		d.want(d.with(account.Pair{AccessKey: pair.AccessKey + ":" + pair.SecretKey}).do("GET", "/", ""), 403, "InvalidAccessKeyId")
		d.closeAudit(log)
		text, denied := auditLines(t, filepath.Join(dir, "denied.log"))
		if len(denied) != 6 || denied[0].AccessKey != pair.AccessKey || denied[4].Claimed != pair.AccessKey || strings.Contains(text, pair.SecretKey) {
			t.Errorf("denied.log does not name the key, or has its secret:\n%s", text)
		}
	})
}

func TestDenyListAppliesToKeysAndSessions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var blocked sync.Map
		provider := testprovider.Start(t)
		d := newDoor(t, func(c *Config) {
			c.Denied = func(p rights.Principal) error {
				if _, ok := blocked.Load(p); ok {
					return foci.Errorf(foci.Denied, "on the deny list")
				}
				return nil
			}
		})
		const bucket = "deny-listed"
		d.bucket(bucket)
		d.want(d.do("PUT", "/deny-listed/a", "x"), 200, "")
		user := d.addUser("listed-ann", "*=rw")
		key := d.addKey("listed-ann", "app", "*=rw")
		d.addRole("listed", "*=rw", "listed-ann")
		d.register(provider, "listed", testprovider.Group("staff", "listed"))
		token := provider.Token(testprovider.Claims{"groups": []string{"staff"}})
		person := d.granted(d.webIdentity(token))
		sessions := []holder{user.assume(), key.assume(), user.assume(roleARN("listed")), person}
		for _, s := range sessions {
			d.expect(200, "", s.eachSignature(bucket))
		}

		var identity struct {
			UserID string `xml:"GetCallerIdentityResult>UserId"`
		}
		d.check(xml.Unmarshal([]byte(person.sts("GetCallerIdentity").body), &identity))
		blocked.Store(rights.Client("listed-ann"), true)
		blocked.Store(rights.Client(identity.UserID), true)
		for _, s := range sessions {
			d.expect(403, "<Code>AccessDenied<", s.eachSignature(bucket))
		}
		d.expect(403, "<Code>AccessDenied<", map[string]answer{
			"key": key.do("GET", "/deny-listed/a", ""), "new session": user.sts("AssumeRole"), "chain": person.sts("AssumeRole"), "token": d.webIdentity(token),
		})
	})
}

func TestBucketPoliciesNameRolesAndPeople(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d, provider := newDoor(t), testprovider.Start(t)
		const bucket, role = "named", "arn:aws:iam::000000000000:role/named-a"
		d.bucket(bucket)
		user := d.addUser("named-ann", "")
		key := d.addKey("named-ann", "app", "named=w")
		d.addRole("named-a", "", "named-ann")
		d.addRole("named-b", "")
		d.register(provider, "named", testprovider.Group("a", "named-a"), testprovider.Group("b", "named-b"))
		person := d.granted(d.webIdentity(provider.Token(testprovider.Claims{"groups": []string{"a", "b"}}), "RoleSessionName=named-ann"))
		clients := []holder{key, user.assume(), user.assume(roleARN("named-a")), person}
		everyone := statementFor("*", allowing("s3:PutObject", "ARN/*"))
		when := func(statement, condition string) string { return `{"Condition":` + condition + "," + statement[1:] }
		deny := denying("s3:PutObject", "ARN/*")
		for _, c := range []struct {
			want       string // want has the statuses of the key, the user's session, the user's role session and the person.
			statements []string
		}{
			{"200 200 403 403", []string{statementFor("named-ann", allowing("s3:PutObject", "ARN/*"))}},
			{"403 403 200 200", []string{statementFor(role, allowing("s3:PutObject", "ARN/*"))}},
			{"403 403 403 403", []string{statementFor("named-a", allowing("s3:PutObject", "ARN/*"))}},
			{"200 200 403 403", []string{statementFor("*", allowing("s3:PutObject", "ARN/${aws:username}"))}},
			{"200 200 200 403", []string{statementFor("*", allowing("s3:PutObject", "ARN/${aws:userid}"))}},
			{"403 403 403 200", []string{when(everyone, `{"StringLike":{"aws:userid":"oidc.named.*"}}`)}},
			{"403 403 403 200", []string{everyone, statementFor("named-ann", deny)}},
			{"403 403 403 200", []string{everyone, when(statementFor("*", deny), `{"StringEquals":{"aws:username":"named-ann"}}`)}},
			{"200 200 403 403", []string{everyone, statementFor(role, deny)}},
			{"403 403 200 200", []string{everyone, strings.Replace(statementFor(role, deny), "Principal", "NotPrincipal", 1)}},
		} {
			d.putPolicy(bucket, c.statements...)
			var got []string
			for _, h := range clients {
				got = append(got, fmt.Sprint(h.do("PUT", "/named/named-ann", "").status))
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%s: %s, want %s", c.statements, got, c.want)
			}
		}
		d.want(person.sts("AssumeRole", roleARN("named-b")), 403, "cannot change its role")
	})
}

func TestSessionsCannotOwnNotificationRules(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket = "session-events"
		d.bucket(bucket)
		d.addStream(bucket, nil, []string{bucket})
		user, key := d.addUser("events-ann", "*=rw"), d.addKey("events-ann", "app", bucket+"=rw")
		put := func(h holder, rules string) answer {
			return h.do("PUT", "/"+bucket+"?notification", "<NotificationConfiguration>"+rules+"</NotificationConfiguration>")
		}
		admin, rule := d.with(d.as("events-admin", rights.Full()).pair), queue(bucket, "")
		d.want(put(user.assume(), rule), 403, "would outlast")
		d.want(put(admin.assume("Policy="+policyOf(bucket, allowing("s3:*", "*"))), rule), 403, "would outlast")
		d.want(put(key, rule), 200, "")
		d.want(put(user.assume(), rule), 200, "")
		if owner := d.ruleJobs(bucket)[0].Owner; owner.Name != "events-ann" || owner.Key == "" {
			t.Errorf("the rule does not belong to the named key: %+v", owner)
		}
		d.want(put(user, ""), 200, "")
		d.want(put(user, rule), 200, "")
		d.want(put(key, rule), 200, "")
		if owner := d.ruleJobs(bucket)[0].Owner; owner.Key != "" {
			t.Errorf("the named key has taken over a rule of the user's own secret: %+v", owner)
		}
		d.want(put(user.assume(), ""), 200, "")
		d.want(put(admin.assume(), rule), 200, "")
	})
}
