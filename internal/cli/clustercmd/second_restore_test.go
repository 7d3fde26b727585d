package clustercmd_test

import (
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestRestoredServerIsLostToo restores each server from its predecessor's last backup in one repository.
func TestRestoredServerIsLostToo(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		o := openOffice(t)
		repository, key := o.path("repo"), "--recovery-key="+o.path("recovery.key")
		clitest.MustRun(t, "backups", "schedule", "add", "daily", repository)
		admin, first := o.Keys()
		secrets := []string{first}
		for _, announced := range []string{"the old secret and named keys", "the 2 old secrets and named keys"} {
			putText(t, "docs/latest", announced)
			runSchedule(t)
			o.burn(1)
			_, secret := o.Keys()
			secrets = append(secrets, secret)

			clitest.WantOutput(t, true, "^"+announced, "backups", "extract", repository, "docs/latest", "-", key)
			clitest.WantOutput(t, true, `cluster: \w+\nrestored \d+ objects, counting Foci's own records: `, "restore", repository, key)
			clitest.WantOutput(t, true, "^"+announced+"$", "get", "docs/latest")
			clitest.WantOutput(t, false, "run foci confirm-restore", "doctor")
			clitest.WantOutput(t, true, announced, "confirm-restore", "--yes", "--old-key-safe", "--original-gone")
			for _, secret := range secrets {
				clitest.Until(t, "each secret of the administrator to work", func() error { return listBuckets(t, o.Cluster, admin, secret) })
			}
		}
		clitest.WantOutput(t, true, `(?s)#1 .*#2 `, "backups", "ls", repository)
	})
}
