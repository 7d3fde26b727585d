package s3

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/objlock"
	"github.com/foci-store/foci/internal/s3proto/s3op"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

const (
	restrictedKey = "own rights or an expiry"
	thirtyDays    = "<Mode>COMPLIANCE</Mode><Days>30</Days>"
)

func versioningXML(status string) string {
	return "<VersioningConfiguration><Status>" + status + "</Status></VersioningConfiguration>"
}

// restrictedKeys adds a user with all data rights, and returns each kind of restricted credential that may write to a bucket.
func (d *door) restrictedKeys(user, bucket string) []holder {
	d.t.Helper()
	d.addUser(user, "*=rw")
	writer := d.addKey(user, "writer", bucket+"=w")
	spec := account.KeySpec{Name: "expiring", Expires: time.Now().Add(time.Hour)}
	pair, err := account.Users{Session: d.s.s}.AddKey(d.t.Context(), user, spec, account.NewSecret())
	d.check(err)
	return []holder{writer, writer.assume(), d.with(pair), d.with(pair).assume().assume()}
}

// The test covers every supported call that changes a bucket, so a new call must be refused or be listed as harmless.
func TestRestrictedKeyCannotWeakenABucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket, path = "guarded-settings", "/guarded-settings"
		d.lockedBucket(bucket)
		d.want(d.do("PUT", path+"?object-lock", lockXML(thirtyDays)), 200, "")
		d.want(d.do("PUT", path+"?encryption", encryptionConfig(byDefault("aws:kms", testcluster.NamedKey))), 200, "")
		d.addStream(bucket, nil, []string{bucket})
		d.want(d.as("guarded-admin", rights.Full()).putNotifications(bucket, queue(bucket, "")), 200, "")
		keys := d.restrictedKeys("guarded-ann", bucket)
		d.putPolicy(bucket, statementFor("guarded-ann", allowing("s3:*", "ARN*")))

		harmless := []string{"CreateBucket", "PostObject", "DeleteObjects", "PutBucketTagging", "DeleteBucketTagging"}
		bodies := map[string][]string{
			"PutBucketVersioning":                {versioningXML("Suspended")},
			"PutBucketNotificationConfiguration": {"<NotificationConfiguration></NotificationConfiguration>"},
			"PutBucketEncryption":                {encryptionConfig(byDefault("AES256", "")), encryptionConfig("<BucketKeyEnabled>true</BucketKeyEnabled>")},
			"PutObjectLockConfiguration": {
				lockXML(""), lockXML("<Mode>COMPLIANCE</Mode><Days>1</Days>"), lockXML("<Mode>GOVERNANCE</Mode><Years>1</Years>"),
			},
		}
		for _, op := range s3op.All {
			_, supported := handlers[op.Name]
			reads := op.Method == http.MethodGet || op.Method == http.MethodHead
			if !supported || reads || op.Level != s3op.Bucket || slices.Contains(harmless, op.Name) {
				continue
			}
			if bodies[op.Name] == nil {
				bodies[op.Name] = []string{""}
			}
			for _, key := range keys {
				for _, body := range bodies[op.Name] {
					d.expect(403, restrictedKey, map[string]answer{op.Name + " " + body: key.do(op.Method, path+"?"+op.Query, body)})
				}
			}
		}
		for _, key := range keys {
			d.want(key.do("PUT", path, "", objlock.BucketHeader+": true"), 200, "")
			d.want(key.do("PUT", path+"?object-lock", lockXML(thirtyDays)), 200, "")
		}

		d.want(d.do("GET", path+"?object-lock", ""), 200, thirtyDays)
		d.want(d.do("GET", path+"?encryption", ""), 200, testcluster.NamedKey)
		d.want(d.do("GET", path+"?notification", ""), 200, "<Queue>")

		// A named key without its own rights or an expiry stands for its user.
		pair, err := account.Users{Session: d.s.s}.AddKey(t.Context(), "guarded-ann", account.KeySpec{Name: "full"}, account.NewSecret())
		d.check(err)
		d.want(d.with(pair).do("PUT", path+"?object-lock", lockXML("<Mode>COMPLIANCE</Mode><Days>31</Days>")), 200, "")
	})
}

func TestRestrictedKeyCannotUnlockAVersion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket, path = "guarded-locks", "/guarded-locks"
		d.lockedBucket(bucket)
		held := d.putVersion(path + "/held")
		d.want(d.do("PUT", path+"?object-lock", lockXML("<Mode>GOVERNANCE</Mode><Days>1</Days>")), 200, "")
		retained := d.putVersion(path + "/retained")
		_, id, _ := strings.Cut(retained, "=")
		keys := d.restrictedKeys("locks-ann", bucket)
		d.putPolicy(bucket, statementFor("locks-ann", allowing("s3:*", "ARN*")))
		for _, key := range keys {
			d.want(key.do("PUT", held+"&legal-hold", holdXML("ON")), 200, "")
			d.want(key.do("PUT", held+"&legal-hold", holdXML("OFF")), 403, restrictedKey)
			d.want(key.do("DELETE", held, "", bypass), 403, isLocked)
			d.want(key.do("DELETE", retained, "", bypass), 403, isLocked)
			d.want(key.do("POST", path+"?delete", deleteBody("retained", id), bypass), 200, isLocked)
			d.want(key.do("PUT", retained+"&retention", "<Retention/>", bypass), 403, isLocked)
			d.want(key.do("PUT", retained+"&retention", retentionXML("GOVERNANCE", laterDate)), 200, "")
		}
		d.want(d.do("DELETE", retained, "", bypass), 204, "")
	})
}

func TestRestrictedKeySetsUpANewBucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket, path = "own-setup", "/own-setup"
		d.addUser("setup-ann", "*=rw")
		key := d.addKey("setup-ann", "backup", bucket+"=rw")
		d.want(key.do("HEAD", path, ""), 404, "")
		d.want(key.do("PUT", path, "", objlock.BucketHeader+": true", "X-Amz-Acl: private"), 200, "")
		d.want(key.do("PUT", path+"?versioning", versioningXML("Enabled")), 200, "")
		d.want(key.do("PUT", path+"?object-lock", lockXML("<Mode>GOVERNANCE</Mode><Days>1</Days>")), 200, "")
		d.want(key.do("PUT", path+"?tagging", oneTag), 204, "")

		// A default must not replace a rule that only blocks customer keys.
		const blocked = "<BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes>"
		d.want(d.do("PUT", path+"?encryption", encryptionConfig(blocked)), 200, "")
		d.want(key.do("PUT", path+"?encryption", encryptionConfig(byDefault("AES256", ""))), 403, restrictedKey)
		d.want(d.do("DELETE", path+"?encryption", ""), 204, "")
		for range 2 { // A client may repeat its request.
			d.want(key.do("PUT", path+"?encryption", encryptionConfig(byDefault("AES256", ""))), 200, "")
		}

		d.addStream(bucket, nil, []string{bucket})
		d.want(key.putNotifications(bucket, queue(bucket, "")), 200, "")
		d.want(d.addKey("setup-ann", "other", bucket+"=w").putNotifications(bucket), 403, restrictedKey)
		d.want(key.putNotifications(bucket), 200, "")

		d.want(key.do("PUT", path+"/a", "x"), 200, "")
		if shown := d.want(key.do("GET", path+"/a", ""), 200, "x").header.Get("X-Amz-Object-Lock-Mode"); shown != "GOVERNANCE" {
			t.Errorf("the object has the retention mode %q", shown)
		}
		d.want(key.do("POST", path+"?delete", deleteBody("a", "")), 200, "<Deleted>")
	})
}
