package portal

import (
	"net/http"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
)

func testWriterCannotWeaken(t *testing.T, s *site) {
	const query, refusal = "?bucket=vault-a", "The write right is not enough"
	ctx, buckets := t.Context(), catalog.New(s.admin, time.Now)
	deny := `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::vault-a/frozen/*"}}`
	s.versioned(t, "vault-a")
	s.versioned(t, "vault-empty")
	check(t, s.admin.Client().SetBucket(ctx, "vault-a", client.BucketSettings{ObjectLock: &client.BucketLock{Mode: client.Governance, Days: 30}}))
	s.put(t, "vault-a", "held", "content")
	check(t, s.admin.SetLegalHold(ctx, foci.Name{Bucket: "vault-a", Key: "held"}, "", true))
	check(t, buckets.Store(ctx, "vault-a", catalog.Policy, []byte(deny)))
	s.addUser(t, "vault-writer", "*=rw")
	s.addUser(t, "vault-admin", "*=rw,admin")
	writer, admin := s.browser(t).login("vault-writer"), s.browser(t).login("vault-admin")
	admin.post("/buckets/public"+query, "version", "unread", "BlockPublicAcls", "on").want(http.StatusSeeOther)

	save := func(b *browser, query string, pairs ...string) response {
		was := b.get("/buckets/settings" + query).find(`name="was" value="([^"]*)"`)
		return b.post("/buckets/settings"+query, append(pairs, "was", was, "unit", "d", "confirmed", "yes")...)
	}
	retain := func(b *browser, days string) response {
		return save(b, query, "versioning", "enabled", "lock", "on", "mode", "governance", "period", days)
	}
	retain(writer, "29").want(http.StatusOK, refusal)
	save(writer, "?bucket=vault-empty", "versioning", "suspended").want(http.StatusOK, refusal)
	writer.post("/buckets/remove?bucket=vault-empty", "confirmed", "yes", "typed", "vault-empty").want(http.StatusOK, refusal)
	writer.post("/buckets/public"+query, "version", "unread").want(http.StatusForbidden, refusal)
	writer.post("/buckets/policy"+query, "version", "unread", "text", readPolicy("vault-a", "ann")).want(http.StatusForbidden, refusal)
	writer.post("/buckets/policy/remove"+query, "version", "unread", "confirmed", "yes").want(http.StatusForbidden, refusal)
	lift := "/buckets/hold" + query + "&key=held"
	writer.post(lift, "hold", "off", "confirmed", "yes").want(http.StatusForbidden, refusal)
	admin.post(lift, "hold", "off", "confirmed", "yes").want(http.StatusSeeOther)

	admin.get("/buckets/quotas").want(http.StatusOK, `name="max-retention" value="1y"`)
	admin.post("/buckets/quotas", "prefix", "vault-", "max-retention", "soon").want(http.StatusBadRequest, "want days or years")
	admin.post("/buckets/quotas", "prefix", "vault-", "max-retention", "90d").want(http.StatusSeeOther)
	admin.get("/buckets/quotas").want(http.StatusOK, ">90d<")
	retain(writer, "91").want(http.StatusOK, "maximum retention of 90d")
	retain(writer, "90").want(http.StatusSeeOther)
	retain(admin, "91").want(http.StatusSeeOther)

	// The writer's own setting does not keep the writer from removing an empty bucket.
	writer.post("/buckets/new", "bucket", "vault-own").want(http.StatusSeeOther)
	save(writer, "?bucket=vault-own", "versioning", "enabled").want(http.StatusSeeOther)
	writer.post("/buckets/remove?bucket=vault-own", "confirmed", "yes", "typed", "vault-own").wantRedirect("/buckets")
}
