package s3

import (
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/sts"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testprovider"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// holder is a client with a key pair and, if the pair is temporary, its session token.
type holder struct {
	*door
	token   string
	expires time.Time
}

func (h holder) tokenHeader() string { return sigv4.TokenHeader + ": " + h.token }

func (h holder) do(method, target, body string, headers ...string) answer {
	h.t.Helper()
	if h.token != "" {
		headers = append(slices.Clip(headers), h.tokenHeader())
	}
	return h.door.do(method, target, body, headers...)
}

// at returns the same client at another gateway.
func (h holder) at(d *door) holder { return holder{d.with(h.pair).door, h.token, h.expires} }

func (d *door) with(pair account.Pair) holder {
	other := *d
	other.pair = pair
	return holder{door: &other}
}

func (d *door) addUser(name, text string) holder {
	d.t.Helper()
	r, err := rights.Parse(text)
	d.check(err)
	pair := account.Pair{AccessKey: name, SecretKey: account.NewSecret()}
	d.check(account.Users{Session: d.s.s}.TakeOver(d.t.Context(), name, account.Access{Rights: r}, pair.SecretKey))
	return d.with(pair)
}

func (d *door) addKey(user, name, text string) holder {
	d.t.Helper()
	r, err := rights.Parse(text)
	d.check(err)
	pair, err := account.Users{Session: d.s.s}.AddKey(d.t.Context(), user, account.KeySpec{Name: name, Limit: &r}, account.NewSecret())
	d.check(err)
	return d.with(pair)
}

func (d *door) addRole(name, text string, users ...string) {
	d.t.Helper()
	d.check(account.Roles{Session: d.s.s}.TakeOver(d.t.Context(), account.Role{Name: name, Rights: text, Users: users}))
}

func (d *door) register(p *testprovider.Provider, name string, rules ...openid.Rule) {
	d.t.Helper()
	p.Register(d.t, d.s.s, name, rules...)
}

func roleARN(name string) string { return "RoleArn=arn:aws:iam::123456789012:role/" + name }

// stsForm encodes an STS call. Each parameter has the form "NAME=VALUE".
func stsForm(action string, parameters ...string) string {
	form := url.Values{"Action": {action}}
	for _, p := range parameters {
		name, value, _ := strings.Cut(p, "=")
		form.Add(name, value)
	}
	return form.Encode()
}

const formType = "Content-Type: application/x-www-form-urlencoded; charset=utf-8"

// sts posts a signed STS call.
func (h holder) sts(action string, parameters ...string) answer {
	h.t.Helper()
	body := stsForm(action, parameters...)
	r := h.request("POST", "/", body, formType)
	if h.token != "" {
		r.Header.Set(sigv4.TokenHeader, h.token)
	}
	sigv4.SignSTS(r, h.pair.AccessKey, h.pair.SecretKey, []byte(body), h.s.cfg.Now())
	return h.send(r)
}

func (d *door) webIdentity(token string, parameters ...string) answer {
	d.t.Helper()
	return d.send(d.request("POST", "/", stsForm("AssumeRoleWithWebIdentity", append(parameters, "WebIdentityToken="+token)...), formType))
}

// granted returns the holder of the credentials in a response.
func (d *door) granted(a answer) holder {
	d.t.Helper()
	var out struct {
		Results []struct {
			Access  string    `xml:"Credentials>AccessKeyId"`
			Secret  string    `xml:"Credentials>SecretAccessKey"`
			Token   string    `xml:"Credentials>SessionToken"`
			Expires time.Time `xml:"Credentials>Expiration"`
		} `xml:",any"`
	}
	d.check(xml.Unmarshal([]byte(d.want(a, 200, "<SessionToken>").body), &out))
	c := out.Results[0]
	return holder{d.with(account.Pair{AccessKey: c.Access, SecretKey: c.Secret}).door, c.Token, c.Expires}
}

func (h holder) assume(parameters ...string) holder {
	h.t.Helper()
	return h.granted(h.sts("AssumeRole", parameters...))
}

// expireCaches lets the gateways see the changes that were made so far.
func expireCaches() { bubble.Sleep(account.CacheTTL) }

// Programs pass the account from GetCallerIdentity as the expected owner of a bucket.
func TestAccountOwnsAllBuckets(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("sts-owned")
		const owner, sourceOwner, source = "X-Amz-Expected-Bucket-Owner: ", "X-Amz-Source-Expected-Bucket-Owner: ", "X-Amz-Copy-Source: sts-owned/a"
		for account, status := range map[string]int{"000000000000": 200, "000000000001": 403} {
			d.want(d.do("PUT", "/sts-owned/a", "text"), 200, "")
			d.want(d.do("GET", "/sts-owned/a", "", owner+account), status, "")
			d.want(d.do("PUT", "/sts-owned/b", "", source, sourceOwner+account), status, "")
		}
	})
}

func TestSTSParametersAreHonoredOrRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		h := d.addUser("sts-ann", "*=rw")
		d.want(h.sts("GetCallerIdentity"), 200, "<UserId>sts-ann</UserId><Account>000000000000</Account><Arn>arn:aws:iam::000000000000:user/sts-ann</Arn>")
		began := time.Now()
		s := h.assume("Version=2011-06-15", "RoleSessionName=job-7", "DurationSeconds=7200", roleARN("self"), "Tags=", "PolicyArns=")
		if s.expires.Before(began.Add(2*time.Hour-time.Second)) || s.expires.After(time.Now().Add(2*time.Hour)) {
			t.Errorf("a session of two hours that began at %v expires at %v", began, s.expires)
		}
		d.want(s.sts("GetCallerIdentity"), 200, ":assumed-role/self/job-7</Arn>")
		h.assume("RoleArn=arn:xxx:xxx:xxx:xxxx")
		get := d.request("GET", "/?"+stsForm("AssumeRole"), "")
		sigv4.SignSTS(get, h.pair.AccessKey, h.pair.SecretKey, nil, time.Now())
		d.granted(d.send(get))

		for _, parameter := range []string{
			"DurationSeconds=899", "DurationSeconds=0", "DurationSeconds=1h", "DurationSeconds=43201", "RoleSessionName=a b", "RoleArn=readers", "RoleArn=", "Policy=",
			"PolicyArns.member.1.arn=arn:aws:iam::aws:policy/a", "Tags.member.1.Key=a", "TransitiveTagKeys.member.1=a", "ExternalId=ab", "SerialNumber=1", "TokenCode=1",
			"SourceIdentity=ab", "ProvidedContexts.member.1.ProviderArn=a", "MinimumSessionTokenSize=4096", "policy={}", "WebIdentityToken=a", "Action=AssumeRole",
		} {
			d.expect(400, "<Error><Type>Sender</Type><Code>ValidationError</Code>", map[string]answer{parameter: h.sts("AssumeRole", parameter)})
		}
		d.expect(400, "InvalidAction", map[string]answer{"action": h.sts("GetSessionToken"), "version": h.sts("AssumeRole", "Version=2010-01-01")})
		d.want(h.sts(""), 400, "MissingAction")
		d.want(d.webIdentity(" "), 400, "WebIdentityToken is missing")
		d.want(d.send(d.request("POST", "/", "Action=%zz", formType)), 400, "MalformedQueryString")
		d.want(h.sts("AssumeRole", roleARN("missing")), 403, "AccessDenied")
	})
}

func TestSignatureIsValidForOneService(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		body := stsForm("AssumeRole", "Policy="+policyOf("a", allowing("s3:GetObject", "ARN/*")))
		d.want(d.send(d.request("POST", "/", body, formType)), 403, "MissingAuthenticationToken")
		d.want(d.do("POST", "/", body, formType), 400, "belongs to &quot;sts&quot;")
		d.want(d.send(d.request("GET", "/?Action=AssumeRole&"+d.queryV2("GET\n\n\nDATE\n/"), "")), 400, "signature version 4")
		d.want(d.send(d.presign("GET", "/", "", "Action=AssumeRole")), 400, "IncompleteSignature")

		r := d.request("GET", "/", "", "X-Amz-Content-Sha256: "+hexSHA256(""))
		sigv4.SignSTS(r, d.pair.AccessKey, d.pair.SecretKey, nil, time.Now())
		d.want(d.send(r), 400, "belongs to &quot;s3&quot;")
		r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), "/sts/", "/s3/", 1))
		d.want(d.send(r), 403, "SignatureDoesNotMatch")

		r = d.request("POST", "/", stsForm("AssumeRole"), formType) // The policy was removed after signing.
		sigv4.SignSTS(r, d.pair.AccessKey, d.pair.SecretKey, []byte(body), time.Now())
		d.want(d.send(r), 403, "SignatureDoesNotMatch")
	})
}

