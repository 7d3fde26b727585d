package s3

import (
	"encoding/json"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/foci-store/foci/internal/base/audit"
)

// The audit log has the address that a trusted proxy reports, and never one that a client claims.
func TestAuditBehindProxy(t *testing.T) {
	for proxy, want := range map[string]string{"127.0.0.1/32": "192.0.2.2", "10.0.0.0/8": "127.0.0.1"} {
		dir := t.TempDir()
		log := audit.New(audit.Config{Dir: dir})
		d := newDoorWith(t, func(c *Config) { c.Audit, c.TrustedProxies = log, []netip.Prefix{netip.MustParsePrefix(proxy)} })
		d.check(audit.Check(dir))
		const hops = "X-Forwarded-For: 192.0.2.1, 192.0.2.2"
		d.want(d.send(d.request("PUT", "/audit-proxy", "", hops)), 403, "AccessDenied")
		d.want(d.do("PUT", "/audit-proxy", "", hops), 200, "")
		d.want(d.do("DELETE", "/audit-proxy", "", hops), 204, "")
		d.check(d.s.Close()) // A change is logged after its response.
		log.Close()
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
}
