package clustercmd_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/cryptrepo"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/recoverykey"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
	"github.com/foci-store/foci/internal/transport/auth"
)

// sealingServer is a new server with a master key file, whose recovery key is not confirmed yet.
type sealingServer struct {
	*testserver.Cluster
	t                                           *testing.T
	recoveryKey, clusterKey, masterKey, backups string
}

func startSealing(t *testing.T) *sealingServer {
	t.Helper()
	dir := t.TempDir()
	s := &sealingServer{t: t, masterKey: filepath.Join(dir, credential.MasterKeyFile), backups: filepath.Join(dir, "backups")}
	clitest.WriteFile(t, s.masterKey, keyring.NewFile(keyring.Default))
	s.Cluster = testserver.Start(t, testserver.Config{Settings: func(_ int, c *settings.Node) { c.Encryption.MasterKeyFile = s.masterKey }})
	s.recoveryKey, s.clusterKey = filepath.Join(s.Dir(0), recoverykey.File), filepath.Join(s.Dir(0), credential.KeyFile)
	clitest.Setenv(t, "FOCI_REMOTE", s.Addrs[0])
	clitest.Setenv(t, "FOCI_CREDENTIAL", s.Credential())
	return s
}

func (s *sealingServer) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *sealingServer) put(bucket, key, text string) {
	s.t.Helper()
	session := client.Hosted(s.Nodes[0].Peer()).Session(client.SessionOptions{})
	_, err := session.Put(s.t.Context(), foci.Name{Bucket: bucket, Key: key}, strings.NewReader(text), int64(len(text)), client.PutOptions{})
	s.check(err)
}

// storedFiles returns the content of the repository's files by their paths.
func (s *sealingServer) storedFiles() map[string][]byte {
	all := map[string][]byte{}
	s.check(filepath.WalkDir(s.backups, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			all[path] = clitest.ReadFile(s.t, path)
		}
		return err
	}))
	return all
}

// unseal returns the keys of each backup, oldest first.
func (s *sealingServer) unseal(recoveryKey string) (all []*cryptrepo.Keys) {
	s.t.Helper()
	key, err := recoverykey.Load(recoveryKey)
	s.check(err)
	r, err := cryptrepo.Open(s.t.Context(), repo.Directory(s.backups), cryptrepo.Access{Key: key})
	s.check(err)
	backups, err := repo.List(s.t.Context(), r)
	s.check(err)
	for _, b := range backups {
		keys, err := r.Keys(s.t.Context(), b.ID)
		s.check(err)
		all = append(all, keys)
	}
	return all
}

func (s *sealingServer) signingKey() auth.Key {
	key, err := auth.LoadKey(files.OS(), s.clusterKey)
	s.check(err)
	return key
}

func TestEncryptedBackupNeedsAConfirmedKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startSealing(t)
		key, err := recoverykey.Load(s.recoveryKey)
		s.check(err)
		clitest.WantOutput(t, false, "not confirmed.*foci recovery-key confirm", "backups", "create", s.backups)
		clitest.WantOutput(t, false, "last 8 characters", "recovery-key", "confirm")
		clitest.WantOutput(t, false, "last 8 characters", "recovery-key", "confirm", key.Ending()[1:])
		clitest.WantOutput(t, false, "not the last characters", "recovery-key", "confirm", "BBBBBBBB")
		clitest.WantOutput(t, true, recoverykey.Abbreviate(key.Recipient())+" is not confirmed", "recovery-key", "show")
		clitest.WantOutput(t, true, "is confirmed", "recovery-key", "confirm", " "+strings.ToLower(key.Ending()))
		clitest.MustRun(t, "backups", "create", s.backups)

		// An administrator's credential does not replace the cluster key.
		other := filepath.Join(t.TempDir(), credential.KeyFile)
		clitest.WriteFile(t, other, auth.Key{1}.Text())
		clitest.WantOutput(t, false, "add --replace", "recovery-key", "create")
		clitest.WantOutput(t, false, "only a holder of this cluster's key", "recovery-key", "create", "--replace", "--key", other)
		clitest.WantOutput(t, true, recoverykey.Abbreviate(key.Recipient())+" is confirmed", "recovery-key", "show")

		clitest.WantOutput(t, true, "complete", "backups", "ls", s.backups)
		for rights, refusal := range map[string]string{"*=rw": "admin", "admin": "read all buckets"} {
			limited := authtest.File(t, authtest.Authority(t, s.signingKey()), "limited", rights)
			clitest.WantOutput(t, false, refusal, "backups", "ls", s.backups, "--credential", limited)
		}
		s.check(s.Stop(0))
		clitest.WantOutput(t, false, "encrypted.*--recovery-key FILE", "backups", "ls", s.backups)
		clitest.WantOutput(t, false, "not the key itself", "backups", "ls", s.backups, "--recovery-key", string(key.Text()))
		clitest.Setenv(t, "FOCI_RECOVERY_KEY", s.recoveryKey)
		clitest.WantOutput(t, true, "complete", "backups", "ls", s.backups)
	})
}

