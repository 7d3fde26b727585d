package explorer

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// maxBackups is the number of backups that the end of a life restores.
const maxBackups = 2

// backup is a backup that Foci has reported as complete.
type backup struct {
	location, id string
	window       window
	// clusterKey is the file with the cluster key of that time, which the restore of a plain repository needs.
	clusterKey   string
	revokedUsers []string   // revokedUsers had been revoked when the backup began.
	snapshots    []snapshot // snapshots had been taken when the backup began.
}

func (l *life) repository() string { return filepath.Join(l.dir, "repository") }

// withKind adds the flag for a plain repository to a command that may create a repository.
func (l *life) withKind(args ...string) []string {
	if l.plan.uses("plain-backups") {
		return append(args, "--plain")
	}
	return args
}

// reading returns a command that reads a backup, with the recovery key if the repository needs that key.
func (l *life) reading(b backup, args ...string) []string {
	args = append(args, "--backup", b.id)
	if l.plan.uses("plain-backups") {
		return args
	}
	return append(args, "--recovery-key", l.site.recoveryKey())
}

// backUp adds a backup to the life's repository while clients are working.
func (l *life) backUp(r *rand.Rand) {
	create := func() error {
		l.busy(r)
		from := now()
		if err := l.site.run(l.withKind("backups", "create", l.repository(), "--timeout", commandLimit.String())...); err != nil {
			return err
		}
		l.backups = append(l.backups, l.newestBackup(l.repository(), from))
		time.Sleep(time.Second) // The listing is sorted by the second in which the backups began.
		return nil
	}
	// The backup of a file system has to write. A backup also reads a removed bucket, whose only replica foci status ignores;
	// see TestBackupSavesALateWriteToARemovedBucket in package server.
	if l.plan.uses("files") && l.fullDisks.Load() > 0 || slices.ContainsFunc(l.churned, func(b *churned) bool { return b.hadOneReplica.Load() }) {
		_ = create()
		return
	}
	_ = l.demand("backup", create) // Without quorums, the backup may fail.
}

// newestBackup returns the backup that a command has just finished. That command has begun at the given time.
func (l *life) newestBackup(location string, from int64) backup {
	w := window{from, now()}
	all, err := query[struct{ Backup, State string }](l.site, "backups", "ls", location)
	l.require("backup", err)
	for _, b := range slices.Backward(all) {
		if b.State == "complete" {
			return backup{location, b.Backup, w, l.site.key(), slices.Clone(l.revokedUsers), slices.Clone(l.snapshots)}
		}
	}
	l.fail("backup", "the command has succeeded, but %s has only %v", location, all)
	return backup{}
}

// addStore defines the destination at which the second cluster is an S3 store.
func (l *life) addStore(s *site) error {
	keys := filepath.Join(l.dir, "store.keys")
	must(os.WriteFile(keys, []byte(clientUser+"\n"+secretKey+"\n"), 0o600))
	return s.run("destination", "add", "store", "s3", "http://"+l.secondSite().machines[0].ip+":9000", "--secret", keys)
}

func isInStore(location string) bool { return strings.HasPrefix(location, "dest://") }

// scheduleBackups lets the cluster back itself up, to a disk of its only machine or to the second cluster. The end of the
// life restores a last run.
func (l *life) scheduleBackups(r *rand.Rand) {
	location := "dest://store/backups"
	if len(l.site.machines) == 1 && !l.plan.has("add-machine") && r.IntN(2) == 0 {
		location = filepath.Join(l.dir, "scheduled")
	}
	if isInStore(location) && l.addStore(l.site) != nil { // The destination may exist already.
		return
	}
	l.busy(r)
	if l.site.run(l.withKind("backups", "schedule", "add", "often", location, "--every", "2m", "--keep-last", "2")...) != nil {
		return
	}
	l.finalChecks = append(l.finalChecks, func(*machine) error {
		from := now()
		l.require("backup", l.site.run("backups", "schedule", "run", "often", "--timeout", backupLimit.String()))
		l.require("backup", l.site.run("backups", "schedule", "pause", "often"))
		l.checkBackup(r, l.newestBackup(location, from))
		return nil
	})
}

