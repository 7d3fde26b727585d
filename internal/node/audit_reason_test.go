package node

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// TestAuditOmitsTheReason checks that the reason for a layout change is not logged. The reason is usually a
// command line, which can contain a secret.
func TestAuditOmitsTheReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		e := &env{cfg: Config{Audit: audit.New(audit.Config{Dir: dir})}}
		e.auditChange(new(mesh.Incoming), status.ChangeRequest{RotateKey: "payroll", Why: "a secret"}, nil, nil)
		e.cfg.Audit.Close()
		text, err := os.ReadFile(filepath.Join(dir, "changes.log"))
		if err != nil || !bytes.Contains(text, []byte("payroll")) || bytes.Contains(text, []byte("a secret")) {
			t.Errorf("got %s, %v; want the change without its reason", text, err)
		}
	})
}