func TestEncryptedRepositoryRevealsNothing(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startSealing(t)
		s.ConfirmRecoveryKey()
		clitest.MustRun(t, "fs", "create", "tax-returns")
		clitest.MustRun(t, "user", "add", "whistleblower")
		clitest.MustRun(t, "bucket", "create", "payroll", "--encrypt")
		s.put("payroll", "salaries.csv", "the director earns most")
		s.put("diaries", "january.txt", "nobody reads this page")
		clitest.MustRun(t, "backups", "create", s.backups)

		secrets := []string{"tax-returns", "whistleblower", "payroll", "salaries.csv", "director earns", "diaries", "january.txt", "nobody reads"}
		clusterKey := s.signingKey()
		secrets = append(secrets, string(clusterKey[:]))
		for _, file := range []string{s.recoveryKey, s.clusterKey, s.masterKey} {
			words := strings.Fields(string(clitest.ReadFile(t, file)))
			secrets = append(secrets, words[len(words)-1])
		}
		for path, content := range s.storedFiles() {
			for i, secret := range secrets {
				if strings.Contains(path[len(s.backups):], secret) || bytes.Contains(content, []byte(secret)) {
					t.Errorf("%s reveals secret %d", path, i)
				}
			}
		}
		keys := s.unseal(s.recoveryKey)[0]
		if !slices.Equal(keys.Cluster, []auth.Key{clusterKey}) || len(keys.Masters.List()) != 1 {
			t.Error("the recovery key does not unseal the cluster's keys")
		}
	})
}

func TestChangedFileOfEncryptedRepositoryIsNoticed(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startSealing(t)
		s.ConfirmRecoveryKey()
		s.put("docs", "a", "content")
		clitest.MustRun(t, "backups", "create", s.backups, "--bucket", "docs")
		s.check(s.Stop(0))
		clitest.Setenv(t, "FOCI_RECOVERY_KEY", s.recoveryKey)
		stored := s.storedFiles()
		delete(stored, filepath.Join(s.backups, repo.MarkerName))
		wantNoticed := func(path string, content []byte) {
			t.Helper()
			clitest.WriteFile(t, path, content)
			if status, out, _ := clitest.Run(t, "backups", "verify", s.backups); status == 0 {
				t.Errorf("a change of %s is not noticed: %s", path, out)
			}
			clitest.WriteFile(t, path, stored[path])
		}
		for path, content := range stored {
			flipped := slices.Clone(content)
			flipped[len(flipped)/2] ^= 1
			wantNoticed(path, flipped)
			if manifest, ok := strings.CutSuffix(path, ".copy"); ok && filepath.Dir(path) != s.backups {
				wantNoticed(path, stored[manifest+".json"]) // The two files have the same plain text.
			}
		}
		clitest.MustRun(t, "backups", "verify", s.backups)
	})
}

func TestBackupReplacesDamagedKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startSealing(t)
		s.ConfirmRecoveryKey()
		clitest.MustRun(t, "backups", "create", s.backups)
		for path := range s.storedFiles() {
			if strings.HasSuffix(path, ".age") || strings.HasSuffix(path, cryptrepo.HeaderPrefix+".json") {
				clitest.WriteFile(t, path, []byte("damaged"))
			}
		}
		clitest.WantOutput(t, false, "belongs to the backup's keys", "backups", "verify", s.backups)
		clitest.MustRun(t, "backups", "create", s.backups)
		clitest.MustRun(t, "backups", "verify", s.backups)
	})
}

