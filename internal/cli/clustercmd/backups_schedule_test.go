package clustercmd_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/server"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/s3fault"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/test/process"
)

const scheduledRepository = "dest://offsite/backups/site"

// offsite is a MinIO with the bucket "backups", which has a default retention, behind a proxy that injects faults.
type offsite struct {
	*s3fault.Proxy
	t      *testing.T
	secret string
	direct *minio.Client // direct bypasses the proxy.
}

func (o *offsite) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func startOffsite(t *testing.T) *offsite {
	store := process.StartMinIO(t)
	o := &offsite{s3fault.Start(t, store.URL), t, filepath.Join(t.TempDir(), "secret"), nil}
	clitest.WriteFile(t, o.secret, []byte(store.Secret()))
	direct, err := minio.New(store.Addr, &minio.Options{Creds: credentials.NewStaticV4(store.AccessKey, store.SecretKey, "")})
	o.must(err)
	o.direct = direct
	o.must(direct.MakeBucket(t.Context(), "backups", minio.MakeBucketOptions{ObjectLocking: true}))
	o.must(direct.SetObjectLockConfig(t.Context(), "backups", new(minio.Compliance), new(uint(1)), new(minio.Days)))
	return o
}

// startCluster starts a server that has the store as the destination "offsite". All such servers have the same keys.
// They run in real time, because MinIO is another process.
func (o *offsite) startCluster() (stop func(), own *client.Client) {
	site := newExpirySite(o.t)
	site.write("cluster.key", auth.Key{1}.Text())
	clitest.Setenv(o.t, "FOCI_CREDENTIAL", site.write("cluster.key.copy", auth.Key{1}.Text()))
	s, err := server.Start(o.t.Context(), server.Config{
		File: site.write("foci.toml", []byte("name = 'a'\nkey = 'cluster.key'\ndir = '.'\n")), Log: io.Discard,
		ChangeNode: func(cfg *node.Config) {
			cfg.MasterKeys, cfg.FS = testcluster.MasterKeys, testcluster.Unsynced(vfs.OS())
		},
	})
	o.must(err)
	own = client.Hosted(s.Node().Peer())
	stop = sync.OnceFunc(func() { o.must(errors.Join(own.Close(), s.Close())) })
	o.t.Cleanup(stop)
	clitest.MustRun(o.t, "destination", "add", "offsite", "s3", o.URL, "--secret", o.secret, "--region", "us-east-1")
	return stop, own
}

// startNode starts a node without background tasks, to which the test's commands connect.
func (o *offsite) startNode(change func(int, *node.Config)) {
	c := testcluster.StartInRealTime(o.t, testcluster.Config{Tables: testcluster.Nodes(1), Change: change})
	clitest.Setenv(o.t, "FOCI_REMOTE", c.Addrs[0])
}

// runSchedule runs the schedule "daily", and returns the ID of its backup.
func runSchedule(t *testing.T) string {
	t.Helper()
	out, _ := clitest.MustRun(t, "backups", "schedule", "run", "daily", "--json")
	var r struct{ Backup string }
	if err := json.Unmarshal([]byte(out), &r); err != nil || r.Backup == "" {
		t.Fatalf("the run prints %s: %v", out, err)
	}
	return r.Backup
}

// awaitBackupAdvice waits until the output of foci doctor matches a pattern.
func awaitBackupAdvice(t *testing.T, pattern string) {
	t.Helper()
	clitest.Until(t, "foci doctor reports "+pattern, func() error {
		if _, out, _ := clitest.Run(t, "doctor"); !regexp.MustCompile(pattern).MatchString(out) {
			return errors.New(out)
		}
		return nil
	})
}

