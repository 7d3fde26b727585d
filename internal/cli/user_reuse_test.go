package cli_test

import (
	"net/http"
	"path/filepath"
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestRemovedNamesAreRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clitest.StartServers(t, 1)
		clitest.MustRun(t, "put", "payroll/a", "-")
		const policy = `{"Statement":{"Effect":"Allow","Principal":{"AWS":"ann"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::payroll/*"}}`
		if err := c.S3(0).SetBucketPolicy(t.Context(), "payroll", policy); err != nil {
			t.Fatal(err)
		}
		for _, kind := range []string{"user", "role"} {
			// No grant names bob. The name is refused anyway, because a policy variable or an object's ACL can hide a grant.
			for _, name := range []string{"ann", "bob"} {
				wantLine(t, true, kind+" add --rights= "+name, "")
				wantLine(t, true, kind+" rm "+name, "")
				wantLine(t, false, kind+" add --rights= "+name, "belonged to a removed "+kind+".*--take-over")
			}
			wantLine(t, true, kind+" ls --json", `^(.*"admin".*\n)?$`)
		}

		file := filepath.Join(t.TempDir(), "cluster.yaml")
		clitest.Setenv(t, "BOB_SECRET", "secret-of-bob")
		for kind, text := range map[string]string{"user": "users: {bob: {secret: {env: BOB_SECRET}}}", "role": "roles: {bob: {}}"} {
			clitest.WriteFile(t, file, []byte(text))
			clitest.WantOutput(t, false, "(?s)belonged to a removed "+kind+".*--accept-risks", "apply", "-f", file)
			wantLine(t, false, kind+" set bob --rights=", "no such "+kind)
			clitest.MustRun(t, "apply", "-f", file, "--accept-risks", "--yes")
			wantLine(t, true, kind+" set bob --rights=", "")
		}

		pair, _ := clitest.MustRun(t, "user", "add", "ann", "--take-over")
		wantRead(t, c, pair, http.StatusOK)
		wantLine(t, true, "role add ann --rights= --take-over", "^$")
		for _, kind := range []string{"user", "role"} {
			wantLine(t, false, kind+" add ann --rights= --take-over", "already exists")
			wantLine(t, true, kind+" rm ann", "")
			wantLine(t, false, kind+" add ann --rights=", "belonged to a removed "+kind)
		}
	})
}