// eachSignature uses a session's token in each place that can carry it.
func (h holder) eachSignature(bucket string) map[string]answer {
	const name = "x-amz-security-token"
	path, date := "/"+bucket+"/a", time.Now().UTC().Format(time.RFC1123)
	signedV2 := "\n" + name + ":" + h.token + "\n" + path
	return map[string]answer{
		"header":    h.do("GET", path, ""),
		"URL":       h.send(h.presign("GET", path, "", sigv4.TokenHeader+"="+h.token)),
		"header v2": h.send(h.request("GET", path, "", h.headerV2("GET\n\n\n"+date+signedV2), "Date: "+date, h.tokenHeader())),
		"URL v2":    h.unsigned(path + "?" + name + "=" + url.QueryEscape(h.token) + "&" + h.queryV2("GET\n\n\nDATE"+signedV2)),
		"form":      h.postForm(bucket, map[string]string{"key": "form", name: h.token, "success_action_status": "200"}),
	}
}

func TestSessionTokens(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var log lockedText
		d := newDoor(t, func(c *Config) {
			c.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		})
		const bucket = "tokens"
		d.bucket(bucket)
		d.want(d.do("PUT", "/tokens/a", "x"), 200, "")
		s, other := d.with(d.pair).assume("DurationSeconds=900"), d.with(d.pair).assume()
		d.expect(200, "", s.eachSignature(bucket))
		if stored := d.do("HEAD", "/tokens/form", ""); strings.Contains(fmt.Sprint(stored.header), s.token) || d.onDisk(s.token) {
			t.Error("the token was stored")
		}

		altered, borrowed, forged := s, s, holder{door: d.with(account.Pair{AccessKey: s.pair.AccessKey, SecretKey: "another secret"}).door, token: s.token}
		altered.token, borrowed.token = s.token[:40]+s.token[41:]+"A", other.token
		d.expect(400, "<Code>InvalidToken<", altered.eachSignature(bucket))
		d.expect(400, "<Code>InvalidToken<", borrowed.eachSignature(bucket))
		d.want(altered.sts("GetCallerIdentity"), 403, "InvalidClientTokenId")
		d.want(s.door.do("GET", "/tokens/a", ""), 403, "no session token")
		for kind, a := range forged.eachSignature(bucket) {
			if a.status != 403 || strings.Contains(a.body, s.token) {
				t.Errorf("%s with the wrong secret: %d %s", kind, a.status, a.body)
			}
		}
		permanent := holder{door: d, token: s.token}.eachSignature(bucket)
		d.want(permanent["form"], 200, "")
		delete(permanent, "form")
		d.expect(400, "access key is not temporary", permanent)

		bubble.Sleep(account.MinDuration + time.Second)
		d.expect(400, "<Code>ExpiredToken<", s.eachSignature(bucket))
		d.want(s.sts("AssumeRole"), 403, "<Code>ExpiredToken<")
		d.unsigned("/tokens/a%3FX-Amz-Security-Token=" + s.token)
		log.Lock()
		defer log.Unlock()
		if text := log.String(); !strings.Contains(text, "ExpiredToken") || strings.Contains(text, s.token[50:]) {
			t.Errorf("the log lacks the refusal or has the token: %s", text)
		}
	})
}

func (d *door) reservedRecords() (all []string) {
	for item, err := range d.s.s.List(d.t.Context(), reserved.Bucket, client.ListOptions{}) {
		d.check(err)
		if !strings.HasPrefix(item.Key, reserved.KeyUse) { // Gateways write these records in the background.
			all = append(all, fmt.Sprint(item.Key, item.Version))
		}
	}
	return all
}

