package request

import (
	"testing"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// The request of an expired key has an access key, but no client.
func TestAuditEntryNamesExpiredKeys(t *testing.T) {
	t.Parallel()
	for _, access := range []string{"key~~ann~~app", "CHOSENKEY"} {
		r := &Request{AccessKey: access}
		if e := r.AuditEntry("", s3err.InvalidAccessKey); e.Claimed != access {
			t.Errorf("the entry claims %q, want %q", e.Claimed, access)
		}
	}
}