func TestDamageOfEncryptedRepositoryStaysLocal(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startSealing(t)
		s.ConfirmRecoveryKey()
		const objects, size = 64, 60 << 10
		for i := range objects {
			s.put("docs", fmt.Sprint(i), strings.Repeat("x", size))
		}
		clitest.MustRun(t, "backups", "create", s.backups)
		restored := func(bucket string) int {
			clitest.Run(t, "restore", s.backups, "--recovery-key", s.recoveryKey, "--bucket", "docs", "--as", bucket)
			out, _ := clitest.MustRun(t, "ls", bucket, "--json")
			return strings.Count(out, "\n")
		}

		var largest string
		stored := s.storedFiles()
		for path, content := range stored {
			if len(content) > len(stored[largest]) {
				largest = path
			}
			if !strings.HasSuffix(path, cryptrepo.HeaderPrefix+".copy") {
				flipped := slices.Clone(content)
				flipped[len(flipped)/2] ^= 1
				clitest.WriteFile(t, path, flipped)
			}
		}
		if n := restored("one-bit"); n != objects {
			t.Errorf("with a flipped bit in each file, the restore brings back %d of %d objects", n, objects)
		}

		clear(stored[largest][100:200])
		clitest.WriteFile(t, largest, stored[largest])
		if n := restored("one-block"); n == objects || n < objects-2 {
			t.Errorf("with a damaged block in a pack of %d bytes, the restore brings back %d of %d objects", len(stored[largest]), n, objects)
		}
	})
}

func TestBackupsFollowRotatedKeys(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startSealing(t)
		s.ConfirmRecoveryKey()
		clitest.MustRun(t, "bucket", "create", "payroll", "--encrypt")
		clitest.MustRun(t, "backups", "create", s.backups)
		oldClusterKey, oldRecoveryKey := s.signingKey(), filepath.Join(t.TempDir(), "old.key")
		clitest.WriteFile(t, oldRecoveryKey, clitest.ReadFile(t, s.recoveryKey))

		for _, step := range []string{"add", "promote", "retire"} {
			clitest.MustRun(t, "cluster-key", step, "--key", s.clusterKey)
		}
		next := keyring.NewFile(keyring.Default)
		clitest.WriteFile(t, s.masterKey, append(slices.Clip(next), clitest.ReadFile(t, s.masterKey)...))
		clitest.MustRun(t, "master-key", "rotate")
		clitest.WriteFile(t, s.masterKey, next)
		s.check(s.Stop(0))
		s.check(s.Start(0))
		clitest.MustRun(t, "backups", "create", s.backups)
		keys := s.unseal(s.recoveryKey)
		if !slices.Equal(keys[0].Cluster, []auth.Key{oldClusterKey}) || !slices.Equal(keys[1].Cluster, []auth.Key{s.signingKey()}) {
			t.Error("a backup does not have the cluster key of its time")
		}
		clitest.MustRun(t, "backups", "rm", s.backups, "--keep", "1")
		if keys := s.unseal(s.recoveryKey)[0]; len(keys.Masters.List()) != 2 || !slices.Equal(keys.Older, []auth.Key{oldClusterKey}) {
			t.Error("the repository has lost the keys that the node has lost")
		}

		clitest.WantOutput(t, true, "keep the old key", "recovery-key", "create", "--replace", "--key", s.clusterKey)
		clitest.WantOutput(t, false, "not confirmed", "backups", "create", s.backups)
		clitest.WantOutput(t, false, "not the last characters", "recovery-key", "confirm", "--recovery-key", oldRecoveryKey)
		clitest.MustRun(t, "recovery-key", "confirm", "--recovery-key", s.recoveryKey)
		clitest.WantOutput(t, false, "does not open this repository", "backups", "ls", s.backups, "--recovery-key", s.recoveryKey)
		for _, step := range []string{"add", "promote", "retire"} {
			clitest.MustRun(t, "cluster-key", step, "--key", s.clusterKey)
		}
		clitest.WantOutput(t, true, "incremental", "backups", "create", s.backups)
		if !slices.Equal(s.unseal(s.recoveryKey)[1].Cluster, []auth.Key{s.signingKey()}) {
			t.Error("the new recovery key does not unseal the present cluster key")
		}
		for _, keys := range s.unseal(oldRecoveryKey) {
			if slices.Contains(slices.Concat(keys.Cluster, keys.Older), s.signingKey()) {
				t.Error("the replaced recovery key unseals a later cluster key")
			}
		}
	})
}

