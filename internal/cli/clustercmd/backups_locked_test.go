package clustercmd_test

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
)

const (
	vaultRepository = "dest://vault/vault/site"
	vaultRetention  = 4 * 24 * time.Hour
)

// vault is a second Foci whose bucket "vault" has a default retention. The test's commands reach the cluster that is
// backed up, whose destination "vault" has a key pair with the built-in policy backup.
type vault struct {
	t           *testing.T
	store, site *testserver.Cluster
	keys        string // keys is the file with the key pair.
}

func startVault(t *testing.T, mode minio.RetentionMode) *vault {
	v := &vault{t: t, store: clitest.StartServers(t, 1), keys: filepath.Join(t.TempDir(), "keys")}
	succeed(t, v.store.S3(0).MakeBucket(t.Context(), "vault", minio.MakeBucketOptions{ObjectLocking: true}))
	v.setDefault(mode, vaultRetention)
	out, _ := clitest.MustRun(t, "user", "add", "site", "--policy", "backup")
	pair := strings.Fields(out)
	clitest.WriteFile(t, v.keys, []byte(pair[1]+"\n"+pair[3]+"\n"))
	bubble.Sleep(time.Minute) // The gateway learns of the user.
	v.site = clitest.StartServers(t, 1)
	clitest.MustRun(t, "destination", "add", "vault", "s3", v.store.S3URL(0), "--secret", v.keys, "--ca", v.store.S3CA())
	putText(t, "docs/first", "the first object")
	return v
}

func (v *vault) setDefault(mode minio.RetentionMode, retention time.Duration) {
	days := uint(retention / (24 * time.Hour))
	succeed(v.t, v.store.S3(0).SetObjectLockConfig(v.t.Context(), "vault", &mode, &days, new(minio.Days)))
}

// deny replaces the bucket's policy with one Deny statement, or removes the policy if the action is empty.
func (v *vault) deny(action, condition string) {
	policy := ""
	if action != "" {
		policy = fmt.Sprintf(`{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Principal": "*", "Action": %q,
			"Resource": ["arn:aws:s3:::vault", "arn:aws:s3:::vault/*"]%s}]}`, action, condition)
	}
	succeed(v.t, v.store.S3(0).SetBucketPolicy(v.t.Context(), "vault", policy))
	bubble.Sleep(time.Minute)
}

// pass lets time pass while both servers are off, which costs no CPU time.
func (v *vault) pass(d time.Duration) {
	succeed(v.t, v.site.Stop(0))
	succeed(v.t, v.store.Stop(0))
	bubble.Sleep(d)
	succeed(v.t, v.store.Start(0))
	succeed(v.t, v.site.Start(0))
}

// vaultLock is the lock of a file's current version.
type vaultLock struct {
	mode  minio.RetentionMode
	until time.Time
}

// locks returns the locks of the current files by their keys.
func (v *vault) locks() map[string]vaultLock {
	all, s3 := map[string]vaultLock{}, v.store.S3(0)
	for o := range s3.ListObjectsIter(v.t.Context(), "vault", minio.ListObjectsOptions{Recursive: true}) {
		succeed(v.t, o.Err)
		mode, until, err := s3.GetObjectRetention(v.t.Context(), "vault", o.Key, "")
		succeed(v.t, err)
		all[o.Key] = vaultLock{*mode, *until}
	}
	return all
}

// destroy deletes every version that the store lets its administrator delete, and hides the other versions.
func (v *vault) destroy() (destroyed int) {
	ctx, s3 := v.t.Context(), v.store.S3(0)
	for o := range s3.ListObjectsIter(ctx, "vault", minio.ListObjectsOptions{Recursive: true, WithVersions: true}) {
		succeed(v.t, o.Err)
		if s3.RemoveObject(ctx, "vault", o.Key, minio.RemoveObjectOptions{VersionID: o.VersionID}) == nil {
			destroyed++
		} else {
			succeed(v.t, s3.RemoveObject(ctx, "vault", o.Key, minio.RemoveObjectOptions{}))
		}
	}
	return destroyed
}

// vaultStatus holds the fields of foci backups status that the tests need.
type vaultStatus struct {
	State       string
	LockedUntil time.Time `json:"locked_until"`
}