// TestRestoreFromASchedule loses a cluster with an encrypted, locked bucket and a file system, and restores its scheduled backup.
func TestRestoreFromASchedule(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	const secret = "<secret>"
	o, ctx := startOffsite(t), t.Context()
	var leaked atomic.Bool
	o.Inject(s3fault.On(s3fault.Put), func(_ http.ResponseWriter, r *s3fault.Request) bool {
		body, _ := io.ReadAll(r.Body) // The store refuses a truncated body.
		r.Body = io.NopCloser(bytes.NewReader(body))
		if bytes.Contains(body, []byte(secret)) || bytes.Contains(body, []byte("minio-test-secret")) {
			leaked.Store(true)
		}
		return false
	})
	lose, own := o.startCluster()
	o.must(own.CreateBucket(ctx, "vault", client.BucketOptions{}))
	o.must(own.SetBucket(ctx, "vault", client.BucketSettings{
		Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}, Encryption: &client.Encryption{Key: client.DefaultKey},
	}))
	clitest.MustRun(t, "fs", "create", "home")
	clitest.WantOutput(t, true, `daily: backs up the whole cluster to \S+ every 24h, and keeps last 1`, "backups", "schedule", "add", "daily", scheduledRepository, "--keep-last", "1", "--plain")
	expired := runSchedule(t)

	report, lock := foci.Name{Bucket: "vault", Key: "report"}, client.ObjectLock{Mode: client.Compliance, RetainUntil: time.Now().Add(24 * time.Hour)}
	written, err := own.Session(client.SessionOptions{}).Put(ctx, report, strings.NewReader(secret), int64(len(secret)), client.PutOptions{Lock: lock})
	o.must(err)
	files, err := focifs.Open(ctx, own, "home", focifs.Options{})
	o.must(err)
	o.must(errors.Join(files.WriteFile("notes", []byte("my notes"), 0o600), files.Close()))
	runSchedule(t)
	listed, _ := clitest.MustRun(t, "backups", "ls", scheduledRepository)
	lose()
	last := regexp.MustCompile(`(\S+) +complete`).FindStringSubmatch(listed)
	if last == nil || strings.Contains(listed, expired) || leaked.Load() {
		t.Fatalf("a secret has leaked (%t), or backup %s has not been replaced:\n%s", leaked.Load(), expired, listed)
	}

	_, own = o.startCluster()
	clitest.MustRun(t, "restore", scheduledRepository)
	clitest.WantOutput(t, true, `^`+secret+`$`, "get", "vault/report")
	if got, err := own.Session(client.SessionOptions{}).ObjectLock(ctx, report, written.VersionID); err != nil || got.Mode != client.Compliance {
		t.Errorf("the restored lock is %+v: %v", got, err)
	}
	files, err = focifs.Open(ctx, own, "home", focifs.Options{})
	o.must(err)
	notes, err := files.ReadFile("notes")
	if o.must(errors.Join(err, files.Close())); string(notes) != "my notes" {
		t.Errorf("the restored file holds %q", notes)
	}
	awaitBackupAdvice(t, `foci jobs resume daily`)
	clitest.WantOutput(t, false, `the job is paused`, "backups", "schedule", "run", "daily")
	clitest.MustRun(t, "confirm-restore", "--yes", "--original-gone", "--skip", "job")
	clitest.MustRun(t, "jobs", "resume", "daily")
	runSchedule(t)
	clitest.WantOutput(t, true, `daily: removed`, "backups", "schedule", "rm", "daily")
	clitest.WantOutput(t, true, `(?s)`+last[1]+` +complete.* complete`, "backups", "ls", scheduledRepository)
}

// TestLateBackupAsAdvised follows the advice of foci doctor for a schedule that someone has paused and forgotten, and whose
// destination then refuses writes.
func TestLateBackupAsAdvised(t *testing.T) {
	t.Parallel()
	o := startOffsite(t)
	_, own := o.startCluster()
	for pattern, args := range map[string][]string{
		`absolute path`:       {"backups"},
		`recovery key`:        {scheduledRepository},
		`any machine`:         {scheduledRepository, "--machine", "a"},
		`NoSuchBucket`:        {"dest://offsite/missing"},
		`no such destination`: {"dest://missing/backups"},
		`at least one second`: {scheduledRepository, "--every", "0s"},
		`retention`:           {scheduledRepository, "--keep-daily", "0"},
		`missing`:             {scheduledRepository, "--bucket", "missing"},
	} {
		clitest.WantOutput(t, false, pattern, append([]string{"backups", "schedule", "add", "daily"}, args...)...)
	}
	store := job.Store{Session: own.Session(client.SessionOptions{})}
	_, err := store.Create(t.Context(), job.Job{
		Name: "daily", Kind: job.Backup, Destination: "offsite", Interval: 24 * time.Hour, Paused: true,
		Spec: []byte(`{"repository":"` + scheduledRepository + `","plain":true,"keep":{"daily":7}}`),
	}, nil)
	o.must(err)
	_, err = store.Update(t.Context(), "daily", func(j *job.Job) error { j.Start.Time = j.Start.Time.AddDate(0, 0, -2); return nil })
	o.must(err)
	awaitBackupAdvice(t, `(?s)backup: schedule daily \(late\).*foci backups schedule resume daily`)

	refusal := o.Inject(s3fault.On(s3fault.Put), s3fault.Refuse)
	clitest.MustRun(t, "backups", "schedule", "resume", "daily")
	clitest.WantOutput(t, false, `the run has failed.*AccessDenied`, "backups", "schedule", "run", "daily")
	awaitBackupAdvice(t, `(?s)\(late\).*AccessDenied.*foci backups schedule run daily`)
	refusal.Remove()
	runSchedule(t)
	clitest.WantOutput(t, true, `keeps 7 daily, 12 monthly`, "backups", "schedule", "set", "daily", "--keep-monthly", "12")
	clitest.WantOutput(t, true, `daily: paused`, "backups", "schedule", "pause", "daily")
	clitest.WantOutput(t, true, `daily +paused +\S+s +24h`, "backups", "schedule", "ls")
	if _, out, _ := clitest.Run(t, "doctor"); strings.Contains(out, "(late)") || strings.Contains(out, "(failing)") {
		t.Errorf("after the remedies, foci doctor says:\n%s", out)
	}
}
