package s3clients

import "fmt"

// Dates of retentions, in ascending order.
var retainUntil = []string{"2080-01-01T00:00:00Z", "2085-01-01T00:00:00Z", "2090-01-01T00:00:00Z"}

// beginLocks creates a bucket with object lock. A locked key cannot be removed, so a key whose state differs is
// replaced with a new key, and the bucket is never listed as a whole.
func (c *comparison) beginLocks() {
	g := c.g
	g.locks, g.keys = true, []string{"key-a", "key-b", "key-c"}
	create := newRequest("CreateBucket", "PUT", g.bucket, "")
	create.header.Set("X-Amz-Bucket-Object-Lock-Enabled", "true")
	c.do(create)
	c.versioning = "Enabled"
}

// retire stops the use of a key.
func (g *generator) retire(key string, step int) {
	for i := range g.keys {
		if g.keys[i] == key {
			g.keys[i] = fmt.Sprintf("key-%06d-%d", step, i)
		}
	}
}

func (g *generator) lockCall() *request {
	var r *request
	mode := g.one("GOVERNANCE", "GOVERNANCE", "GOVERNANCE", "COMPLIANCE")
	switch n := g.IntN(20); {
	case n < 5:
		r = newRequest("PutObject", "PUT", g.bucket, g.key())
		r.body = g.content()
		r.header.Set("Content-Md5", checksumOf("MD5", r.body))
		g.maybe(r, 30, "X-Amz-Object-Lock-Legal-Hold", "ON", "OFF")
		if g.chance(60) {
			r.header.Set("X-Amz-Object-Lock-Mode", mode)
			r.header.Set("X-Amz-Object-Lock-Retain-Until-Date", g.one(retainUntil...))
		}
		return r
	case n < 9:
		r = g.onVersion("PutObjectRetention", "PUT", "retention")
		r.body = "<Retention><Mode>" + mode + "</Mode><RetainUntilDate>" + g.one(retainUntil...) + "</RetainUntilDate></Retention>"
	case n < 11:
		r = g.onVersion("PutObjectLegalHold", "PUT", "legal-hold")
		r.body = "<LegalHold><Status>" + g.one("ON", "OFF") + "</Status></LegalHold>"
		return r
	case n < 15:
		r = newRequest("DeleteObject", "DELETE", g.bucket, g.key())
		if ids := g.versions[r.key]; len(ids) > 0 {
			r.query.Set("versionId", g.one(ids[max(0, len(ids)-3):]...))
		}
	case n < 16:
		return g.onVersion("GetObjectRetention", "GET", "retention")
	case n < 17:
		return g.onVersion("GetObjectLegalHold", "GET", "legal-hold")
	case n < 19:
		return g.onVersion("HeadObject", "HEAD")
	case g.chance(50):
		return versioning(g.bucket, "Suspended")
	default:
		return newRequest("GetObjectLockConfiguration", "GET", g.bucket, "", "object-lock")
	}
	g.maybe(r, 40, "X-Amz-Bypass-Governance-Retention", "true")
	return r
}
