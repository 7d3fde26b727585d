package s3

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// closeAudit stops the gateway, and closes its audit log when all lines are written. Close alone waits only a second.
func (d *door) closeAudit(log *audit.Log) {
	d.t.Helper()
	d.check(d.s.Close()) // A change is logged after its response.
	testwait.Until(d.t, 2*time.Minute, "the audit log is written", func() error {
		changes, denied, _ := log.Counts()
		if n := changes.Waiting + denied.Waiting + log.SessionCounts().Waiting; n > 0 {
			return fmt.Errorf("%d lines are waiting", n)
		}
		return nil
	})
	log.Close()
}

// The audit log has the address that a trusted proxy reports, and never one that a client claims.
func TestAuditBehindProxy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for proxy, want := range map[string]string{"127.0.0.1/32": "192.0.2.2", "10.0.0.0/8": "127.0.0.1"} {
			dir := t.TempDir()
			log := audit.New(audit.Config{Dir: dir})
			d := newDoor(t, func(c *Config) { c.Audit, c.TrustedProxies = log, []netip.Prefix{netip.MustParsePrefix(proxy)} })
			d.check(audit.Check(dir))
			const hops = "X-Forwarded-For: 192.0.2.1, 192.0.2.2"
			d.want(d.send(d.request("PUT", "/audit-proxy", "", hops)), 403, "AccessDenied")
			d.want(d.do("PUT", "/audit-proxy", "", hops), 200, "")
			d.want(d.do("DELETE", "/audit-proxy", "", hops), 204, "")
			d.closeAudit(log)
			for file, principal := range map[string]string{"denied.log": "", "changes.log": "client/tester"} {
				f, err := os.Open(filepath.Join(dir, file))
				d.check(err)
				var e audit.Entry
				d.check(json.NewDecoder(f).Decode(&e))
				d.check(f.Close())
				if e.Action != "CreateBucket" || e.Address != want || e.Principal != principal {
					t.Errorf("with the trusted proxy %s, %s begins with %+v; want the address %s", proxy, file, e, want)
				}
			}
		}
	})
}