// checkBackup restores a backup into a new cluster, as after a fire.
func (l *life) checkBackup(r *rand.Rand, b backup) {
	s := l.newSite("restored", l.site.network)
	s.lacksMasterKeys = !l.plan.uses("plain-backups")
	s.found([]int64{spareSize}, "")
	defer s.shutDown()
	if isInStore(b.location) {
		l.require("setup", l.addStore(s))
	} else {
		l.checkExtracted(b, pick(r, l.buckets))
	}
	m := s.machines[0]
	restore := l.reading(b, "restore", b.location, "--dir", m.system.dir)
	if l.plan.uses("plain-backups") {
		restore = append(restore, "--old-key", b.clusterKey)
	}
	l.require("restore", s.run(restore...))
	if l.tryUser(r, m, clientUser) {
		l.fail("access", "a restored user has access before the confirmation")
	}
	l.require("restore", s.run("confirm-restore", "--yes", "--old-key-safe", "--dir", m.system.dir))
	time.Sleep(revokeTime) // The gateway has cached the refusal.
	for _, user := range b.revokedUsers {
		if l.tryUser(r, m, user) {
			l.fail("access", "the restored cluster accepts the revoked user %s", user)
		}
	}
	for _, original := range l.buckets {
		l.require("restore", l.checkCopy("restore", m, original.Name, original, b.window))
	}
	l.require("restore", s.checkFiles("restore", b.window, b.snapshots))
}

// checkExtracted copies a bucket from a backup to local files.
func (l *life) checkExtracted(b backup, original *bucket) {
	encrypts := func(b *bucket) bool { return b.gainsEncryption.Load() || slices.Contains(b.Flags, "--encrypt") }
	if l.plan.uses("plain-backups") && slices.ContainsFunc(l.buckets, encrypts) {
		return // The explorer has no file with the master key, and a copy keeps the encryption of its source.
	}
	dir, err := os.MkdirTemp(l.dir, "extracted")
	must(err)
	defer os.RemoveAll(dir)
	l.require("restore", l.site.run(l.reading(b, "backups", "extract", b.location, original.Name, dir)...))
	got := inventory{current: map[string]string{}}
	for i := range keys {
		if content, err := os.ReadFile(filepath.Join(dir, keyName(i))); err == nil {
			got.current[keyName(i)] = l.valueOf(original.path(keyName(i)), content)
		}
	}
	l.require("restore", l.model.checkInventory(original.Name, got, b.window))
}

// restoreBucket restores a bucket beside its original in the cluster under test. It may then give that copy the current
// content of another backup.
func (l *life) restoreBucket(r *rand.Rand) {
	if len(l.backups) == 0 {
		return
	}
	b, original, name := pick(r, l.backups), pick(r, l.buckets), fmt.Sprint("restored-", r.Uint32())
	restore := func(b backup, flags ...string) error {
		l.busy(r)
		l.changed()
		args := []string{"restore", b.location, "--backup", b.id, "--bucket", original.Name, "--as", name, "--no-locks"}
		return l.site.run(append(args, flags...)...)
	}
	l.otherBuckets = append(l.otherBuckets, name)
	// A new bucket needs the keepers, and may need all nodes, so the restore can be refused despite the quorums.
	if restore(b) != nil {
		return
	}
	other := pick(r, l.backups)
	switch {
	case other.id == b.id:
		l.finalChecks = append(l.finalChecks, func(m *machine) error { return l.checkCopy("restore", m, name, original, b.window) })
	case restore(other, "--overwrite", "--delete", "--yes") == nil:
		l.finalChecks = append(l.finalChecks, func(m *machine) error { return l.checkCurrent("restore", m, name, original, other.window) })
	}
}
