package clustercmd_test

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	annsSecret = "the-secret-of-ann"
	payslip    = "Ann earns a fortune"
)

// office is a small company's server, and the files that its owner and its computers have.
type office struct {
	*testserver.Cluster
	t   *testing.T
	dir string
	// masters holds the master keys that the server gets at its next start.
	masters *keyring.Masters
}

func (o *office) path(name string) string { return filepath.Join(o.dir, name) }

func (o *office) write(name, text string) string {
	clitest.WriteFile(o.t, o.path(name), []byte(text))
	return o.path(name)
}

// openOffice starts a server with an encrypted object, a user, a file system and two credentials, of which one is revoked.
func openOffice(t *testing.T) *office {
	o := &office{t: t, dir: t.TempDir(), masters: keyring.Generate(keyring.Default, "payroll")}
	o.Cluster = testserver.Start(t, testserver.Config{Change: func(_ int, cfg *node.Config) { cfg.MasterKeys = o.masters }})
	useServer(t, o.Cluster)
	o.write("recovery.key", string(clitest.ReadFile(t, o.ConfirmRecoveryKey())))
	clitest.MustRun(t, "bucket", "create", "docs")
	clitest.MustRun(t, "put", "docs/payslip", o.write("payslip", payslip), "--encrypt=payroll")
	clitest.MustRun(t, "user", "add", "ann", "--rights", "docs=r", "--secret", o.write("ann.secret", annsSecret))
	clitest.MustRun(t, "fs", "create", "home")
	key := filepath.Join(o.Dir(0), credential.KeyFile)
	for _, name := range []string{"pc", "fired"} {
		clitest.MustRun(t, "client-credential", name, "--key", key, "--rights", "home=rw", "--out", o.path(name))
	}
	clitest.MustRun(t, "revocation", "add", "fired")
	return o
}

// burn loses the server, and starts new machines with blank disks. Only the tests keep the old cluster key.
func (o *office) burn(machines int) (oldKey string) {
	lost := loseSystemDisk(o.t, o.Cluster, 0)
	o.Cluster = testserver.Start(o.t, testserver.Config{Disks: testserver.Machines(machines, 1)})
	useServer(o.t, o.Cluster)
	return filepath.Join(lost, credential.KeyFile)
}

// wantMount checks whether a credential file opens the file system.
func (o *office) wantMount(credential string, works bool) {
	o.t.Helper()
	status, _, errs := clitest.Run(o.t, "fs", "stat", "home", "--credential", credential)
	if (status == 0) != works || !works && !strings.Contains(errs, "certificate") && !strings.Contains(errs, "revoked") {
		o.t.Fatalf("%s should work: %t; the status is %d: %s", filepath.Base(credential), works, status, errs)
	}
}

func (o *office) awaitAnn() {
	o.t.Helper()
	clitest.Until(o.t, "Ann's secret to work", func() error { return listBuckets(o.t, o.Cluster, "ann", annsSecret) })
}

func publicKeyOf(t *testing.T, certificate []byte) []byte {
	block, _ := pem.Decode(certificate)
	c, err := x509.ParseCertificate(block.Bytes)
	mustSucceed(t, err)
	return c.RawSubjectPublicKeyInfo
}

