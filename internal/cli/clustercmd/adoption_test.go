package clustercmd_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
)

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// useServer directs the test's commands to the first machine of a cluster.
func useServer(t *testing.T, c *testserver.Cluster) {
	clitest.Setenv(t, "FOCI_REMOTE", c.Addrs[0])
	clitest.Setenv(t, "FOCI_CREDENTIAL", c.Credential())
}

// loseSystemDisk stops a machine and takes away its node's directory. It returns the new path of that directory.
func loseSystemDisk(t *testing.T, c *testserver.Cluster, i int) string {
	lost := filepath.Join(t.TempDir(), "lost")
	mustSucceed(t, c.Stop(i))
	mustSucceed(t, os.Rename(c.Dir(i), lost))
	return lost
}

// listBuckets sends an S3 request with a key pair.
func listBuckets(t *testing.T, c *testserver.Cluster, access, secret string) error {
	m, err := minio.New(strings.TrimPrefix(c.S3URL(0), "https://"), &minio.Options{
		Creds: credentials.NewStaticV4(access, secret, ""), Transport: c.Transport(), Region: "us-east-1", MaxRetries: 1, Secure: true,
	})
	mustSucceed(t, err)
	_, err = m.ListBuckets(t.Context())
	return err
}

func TestAdoptedDisksKeepObjectsAndSealedSecrets(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testserver.Start(t, testserver.Config{Disks: testserver.Machines(1, 4)})
		useServer(t, c)
		access, secret := c.Keys()
		photo := filepath.Join(t.TempDir(), "photo")
		clitest.WriteFile(t, photo, []byte("a sunset"))
		clitest.MustRun(t, "bucket", "create", "photos")
		clitest.MustRun(t, "put", "photos/a", photo)
		lost := loseSystemDisk(t, c, 0)

		if err := c.Start(0); err == nil || !strings.Contains(err.Error(), "--adopt") {
			t.Fatalf("a start without the key: %v", err)
		}
		asked := 0
		mustSucceed(t, c.StartWith(0, container.Flags{AskAdoption: func() error { asked++; return nil }}))
		if asked != 1 || !c.Servers[0].DiskStart().HasAdopted {
			t.Fatalf("the operator was asked %d times, and the start is %+v", asked, c.Servers[0].DiskStart())
		}
		mustSucceed(t, c.Stop(0))
		mustSucceed(t, c.Start(0))
		clitest.WantOutput(t, true, "a sunset", "get", "photos/a")
		clitest.WantOutput(t, false, "user admin", "doctor")
		clitest.WantOutput(t, false, "trusted authority", "get", "photos/a", "--credential", filepath.Join(lost, credential.AdminFile))

		clitest.MustRun(t, "cluster-key", "recover", "--old-key", filepath.Join(lost, credential.KeyFile))
		clitest.MustRun(t, "s3-ca", "--replace")
		clitest.Until(t, "the old secret to work", func() error { return listBuckets(t, c, access, secret) })

		// The finder of the old key has seen the old gateway key, which must therefore seal no later secret.
		clitest.MustRun(t, "user", "add", "later")
		users := account.Users{Session: c.Client().Session(client.SessionOptions{})}
		before, err := users.Find(t.Context(), access)
		mustSucceed(t, err)
		after, err := users.Find(t.Context(), "later")
		mustSucceed(t, err)
		if bytes.Equal(before.Secrets[0].Gateway, after.Secrets[0].Gateway) {
			t.Error("a new secret is sealed with the old gateway key")
		}
	})
}

func TestMachineOfLargerClusterRejoinsInsteadOfAdopting(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testserver.Start(t, testserver.Config{Disks: testserver.Machines(2, 1)})
		loseSystemDisk(t, c, 1)
		if err := c.StartWith(1, container.Flags{Adopts: true}); err == nil || !strings.Contains(err.Error(), "run foci invite") {
			t.Fatalf("an adoption in a cluster of two machines: %v", err)
		}
		invitation, err := container.Invite(c.Dir(0), time.Hour)
		mustSucceed(t, err)
		mustSucceed(t, c.StartWith(1, container.Flags{Join: invitation.Address, Secret: invitation.Secret}))
		c.Settle()
	})
}