func TestReplacedRepositoryIsRefused(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		other, plain := startSealing(t), filepath.Join(t.TempDir(), "plain")
		clitest.MustRun(t, "backups", "create", plain, "--plain")
		clitest.MustRun(t, "backups", "create", plain) // An existing plain repository keeps working.
		if _, err := os.Stat(filepath.Join(plain, "keys")); err == nil {
			t.Error("a plain repository holds keys")
		}
		other.ConfirmRecoveryKey()
		clitest.MustRun(t, "backups", "create", other.backups)
		clitest.WantOutput(t, false, "omit --plain", "backups", "create", other.backups, "--plain")

		// The plain repository has backups of this cluster, but the cluster knows that the location was encrypted.
		aside := other.backups + ".aside"
		other.check(errors.Join(os.Rename(other.backups, aside), os.Rename(plain, other.backups)))
		clitest.WantOutput(t, false, "a plain repository has taken its place", "backups", "create", other.backups)
		other.check(errors.Join(os.Rename(other.backups, plain), os.Rename(aside, other.backups)))

		s := startSealing(t)
		s.ConfirmRecoveryKey()
		clitest.WantOutput(t, false, "not encrypted, and has no backup of this cluster", "backups", "create", plain)
		clitest.WantOutput(t, false, "not encrypted", "restore", plain, "--recovery-key", s.recoveryKey)
		clitest.WantOutput(t, false, "has never had", "backups", "create", other.backups)
		clitest.WantOutput(t, false, "does not open this repository", "restore", other.backups, "--recovery-key", s.recoveryKey)

		// Two clusters share a repository if they share the recovery key.
		clitest.MustRun(t, "recovery-key", "create", "--replace", "--from", other.recoveryKey, "--key", s.clusterKey)
		clitest.MustRun(t, "backups", "create", other.backups)
		if keys := other.unseal(other.recoveryKey); keys[0].Cluster[0] != other.signingKey() || keys[1].Cluster[0] != s.signingKey() {
			t.Error("a backup has the key of the other cluster")
		}
	})
}

func TestRestoredClusterContinuesAllRepositories(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		lost, older := startSealing(t), filepath.Join(t.TempDir(), "older")
		lost.ConfirmRecoveryKey()
		lost.put("docs", "a", "content")
		clitest.MustRun(t, "backups", "create", older)
		clitest.MustRun(t, "recovery-key", "create", "--replace", "--key", lost.clusterKey)
		lost.ConfirmRecoveryKey()
		clitest.MustRun(t, "backups", "create", lost.backups)
		lost.check(lost.Stop(0))

		s := startSealing(t)
		clitest.MustRun(t, "restore", lost.backups, "--recovery-key", lost.recoveryKey)
		if _, err := os.Stat(s.recoveryKey); err == nil {
			t.Error("the new server keeps the file of a recovery key that it does not use")
		}
		for _, s.backups = range []string{lost.backups, older} {
			clitest.MustRun(t, "backups", "create", s.backups)
			if keys := s.unseal(lost.recoveryKey); keys[len(keys)-1].Cluster[0] != s.signingKey() {
				t.Errorf("the new backup in %s lacks the new cluster key", s.backups)
			}
		}
	})
}

func TestClassicRecoveryKeyAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startSealing(t)
		//lint:ignore SA1019 Release 0.9.0 has created such keys.
		classic, err := age.GenerateX25519Identity()
		s.check(err)
		old := filepath.Join(t.TempDir(), "old.key")
		clitest.WriteFile(t, old, []byte(classic.String()))
		clitest.MustRun(t, "recovery-key", "create", "--replace", "--from", old, "--key", s.clusterKey)
		clitest.MustRun(t, "backups", "create", s.backups)
		clitest.MustRun(t, "backups", "verify", s.backups, "--recovery-key", old)
		clitest.WantOutput(t, true, "X25519(?s:.*)recovery-key(?s:.*)--replace", "doctor")

		clitest.MustRun(t, "recovery-key", "create", "--replace", "--key", s.clusterKey)
		clitest.MustRun(t, "recovery-key", "confirm", "--recovery-key", s.recoveryKey)
		clitest.MustRun(t, "backups", "create", s.backups)
		clitest.MustRun(t, "backups", "verify", s.backups, "--recovery-key", s.recoveryKey)
		if out, _ := clitest.MustRun(t, "doctor", "--json"); strings.Contains(out, string(doctor.RecoveryKeyClassic)) {
			t.Errorf("the note remains: %s", out)
		}
	})
}