func TestSessionsAreStatelessAndEndWithTheirParent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		second, provider := d.another(), testprovider.Start(t)
		ctx, u := t.Context(), d.users()
		user := d.addUser("ends-ann", "*=r")
		key := d.addKey("ends-ann", "app", "*=r")
		d.addRole("ends-role", "*=r", "ends-ann")
		d.addRole("ends-web", "*=r")
		d.register(provider, "ends", testprovider.Group("staff", "ends-web"))
		ofKey := key.assume()
		testwait.Until(t, 2*time.Minute, "the key's use is recorded", func() error {
			keys, err := u.Keys(ctx, "ends-ann")
			if err == nil && keys[0].LastUsed.IsZero() {
				return errors.New("the key is unused")
			}
			return err
		})

		before := d.reservedRecords()
		person := d.granted(d.webIdentity(provider.Token(testprovider.Claims{"groups": []string{"staff"}}) + "\r\n"))
		live := map[string]holder{"user": user.assume(), "key": ofKey, "role": user.assume(roleARN("ends-role")), "person": person, "chained": person.assume()}
		if written := slices.DeleteFunc(d.reservedRecords(), func(r string) bool { return slices.Contains(before, r) }); len(written) > 0 {
			t.Errorf("issuing credentials wrote the records %q", written)
		}
		var ended []string
		check := func(err error, ends ...string) {
			t.Helper()
			d.check(err)
			if ended = append(ended, ends...); ended != nil {
				expireCaches()
			}
			for name, s := range live {
				if a := s.at(second).do("GET", "/", ""); (a.status == 403) != slices.Contains(ended, name) || a.status != 403 && a.status != 200 {
					t.Errorf("after the end of %q, the session %s gets %d %s", ended, name, a.status, a.body)
				}
			}
		}
		check(nil)
		provider.SetDown(true)
		check(u.RemoveKey(ctx, "ends-ann", "app"), "key")
		roles := account.Roles{Session: d.s.s}
		check(roles.Remove(ctx, "ends-web"), "person", "chained")
		check(u.Remove(ctx, "ends-ann"), "user", "role")
		d.addUser("ends-ann", "*=r")
		d.addRole("ends-web", "*=r")
		check(nil)
	})
}

func TestSessionEndsWithTheSecretThatRequestedIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		previous, current := d.addUser("rotates-ann", "*=r"), account.Pair{AccessKey: "rotates-ann", SecretKey: account.NewSecret()}
		d.check(d.users().Renew(t.Context(), "rotates-ann", current.SecretKey, account.Rotation{PreviousEnd: time.Now().Add(time.Hour)}))
		ending, lasting := previous.assume(), d.with(current).assume()
		d.check(d.users().Renew(t.Context(), "rotates-ann", account.NewSecret(), account.Rotation{PreviousEnd: time.Now().Add(time.Hour)}))
		expireCaches()
		d.want(ending.do("GET", "/", ""), 403, "secret key was replaced")
		d.want(lasting.do("GET", "/", ""), 200, "")
	})
}

func TestChainingCannotExtendOrWiden(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("chain")
		user := d.addUser("chain-ann", "chain=rw")
		d.addRole("chain-role", "*=rw", "chain-ann")
		first := user.assume("DurationSeconds=900", "Policy="+policyOf("chain", allowing("s3:PutObject", "ARN/a/*")))
		for _, s := range []holder{first.assume("DurationSeconds=3600"), first.assume("Policy=" + policyOf("chain", allowing("*", "*")))} {
			d.want(s.do("PUT", "/chain/a/1", "x"), 200, "")
			d.want(s.do("PUT", "/chain/b/1", "x"), 403, "session policy")
			if s.expires.After(first.expires) {
				t.Errorf("the second session expires at %v, and the first at %v", s.expires, first.expires)
			}
		}
		d.want(first.sts("AssumeRole", roleARN("chain-role")), 403, "AccessDenied")
		d.want(d.addKey("chain-ann", "app", "chain=r").sts("AssumeRole", roleARN("chain-role")), 403, "AccessDenied")
		long := "Policy=" + policyOf("chain", allowing("*", "ARN/"+strings.Repeat("a", iam.MaxSessionPolicy-200)))
		longest := user.assume(long).assume(long)
		d.want(longest.sts("AssumeRole", long), 400, "PackedPolicyTooLarge")
		d.want(longest.postForm("chain", map[string]string{"key": "a", "x-amz-security-token": longest.token}), 403, "session policy")
	})
}

func auditLines(t *testing.T, path string) (text string, all []audit.Entry) {
	t.Helper()
	b, err := os.ReadFile(path)
	for line := range strings.Lines(string(b)) {
		all = append(all, audit.Entry{})
		err = errors.Join(err, json.Unmarshal([]byte(line), &all[len(all)-1]))
	}
	if err != nil {
		t.Fatal(err)
	}
	return string(b), all
}