func TestRecoveryKeyAloneBringsBackALostServer(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const repository = "dest://offsite/backups/office"
		store := testserver.Start(t, testserver.Config{})
		mustSucceed(t, store.S3(0).MakeBucket(t.Context(), "backups", minio.MakeBucketOptions{}))
		o := openOffice(t)
		access, secret := store.Keys()
		addStore := []string{"destination", "add", "offsite", "s3", store.S3URL(0), "--secret", o.write("store", access+"\n"+secret), "--ca", store.S3CA()}
		clitest.MustRun(t, addStore...)
		clitest.MustRun(t, "destination", "add", "site-b", "foci", store.Addrs[0], "--secret", store.Credential())
		clitest.MustRun(t, "backups", "schedule", "add", "daily", repository)
		before := runSchedule(t)
		authority := clitest.ReadFile(t, o.S3CA())
		oldKey := o.burn(1)

		clitest.MustRun(t, addStore...)
		clitest.WantOutput(t, true, "foci confirm-restore", "restore", repository, "--recovery-key", o.path("recovery.key"))
		clitest.WantOutput(t, true, "^"+payslip+"$", "get", "docs/payslip")
		clitest.MustRun(t, "destination", "check", "site-b")
		o.wantMount(o.path("pc"), false)
		clitest.WantOutput(t, true, "stay off until you give --old-key-safe", "confirm-restore", "--yes")
		o.wantMount(o.path("pc"), false)

		clitest.MustRun(t, "confirm-restore", "--yes", "--old-key-safe", "--original-gone")
		o.wantMount(o.path("pc"), true)
		o.wantMount(o.path("fired"), false)
		o.wantMount(oldKey, false)
		if present, _ := clitest.MustRun(t, "s3-ca"); !bytes.Equal(publicKeyOf(t, []byte(present)), publicKeyOf(t, authority)) {
			t.Error("the S3 clients would need a new authority")
		}
		o.awaitAnn()
		after := runSchedule(t)
		clitest.WantOutput(t, true, "(?s)"+before+".*"+after, "backups", "ls", repository, "--recovery-key", o.path("recovery.key"))

		// The computer has renewed its credential, and the master keys outlast a restart.
		mustSucceed(t, os.Remove(auth.SuccessionFile(filepath.Join(o.Dir(0), credential.KeyFile))))
		mustSucceed(t, o.Stop(0))
		mustSucceed(t, o.Start(0))
		o.wantMount(o.path("pc"), true)
		clitest.WantOutput(t, true, "^"+payslip+"$", "get", "docs/payslip")
	})
}

func TestStolenKeyGetsNoAccessAfterARestore(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		o := openOffice(t)
		admin, adminsSecret := o.Keys()
		clitest.MustRun(t, "backups", "create", o.path("repo"))
		o.burn(1)
		clitest.MustRun(t, "restore", o.path("repo"), "--recovery-key", o.path("recovery.key"))

		// An administrator can write the held item, but cannot choose the authority that the confirmation installs.
		forged, err := auth.Succession([]auth.Key{{1}}, auth.Key{2}, time.Now())
		mustSucceed(t, err)
		forged, err = json.Marshal(map[string][]byte{"succession": forged})
		mustSucceed(t, err)
		cl := o.Client()
		mustSucceed(t, held.Put(t.Context(), cl.Session(client.SessionOptions{}), held.ClusterKey, "old", append(make([]byte, 32), forged...)))
		mustSucceed(t, cl.Close())
		clitest.WantOutput(t, false, "not created with the present cluster key", "confirm-restore", "--yes", "--old-key-safe", "--skip", "user", "--skip", "secret")

		clitest.WantOutput(t, true, "(?s)foci client-credential.*rotate-secret ann.*recovery-key confirm", "confirm-restore", "--yes", "--old-key-stolen")
		o.wantMount(o.path("pc"), false)
		if listBuckets(t, o.Cluster, "ann", annsSecret) == nil {
			t.Error("a secret that the stolen key opens works")
		}
		clitest.MustRun(t, "user", "rotate-secret", "ann", "--only", "--secret", o.write("ann.secret", "a-new-secret"))
		clitest.MustRun(t, "confirm-restore", "--yes", "--old-key-safe")
		clitest.Until(t, "Ann's new secret to work", func() error { return listBuckets(t, o.Cluster, "ann", "a-new-secret") })
		o.wantMount(o.path("pc"), false)
		if listBuckets(t, o.Cluster, admin, adminsSecret) == nil {
			t.Error("the old administrator's secret works")
		}
	})
}

