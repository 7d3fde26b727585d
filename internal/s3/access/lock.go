package access

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// isLockKey reports whether a condition key describes a lock.
func isLockKey(key string) bool { return strings.HasPrefix(key, "s3:object-lock-") }

// lockValues implements [iam.Request.Values] for the keys that describe a lock. PutObjectRetention and
// PutObjectLegalHold have the lock in their body, so their values are pending until the handler calls
// [Checker.AuthorizeLock].
func (c *Checker) lockValues(q *access, key string) (values []string, pending bool) {
	header := func(name string) string { return c.writeHeader(q, name) }
	if c.req.Op.Name == "PutObjectRetention" || c.req.Op.Name == "PutObjectLegalHold" {
		if c.lockFields == nil {
			return nil, true
		}
		header = c.lockFields.Get
	}
	value := header("x-amz-" + strings.TrimPrefix(key, "s3:"))
	if key == iam.RetentionDays {
		value = ""
		if until, err := time.Parse(time.RFC3339, header(objmeta.RetainUntilHeader)); err == nil {
			const day = 24 * 60 * 60
			value = strconv.FormatInt((until.Unix()-c.req.Now().Unix()+day-1)/day, 10)
		}
	}
	if value == "" {
		return nil, false
	}
	return []string{value}, false
}

// AuthorizeLock repeats the authorization with the lock in the request's body.
func (c *Checker) AuthorizeLock(lock client.ObjectLock) error {
	c.lockFields = http.Header{}
	objmeta.ShowRetention(c.lockFields, lock)
	objmeta.ShowHold(c.lockFields, lock)
	err := c.Authorize(rights.Write)
	c.req.Refused = err != nil
	return err
}
