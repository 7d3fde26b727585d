package portal

import (
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testprovider"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

var (
	clusterPages = []string{
		"/mesh", "/transactions", "/transactions/trace?id=1", "/nodes", "/nodes/node", "/nodes/repair", "/nodes/events", "/nodes/change",
		"/jobs", "/jobs/backup", "/jobs/backup/disk", "/jobs/alert", "/filesystems/new", "/users", "/users/new", "/users/user?name=ida",
		"/jobs/destinations", "/jobs/destination?name=a",
	}
	clusterFragments = []string{
		"health-badge", "overview-live", "mesh-tiles", "transactions-pending", "nodes-live", "node-live", "nodes-repair-live", "nodes-events-live", "job-list",
	}
	bucketPages = []string{"browse", "object", "download", "image", "upload", "settings", "lifecycle", "archive", "versions"}
	bucketForms = []string{
		"delete", "delete-version", "restore", "undelete", "share", "settings", "remove", "lifecycle/add", "tags", "delete-selection",
		"versions/undelete", "versions/rewind", "versions/purge", "publish", "unpublish",
	}
)

func (s *site) versioned(t *testing.T, bucket string) {
	t.Helper()
	c := s.admin.Client()
	check(t, c.CreateBucket(t.Context(), bucket, client.BucketOptions{}))
	check(t, c.SetBucket(t.Context(), bucket, client.BucketSettings{Versioning: client.VersioningEnabled}))
}

// testIsolation gives the hidden buckets entries in the layout, which the nodes send to every client.
func testIsolation(t *testing.T, s *site) {
	s.versioned(t, "hidden-bucket")
	s.put(t, "hidden-bucket", "a", "hidden-content")
	s.put(t, "ida-bucket", "a", "a")
	check(t, volume.Create(t.Context(), s.admin.Client(), "hidden-files", volume.CreateOptions{}))
	s.addUser(t, "hidden-user", "*=rw,admin")
	s.addUser(t, "ida", "ida-bucket=rw,ida-files=r")
	s.addUser(t, "reader", "*=r")
	admin, b, reader := s.browser(t).login("hidden-user"), s.browser(t).login("ida"), s.browser(t).login("reader")
	admin.get("/buckets").want(http.StatusOK, "hidden-bucket", "hidden-files")
	admin.live("filesystem-list").until("hidden-files")
	updates := b.live("filesystem-list")
	check(t, volume.Create(t.Context(), s.admin.Client(), "ida-files", volume.CreateOptions{}))
	updates.until("ida-files").wantNot("hidden-")

	b.get("/").wantRedirect("/buckets")
	b.get("/buckets").want(http.StatusOK, "ida-bucket").wantNot("hidden-", `href="/nodes"`)
	b.get("/filesystems").want(http.StatusOK, "ida-files").wantNot("hidden-")
	for _, person := range []*browser{b, reader} {
		for _, page := range clusterPages {
			person.get(page).want(http.StatusOK, "needs administrator rights").wantNot("hidden-")
		}
		for _, fragment := range clusterFragments {
			person.get("/live?fragment="+fragment).want(http.StatusOK, "event: ended")
		}
	}
	probe := func(bucket string) (all string) {
		query := "?key=a&name=a&bucket=" + bucket
		for _, page := range bucketPages {
			all += b.get("/buckets/" + page + query).Body
		}
		for _, form := range bucketForms {
			all += b.post("/buckets/"+form+query, "confirmed", "yes", "expires", "1h", "key", "a").Body
		}
		all += b.do("POST", "/buckets/upload"+query, strings.NewReader("a"), "X-CSRF-Token", b.csrf).Body
		return strings.ReplaceAll(all, bucket, "BUCKET")
	}
	if missing := probe("no-such-bucket"); probe("hidden-bucket") != missing || probe("hidden-files") != missing {
		t.Errorf("a hidden bucket differs from a missing bucket:\n%s", probe("hidden-bucket"))
	}
	const multipart = "--x\r\nContent-Disposition: form-data; name=bucket\r\n\r\nida-bucket\r\n--x--\r\n"
	b.do("GET", "/buckets/settings", strings.NewReader(multipart), "Content-Type", "multipart/form-data; boundary=x").want(http.StatusBadRequest)
	b.get("/buckets/download?bucket=foci.s3&key=user/ida").want(http.StatusBadRequest)

	reader.do("POST", "/buckets/upload?bucket=ida-bucket&name=b", strings.NewReader("b"), "X-CSRF-Token", reader.csrf).want(http.StatusOK, "Not stored", "Access Denied")
}

const denyPolicy = `{"Version":"2012-10-17","Statement":[
{"Effect":"Deny","Principal":{"AWS":"paul"},"Action":"s3:*","Resource":"arn:aws:s3:::guarded/private/*"},
{"Effect":"Deny","Principal":{"AWS":"paul"},"Action":["s3:ListBucket","s3:ListBucketVersions"],"Resource":"arn:aws:s3:::guarded","Condition":{"StringLike":{"s3:prefix":"private/*"}}},
{"Effect":"Deny","Principal":"*","Action":["s3:GetObject","s3:GetObjectVersion"],"Resource":"arn:aws:s3:::guarded/*","Condition":{"StringEquals":{"s3:ExistingObjectTag/class":"secret"}}},
{"Effect":"Deny","Principal":"*","Action":["s3:DeleteObject","s3:DeleteObjectVersion","s3:GetObjectTagging"],"Resource":"arn:aws:s3:::guarded/kept*"},
{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::guarded/sealed","Condition":{"Null":{"s3:x-amz-server-side-encryption":"true"}}},
{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::guarded/once","Condition":{"Null":{"s3:if-none-match":"true"}}},
{"Effect":"Deny","Principal":"*","Action":["s3:DeleteBucket","s3:PutBucketVersioning","s3:PutLifecycleConfiguration"],"Resource":"arn:aws:s3:::guarded"},
{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::guarded/*","Condition":{"Bool":{"aws:SecureTransport":"false"}}},
{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::guarded/*","Condition":{"NotIpAddress":{"aws:SourceIp":"192.0.0.0/16"}}}]}`

func testBucketPolicy(t *testing.T, s *site) {
	ctx, name := t.Context(), func(key string) foci.Name { return foci.Name{Bucket: "guarded", Key: key} }
	s.versioned(t, "guarded")
	for key, tags := range map[string]string{"private/plan": "", "tagged": "class=secret", "kept": "color=purple", "kept-deleted": "", "sealed": "", "open": ""} {
		must(s.admin.Put(ctx, name(key), strings.NewReader("the-content"), 11, client.PutOptions{Meta: (&objmeta.Attributes{Tags: tags}).Encode}))
	}
	must(s.admin.Remove(ctx, name("kept-deleted")))
	version := func(key string) string {
		return key + "&version=" + string(must(s.admin.StatVersion(ctx, name(key), "")).ID)
	}
	check(t, catalog.New(s.admin, time.Now).Store(ctx, "guarded", catalog.Policy, []byte(denyPolicy)))
	s.addUser(t, "paul", "*=rw,admin")
	s.addUser(t, "petra", "guarded=r")
	b := s.browser(t).login("paul")
	const denied, object = "explicit deny", "?bucket=guarded&key="

	s.browser(t).login("petra").get("/buckets/download"+object+"private/plan").want(http.StatusOK, "the-content")
	for _, page := range []string{"object", "download", "image"} {
		for _, key := range []string{"private/plan", "private/missing", version("private/plan"), "tagged", version("tagged")} {
			check(t, b.get("/buckets/"+page+object+key).wantNot("the-content").contains([]string{denied}))
		}
	}
	b.get("/buckets/browse?bucket=guarded&prefix=private/").want(http.StatusOK, denied).wantNot("plan")
	b.get("/buckets/browse?bucket=guarded&prefix=private/p&deleted=1").want(http.StatusOK, denied).wantNot("plan")
	b.get("/buckets/object"+object+"kept").want(http.StatusOK, "the-content").wantNot("purple")
	for _, form := range []string{
		"delete" + object + "kept", "delete-version" + object + version("kept"), "undelete" + object + "kept-deleted", "restore" + object + version("sealed"),
		"share" + object + "tagged", "remove?bucket=guarded", "lifecycle/add?bucket=guarded",
	} {
		b.post("/buckets/"+form, "confirmed", "yes", "expires", "1h").want(http.StatusForbidden, denied)
	}
	was := b.get("/buckets/settings?bucket=guarded").find(`name="was" value="([^"]*)"`)
	b.post("/buckets/settings?bucket=guarded", "was", was, "versioning", "suspended", "unit", "d", "confirmed", "yes").want(http.StatusOK, denied)
	b.post("/transactions/trace", "object", "guarded/private/plan").want(http.StatusForbidden, denied)
	upload := func(key string) response {
		return b.do("POST", "/buckets/upload?bucket=guarded&replace=1&name="+key, strings.NewReader("new"), "X-CSRF-Token", b.csrf, "X-Amz-Server-Side-Encryption", "AES256")
	}
	upload("sealed").want(http.StatusOK, "Not stored", denied)
	upload("private/new").want(http.StatusOK, "Not stored", denied)
	upload("once").want(http.StatusOK, "Not stored", denied)
	b.do("POST", "/buckets/upload?bucket=guarded&name=once", strings.NewReader("new"), "X-CSRF-Token", b.csrf).want(http.StatusOK, "Uploaded")
	upload("open").want(http.StatusOK, "Uploaded")
	b.get("/buckets/upload?bucket=guarded&name=tagged").want(http.StatusOK, "An object of this name exists. ")
	b.get("/buckets/download"+object+"open", "X-Forwarded-For", "198.51.100.7").want(http.StatusForbidden, denied)
	b.get("/buckets/download"+object+"open", "X-Forwarded-For", "198.51.100.7, 192.0.2.7").want(http.StatusForbidden, "trusted_proxies")
	b.post("/buckets/delete"+object+"open", "confirmed", "yes").want(http.StatusSeeOther)
	s.awaitAudit(t, `"event":"denied"`, `"principal":"client/paul"`, `"key":"private/plan"`)
	s.awaitAudit(t, `"console.object"`, `"principal":"client/paul"`, "Deleted", `"key":"open"`)
}

func testOwnKeys(t *testing.T, s *site) {
	s.addUser(t, "olga", "olga-one=rw,olga-two=rw")
	s.addUser(t, "otto", "")
	s.put(t, "olga-one", "a", "a")
	s.put(t, "olga-two", "a", "a")
	b := s.browser(t).login("olga")
	form := []string{"name", "backup", "expires", "30d", "scope", "some", "all", "r"}
	created := b.at(s.portals[1]).post("/keys", form...).want(http.StatusOK, "Created the key")
	access, secret := created.find(`id="access-key">([^<]+)`), created.find(`id="secret-key"[^>]*>([^<]+)`)
	b.post("/keys", form...).want(http.StatusConflict, "already exists").wantNot(secret)
	for _, bad := range [][]string{{"name", "a b"}, {"name", "a", "expires", "-1h"}, {"name", "a", "all", "r"}, {"name", "a", "scope", "some", "admin", "on"}} {
		b.post("/keys", bad...).want(http.StatusBadRequest, "Create a key")
	}
	b.get("/keys").want(http.StatusOK, access, "never").wantNot(secret)

	app := s.browser(t).loginWith(access, secret)
	app.get("/buckets").want(http.StatusOK, "olga-one=r,olga-two=r", "olga (key backup)").wantNot("first")
	app.get("/keys").want(http.StatusOK, "cannot manage keys")
	app.post("/keys", "name", "wider").want(http.StatusForbidden)
	app.post("/keys/remove", "key", "backup", "confirmed", "yes").want(http.StatusForbidden)
	s.browser(t).login("otto").post("/keys/remove", "key", "backup", "name", "olga", "confirmed", "yes").want(http.StatusNotFound)
	testwait.True(t, patience, "the key's last use", func() bool { return !strings.Contains(b.get("/keys").want(http.StatusOK, access).Body, ">never<") })
	s.awaitAudit(t, `"console.login"`, `"access_key":"`+access+`"`)

	b.post("/keys/remove", "key", "backup").want(http.StatusOK, "Remove the key backup?")
	b.post("/keys/remove", "key", "backup", "confirmed", "yes").wantRedirect("/keys")
	b.at(s.portals[0]).get("/keys").want(http.StatusOK, "Removed the key backup.", "No named keys")
	b.get("/keys").wantNot("Removed the key")
	s.expireCaches()
	app.wantNoSession()
	if strings.Contains(s.audited(), secret) {
		t.Error("the audit log has the key's secret")
	}
}

func testAdministrator(t *testing.T, s *site) {
	s.addUser(t, "ada", "*=rw,admin")
	b := s.browser(t).login("ada")
	for _, page := range []string{"/", "/mesh", "/transactions", "/nodes", "/jobs", "/users"} {
		b.get(page).want(http.StatusOK).wantNot(`id="error"`)
	}
	secret := b.post("/users/new", "name", "newcomer", "all", "r").want(http.StatusOK).find(`id="secret-key"[^>]*>([^<]+)`)
	s.browser(t).loginWith("newcomer", secret)
	s.awaitAudit(t, `"user.set"`, `"interface":"native"`, `"principal":"client/ada"`, "user/newcomer")
	s.awaitAudit(t, `"console.change"`, `"principal":"client/ada"`, "Added the user newcomer", b.header.Get("X-Forwarded-For"))

	must(s.users.AddKey(t.Context(), "newcomer", account.KeySpec{Name: "deploy"}, account.NewSecret()))
	s.awaitAudit(t, `"access-keys.set"`, "deploy")
	b.get("/users/user?name=newcomer").want(http.StatusOK, `data-key="deploy"`, "Last used")
	b.post("/users/remove-key?name=newcomer", "key", "deploy", "confirmed", "yes").wantRedirect("/users/user?name=newcomer")
	b.get("/users/user?name=newcomer").wantNot(`data-key="deploy"`)

	// Revoking one's own secret ends the session, but the response still shows the new secret.
	version := b.get("/users/user?name=ada").find(`name="version" value="([^"]+)"`)
	secret = b.post("/users/rotate", "name", "ada", "version", version, "revoke", "on", "confirmed", "yes").find(`id="secret-key"[^>]*>([^<]+)`)
	s.expireCaches()
	b.wantNoSession()
	b.loginWith("ada", secret)
}

// testKeyOfAdministrator checks that a login with a named key cannot weaken a bucket, even if the key's user can.
func testKeyOfAdministrator(t *testing.T, s *site) {
	s.versioned(t, "keyed-bucket")
	s.addUser(t, "kira", "*=rw,admin")
	key := must(s.users.AddKey(t.Context(), "kira", account.KeySpec{Name: "backup", Expires: time.Now().Add(time.Hour)}, account.NewSecret()))
	b := s.browser(t).loginWith(key.AccessKey, key.SecretKey)
	const refusal = "An access key with its own rights or an expiry cannot"
	for _, form := range []string{"remove", "lifecycle/add"} {
		b.post("/buckets/"+form+"?bucket=keyed-bucket", "expire", "1", "confirmed", "yes").want(http.StatusForbidden, refusal)
	}
	const settings = "/buckets/settings?bucket=keyed-bucket"
	save := func(pairs ...string) response {
		was := b.get(settings).find(`name="was" value="([^"]*)"`)
		return b.post(settings, append([]string{"was", was, "unit", "d", "versioning", "enabled", "confirmed", "yes"}, pairs...)...)
	}
	save("versioning", "suspended").want(http.StatusOK, refusal)
	save("lock", "on", "mode", "governance", "period", "2", "typed", "keyed-bucket").want(http.StatusSeeOther)
	save("lock", "on", "mode", "governance", "period", "1").want(http.StatusOK, refusal)
}

func testShareLink(t *testing.T, s *site) {
	gateway := must(s3.Serve(s3.Config{
		Network: s.Network, Listen: "127.0.0.1:0", Session: s.admin, Ready: func() bool { return true }, Denied: func(rights.Principal) error { return nil },
		Clients: account.NewDirectory(auth.FixedKeys(clusterKey), s.users),
	}))
	defer gateway.Close()
	s.addUser(t, "sam", "shared=r")
	s.put(t, "shared", "a b", "the-content")
	const form = "/buckets/share?bucket=shared&key=a+b"
	b := s.browser(t).login("sam")
	b.post(form, "expires", "1h").want(http.StatusOK, "does not serve S3")
	everywhere := s.start(t, 0, func(c *Config) { c.S3 = func() *url.URL { return &url.URL{Scheme: "http", Host: "[::]:9000"} } })
	b.at(everywhere).post(form, "expires", "1h").want(http.StatusOK, "http://console.example:9000/shared/", "the console's host name")
	b.post(form, "expires", "168h").want(http.StatusOK).wantNot("share-url")
	link := b.post(form, "expires", "15m", "endpoint", "http://"+gateway.Addr().String()).find(`id="share-url"[^>]* value="([^"]+)"`)
	download := func() response {
		resp := must(bubble.Client(t).Get(link))
		defer resp.Body.Close()
		return response{t, resp.StatusCode, resp.Header, string(must(io.ReadAll(resp.Body)))}
	}
	shared := download().want(http.StatusOK, "the-content").Header
	if !strings.HasPrefix(shared.Get("Content-Security-Policy"), "sandbox") || shared.Get("X-Content-Type-Options") != "nosniff" {
		t.Errorf("the download is not in a sandbox: %v", shared)
	}
	s.awaitAudit(t, `"object.share"`, `"principal":"client/sam"`, `"key":"a b"`)
	check(t, s.users.Change(t.Context(), "sam", func(a *account.Access) { a.Rights = rights.Rights{} }))
	s.expireCaches()
	download().want(http.StatusForbidden)
}

// testRoleLimits checks that share links and keys end with the roles of a person from a provider.
func testRoleLimits(t *testing.T, s *site) {
	roles, p := account.Roles{Session: s.admin}, testprovider.Start(t)
	for name, duration := range map[string]time.Duration{"brief": 30 * time.Minute, "lasting": 30 * 24 * time.Hour, "spare": time.Hour} {
		check(t, roles.Add(t.Context(), account.Role{Name: name, Rights: "first=r", MaxDuration: duration}))
	}
	p.Register(t, s.admin, "timed", testprovider.Group("brief", "brief"), testprovider.Group("lasting", "lasting"), testprovider.Group("spare", "spare"))
	s.expireCaches()
	share := func(b *browser, expires string) response {
		return b.post("/buckets/share?bucket=first&key=a", "expires", expires, "endpoint", "https://s3.example").want(http.StatusOK)
	}
	brief, lasting := s.browser(t).loginAt(p, "timed", "bea", "brief"), s.browser(t).loginAt(p, "timed", "lars", "lasting")
	seconds := share(brief, "1h").want(http.StatusOK, "your own access ends at that earlier time").find(`X-Amz-Expires=(\d+)`)
	if must(time.ParseDuration(seconds+"s")) > 30*time.Minute {
		t.Errorf("the link lasts %s seconds", seconds)
	}
	share(lasting, "12h").want(http.StatusOK, "X-Amz-Expires=43200")
	share(lasting, "13h").want(http.StatusOK, "at most 12 hours").wantNot("share-url")

	lasting.post("/keys", "name", "old").want(http.StatusOK, "Created the key")
	check(t, roles.Remove(t.Context(), "lasting"))
	s.expireCaches()
	s.browser(t).loginAt(p, "timed", "lars", "spare").get("/keys").want(http.StatusOK, `data-key="old"`, "Revoked")
}

func testAudit(t *testing.T, s *site) {
	s.addUser(t, "aude", "aude-rw=rw,aude-r=r")
	s.addUser(t, "arno", "*=rw,admin")
	p := s.portals[0]
	b := s.browser(t).at(p).login("aude")
	upload := func(bucket string) response {
		return b.do("POST", "/buckets/upload?prefix=dir/&name=a&bucket="+bucket, strings.NewReader("a"), "X-CSRF-Token", b.csrf)
	}
	await := func(texts ...string) {
		t.Helper()
		s.awaitAudit(t, append(texts, `"interface":"console"`, `"principal":"client/aude"`, b.header.Get("X-Forwarded-For"))...)
	}
	upload("aude-rw").want(http.StatusOK, "Uploaded")
	await(`"console.object"`, `"bucket":"aude-rw"`, `"key":"dir/a"`, "Uploaded")
	b.post("/buckets/delete?bucket=aude-rw&key=dir/a", "confirmed", "yes").want(http.StatusSeeOther)
	await(`"console.object"`, `"key":"dir/a"`, "Deleted")

	const denied = `"event":"denied"`
	upload("aude-r").want(http.StatusOK, "Not stored")
	await(denied, `"bucket":"aude-r"`, `"key":"dir/a"`)
	for _, path := range []string{"/users", "/buckets/browse", "/buckets/download"} {
		b.get(path + "?bucket=first&key=a")
		await(denied, `"path":"`+path+`"`)
	}
	b.post("/keys", "name", "forged", "csrf", "wrong").want(http.StatusForbidden)
	await(denied, "CSRF")

	// A person without the admin right cannot displace the administrative changes.
	for range keyBurst {
		p.newKeys.take("aude", time.Now())
	}
	b.post("/keys", "name", "flood").want(http.StatusServiceUnavailable, "wait 60 seconds")
	s.browser(t).login("arno").post("/buckets/new", "bucket", "arno-new", "group", "1", "unit", "d", "confirmed", "yes").want(http.StatusSeeOther)
	s.awaitAudit(t, `"console.change"`, `"principal":"client/arno"`, `"bucket":"arno-new"`)
	if changes := string(must(os.ReadFile(filepath.Join(s.auditDir, "changes.log")))); strings.Contains(changes, "client/aude") {
		t.Errorf("the file of changes has lines of a person who has changed only objects:\n%s", changes)
	}
}