func TestRestoreOnTwoMachinesNeedsOneCopiedFile(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		o := openOffice(t)
		clitest.MustRun(t, "backups", "create", o.path("repo"))
		o.burn(2)
		restore := []string{"restore", o.path("repo"), "--recovery-key", o.path("recovery.key")}
		clitest.WantOutput(t, false, "lack the master keys of the old cluster: "+testserver.Name(1), restore...)
		masters := clitest.ReadFile(t, filepath.Join(o.Dir(0), credential.RestoredMasterKeyFile))
		clitest.WriteFile(t, filepath.Join(o.Dir(1), credential.RestoredMasterKeyFile), masters)
		clitest.MustRun(t, restore...)
		clitest.WantOutput(t, true, "^"+payslip+"$", "get", "docs/payslip")
		clitest.WantOutput(t, true, "on the other machines", "confirm-restore", "--yes", "--old-key-safe")
		o.wantMount(o.path("pc"), true)
	})
}

func TestPlainBackupNeedsTheSavedClusterKey(t *testing.T) {
	for _, isSecondKey := range []bool{false, true} {
		t.Run(map[bool]string{false: "flag", true: "second key"}[isSecondKey], func(t *testing.T) {
			testmain.Slow(t)
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				o := openOffice(t)
				clitest.MustRun(t, "backups", "create", o.path("repo"), "--plain")
				oldKey := o.burn(1)
				clitest.WriteFile(t, filepath.Join(o.Dir(0), credential.RestoredMasterKeyFile), o.masters.Text())
				if key := filepath.Join(o.Dir(0), credential.KeyFile); isSecondKey {
					clitest.MustRun(t, "cluster-key", "add", "--key", key, "--old-key", oldKey)
					clitest.MustRun(t, "restore", o.path("repo"))
					clitest.MustRun(t, "cluster-key", "retire", "--key", key)
				} else {
					wrongKey := o.write("wrong.key", string(auth.Key{1}.Text()))
					clitest.WantOutput(t, true, "(?s)opens none.*credentials of mounts", "restore", o.path("repo"), "--old-key", wrongKey)
					clitest.MustRun(t, "cluster-key", "recover", "--old-key", oldKey)
				}
				o.wantMount(o.path("pc"), false)
				clitest.MustRun(t, "confirm-restore", "--yes", "--old-key-safe")
				o.wantMount(o.path("pc"), true)
				o.awaitAnn()
			})
		})
	}
}

func TestRefusedRestoreLeavesTheKeysAlone(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		o := openOffice(t)
		clitest.MustRun(t, "backups", "create", o.path("repo"))
		o.burn(1)
		restore := []string{"restore", o.path("repo"), "--recovery-key", o.path("recovery.key")}
		clitest.MustRun(t, append(slices.Clip(restore), "--dry-run")...)
		clitest.MustRun(t, "put", "other/object", o.path("payslip"))
		clitest.WantOutput(t, false, "not empty", restore...)
		if _, err := os.Lstat(filepath.Join(o.Dir(0), credential.RestoredMasterKeyFile)); err == nil {
			t.Error("the node has got the master keys")
		}
	})
}

func TestBackupRecoversTheKeysOfAdoptedDisks(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		o := openOffice(t)
		clitest.MustRun(t, "backups", "create", o.path("repo"))
		lost, masters := loseSystemDisk(t, o.Cluster, 0), o.masters
		recover := []string{"cluster-key", "recover", o.path("repo"), "--recovery-key", o.path("recovery.key")}
		clitest.MustRun(t, append(slices.Clip(recover), "--out", o.path("keys"))...)
		for name, want := range map[string][]byte{credential.KeyFile: clitest.ReadFile(t, filepath.Join(lost, credential.KeyFile)), credential.MasterKeyFile: masters.Text()} {
			if !slices.Equal(clitest.ReadFile(t, o.path("keys/"+name)), want) {
				t.Errorf("the recovered %s differs from the original", name)
			}
		}

		o.masters = nil
		mustSucceed(t, o.StartWith(0, container.Flags{Adopts: true}))
		clitest.WantOutput(t, false, "recovery-key create", "backups", "create", o.path("repo"))
		clitest.MustRun(t, recover...)
		clitest.WantOutput(t, true, "^"+payslip+"$", "get", "docs/payslip")
		clitest.MustRun(t, "backups", "create", o.path("repo"))
		clitest.MustRun(t, "confirm-restore", "--yes", "--old-key-safe")
		o.wantMount(o.path("pc"), true)
		o.wantMount(o.path("fired"), false)
	})
}