func (v *vault) status() (s vaultStatus) {
	out, _ := clitest.MustRun(v.t, "backups", "status", "--json")
	succeed(v.t, json.Unmarshal([]byte(out), &s))
	return s
}

// TestNewestBackupStaysLocked makes backups for three retention periods. The newest backup then survives the deletion
// of every unlocked version, shortly before one more period has passed.
func TestNewestBackupStaysLocked(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		v := startVault(t, minio.Compliance)
		const pause = 16 * time.Hour
		var began time.Time
		var before map[string]vaultLock
		extensions, runs := 0, int(3*vaultRetention/pause)+1
		for run := range runs {
			if run > 0 {
				v.pass(pause)
			}
			putText(t, fmt.Sprint("docs/", run), fmt.Sprint("content ", run))
			began = time.Now().Truncate(time.Second)
			clitest.MustRun(t, "backups", "create", vaultRepository)
			if s := v.status(); s.State != "ok" || s.LockedUntil.Before(began.Add(vaultRetention)) {
				t.Fatalf("run %d at %v: the status is %+v", run, began, s)
			}
			locks := v.locks()
			for key, l := range locks {
				if l.mode != minio.Compliance || l.until.Before(before[key].until) || time.Until(l.until) > vaultRetention*5/4 {
					t.Fatalf("run %d at %v: the lock of %s has changed from %v to %v", run, began, key, before[key], l)
				}
			}
			for key, l := range before {
				if strings.HasSuffix(key, ".pack") && !locks[key].until.Equal(l.until) {
					extensions++
					break
				}
			}
			before = locks
		}
		if extensions > runs/2+1 {
			t.Errorf("%d of %d runs have extended the locks of earlier packs", extensions, runs)
		}

		v.pass(time.Until(began.Add(vaultRetention - time.Hour)))
		if v.destroy() == 0 {
			t.Error("the locks of the old backups have not ended")
		}
		_, _, hint := clitest.Run(t, "backups", "ls", vaultRepository)
		asOf := regexp.MustCompile(`--as-of (\S+Z)`).FindStringSubmatch(hint)
		if asOf == nil {
			t.Fatalf("the error suggests no time: %s", hint)
		}
		from := []string{"s3://vault/site", "--endpoint", v.store.S3URL(0), "--secret", v.keys, "--ca", v.store.S3CA(), "--as-of", asOf[1], "--recovery-key", v.site.ConfirmRecoveryKey()}
		clitest.MustRun(t, append([]string{"backups", "verify"}, from...)...)
		clitest.WantOutput(t, false, `in the future`, "backups", "ls", vaultRepository, "--as-of", "2099-01-01")
		clitest.WantOutput(t, false, `choose a time after the first backup`, "backups", "ls", vaultRepository, "--as-of", "2020-01-01")
		clitest.WantOutput(t, false, `only to an S3 store`, "backups", "ls", t.TempDir(), "--as-of", asOf[1])
		clitest.StartServers(t, 1)
		clitest.MustRun(t, append([]string{"restore"}, from...)...)
		clitest.WantOutput(t, true, `^the first object$`, "get", "docs/first")
		for run := range runs {
			clitest.WantOutput(t, true, fmt.Sprintf(`^content %d$`, run), "get", fmt.Sprint("docs/", run))
		}
	})
}

// A change of the bucket's default applies at the next backup, and never shortens or weakens a lock.
func TestLocksFollowTheBucketsDefault(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		v := startVault(t, minio.Governance)
		const day = 24 * time.Hour
		want := func(mode minio.RetentionMode, least, most time.Duration) {
			t.Helper()
			clitest.MustRun(t, "backups", "create", vaultRepository)
			l := v.locks()["site/foci-encryption.json"]
			if left := time.Until(l.until); l.mode != mode || left < least-time.Minute || left > most || v.status().State != "ok" {
				t.Fatalf("the lock is %v at %v, want %s for %v to %v; the status is %+v", l, time.Now(), mode, least, most, v.status())
			}
		}
		want(minio.Governance, 4*day, 5*day)
		v.pass(6 * day)
		v.setDefault(minio.Compliance, 8*day)
		want(minio.Compliance, 8*day, 10*day)
		v.setDefault(minio.Governance, day)
		want(minio.Compliance, 8*day, 10*day)
		v.setDefault(minio.Governance, 20*day)
		v.deny("s3:PutObjectRetention", `, "Condition": {"NumericGreaterThan": {"s3:object-lock-remaining-retention-days": "20"}}`)
		want(minio.Compliance, 20*day, 20*day)
	})
}

func TestUnlockedBackupAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		v := startVault(t, minio.Compliance)
		v.deny("s3:PutObjectRetention", "")
		clitest.MustRun(t, "backups", "create", vaultRepository)
		for _, right := range []string{"s3:PutObjectRetention", "s3:GetBucketObjectLockConfiguration"} {
			v.deny(right, "")
			if _, warning := clitest.MustRun(t, "backups", "create", vaultRepository); !strings.Contains(warning, right) {
				t.Errorf("without %s, the command warns %q", right, warning)
			}
			clitest.WantOutput(t, true, `(?s) unlocked .*`+right, "backups", "status")
			if _, out, _ := clitest.Run(t, "doctor", "--json"); !strings.Contains(out, `"backup-unlocked"`) {
				t.Errorf("without %s, foci doctor prints %s", right, out)
			}
		}
		v.deny("", "")
		clitest.MustRun(t, "backups", "create", vaultRepository)
		clitest.WantOutput(t, true, `(?s) ok .*locked until`, "backups", "status")
		clitest.WantOutput(t, true, `locked until`, "status")
	})
}

func TestBackupsWithoutTheRightToDelete(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		v := startVault(t, minio.Compliance)
		clitest.MustRun(t, "backups", "schedule", "add", "daily", vaultRepository, "--keep-last", "1")
		first := runSchedule(t)
		runSchedule(t)
		runSchedule(t)
		out, _ := clitest.MustRun(t, "backups", "status")
		if s := v.status(); s.State != "ok" || s.LockedUntil.IsZero() || strings.Count(out, "may not delete") != 1 {
			t.Errorf("the status is %+v:\n%s", s, out)
		}
		clitest.WantOutput(t, true, `"backup-never-removed"`, "status", "--json")
		clitest.MustRun(t, "backups", "verify", vaultRepository)
		clitest.WantOutput(t, false, `may not delete`, "backups", "rm", vaultRepository, first)
		out, warnings := clitest.MustRun(t, "backups", "ls", vaultRepository)
		if !regexp.MustCompile(first+` +complete`).MatchString(out) || strings.Contains(out, "unfinished") || warnings != "" {
			t.Errorf("the repository lists\n%s%s", out, warnings)
		}

		access, secret := v.store.Keys()
		clitest.WriteFile(t, v.keys, []byte(access+"\n"+secret))
		clitest.MustRun(t, "destination", "set", "vault", "--secret", v.keys)
		runSchedule(t)
		out, warnings = clitest.MustRun(t, "backups", "ls", vaultRepository)
		if status, _ := clitest.MustRun(t, "backups", "status"); strings.Count(out, "complete") != 1 || warnings != "" || strings.Contains(status, "delete") {
			t.Errorf("with the right to delete, the repository lists\n%s%sand the status is\n%s", out, warnings, status)
		}
	})
}

func TestGovernanceLocksUnderAComplianceDefaultAreReported(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		v := startVault(t, minio.Governance)
		clitest.MustRun(t, "backups", "create", vaultRepository)
		v.setDefault(minio.Compliance, vaultRetention)
		clitest.MustRun(t, "backups", "create", vaultRepository)
		clitest.WantOutput(t, true, `(?s) unlocked .*s3:BypassGovernanceRetention`, "backups", "status")

		clitest.MustRun(t, "user", "set", "site", "--rights", "admin,*=rw", "--remote", v.store.Addrs[0], "--credential", v.store.Credential())
		bubble.Sleep(time.Minute)
		clitest.MustRun(t, "backups", "create", vaultRepository)
		clitest.WantOutput(t, true, `(?s) ok .*compliance`, "backups", "status")
	})
}

func TestScheduleWritesOnlyNamesWithADot(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		v := startVault(t, minio.Compliance)
		const policy = `{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "NotResource": "arn:aws:s3:::vault/site/*.*"}]}`
		succeed(t, v.store.S3(0).SetBucketPolicy(t.Context(), "vault", policy))
		bubble.Sleep(time.Minute)
		clitest.MustRun(t, "backups", "schedule", "add", "daily", vaultRepository)
		runSchedule(t)
	})
}