func TestRefusalsAndSessionsAreAudited(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, provider, down := t.TempDir(), testprovider.Start(t), testprovider.Start(t)
		log := audit.New(audit.Config{Dir: dir})
		d := newDoor(t, func(c *Config) { c.Audit = log })
		d.addRole("audited", "audited=r")
		d.register(provider, "audited", testprovider.Group("staff", "audited"))
		d.register(down, "audited-down", testprovider.Group("staff", "audited"))
		down.SetDown(true)
		claims := testprovider.Claims{"sub": "17", "email": "ann@example.org", "email_verified": true, "groups": []string{"staff"}}
		valid := provider.Token(claims)
		s := d.granted(d.want(d.webIdentity(valid, roleARN("audited"), "RoleSessionName=laptop"), 200, "<SubjectFromWebIdentityToken>17<"))
		secrets, codes := []string{valid, s.token[50:], s.pair.SecretKey}, []string(nil)
		refused := func(a answer, status int, code, text string) {
			t.Helper()
			d.want(d.want(a, status, "<Code>"+code+"<"), status, text)
			codes = append(codes, code)
		}
		refused(s.do("PUT", "/audited/a", ""), 403, "AccessDenied", "")
		refused(d.webIdentity(provider.Token(testprovider.Claims{"sub": "ben"})), 403, "AccessDenied", "")
		for _, bad := range provider.BadTokens(claims) {
			code := "InvalidIdentityToken"
			if bad.Name == "expired" {
				code = "ExpiredTokenException"
			}
			refused(d.webIdentity(bad.Token), 400, code, bad.Reason)
			secrets = append(secrets, bad.Token)
		}
		refused(d.webIdentity(down.Token(claims)), 400, "IDPCommunicationError", "")
		refused(d.webIdentity(valid, roleARN("other")), 403, "AccessDenied", "")
		refused(d.webIdentity(valid, "Policy="+policyOf("a", allowing("*", "ARN/"+strings.Repeat("a", iam.MaxSessionPolicy)))), 400, "PackedPolicyTooLarge", "the limit is 2048")
		refused(d.webIdentity(valid, "Policy="+strings.Repeat("a", sts.MaxBody)), 400, "ValidationError", "larger than 65536 bytes")
		refused(d.webIdentity(valid, "Policy="+policyOf("a", allowPublicRead)), 400, "MalformedPolicyDocument", "Principal")
		s.token += "A"
		refused(s.do("GET", "/", ""), 400, "InvalidToken", "")
		refused(s.postForm("audited", map[string]string{"key": "a", "x-amz-security-token": s.token}), 400, "InvalidToken", "")
		d.closeAudit(log)

		denials, denied := auditLines(t, filepath.Join(dir, "denied.log"))
		issues, issued := auditLines(t, filepath.Join(dir, "sessions.log"))
		if !slices.EqualFunc(denied, codes, func(e audit.Entry, code string) bool { return e.Reason == code }) {
			t.Fatalf("denied.log has\n%swant the reasons %q", denials, codes)
		}
		// Only the tokens with a valid signature count: the expired token, the early token, and three calls with the valid token.
		if !strings.Contains(denials, `"sub=ben"`) || strings.Count(denials, `"groups=staff"`) != 5 || strings.Contains(issues, `"claims"`) {
			t.Errorf("the audit log has the wrong claims:\n%s%s", denials, issues)
		}
		if e := denied[0]; e.Person != "ann@example.org" || e.AccessKey != s.pair.AccessKey || denied[1].Person != "ben" || denied[len(denied)-1].Claimed != s.pair.AccessKey {
			t.Errorf("denied.log does not identify the requesters:\n%s", denials)
		}
		if len(issued) != 1 || issued[0].Person != "ann@example.org" || issued[0].Principal != denied[0].Principal ||
			!strings.Contains(issues, `"subject":"17","roles":["audited"],"session":"laptop","access_key":"`+s.pair.AccessKey) {
			t.Errorf("sessions.log has\n%s", issues)
		}
		if slices.ContainsFunc(secrets, func(secret string) bool { return strings.Contains(denials+issues, secret) }) {
			t.Errorf("the audit log has a secret:\n%s%s", denials, issues)
		}
	})
}
