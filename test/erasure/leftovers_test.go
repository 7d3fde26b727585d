package erasure

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/testcontent"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

var (
	churnRounds  = flag.Int("rounds", 2, "the rounds of TestDeletedDataLeavesNothing")
	churnObjects = flag.Int("objects", 200, "the objects in each round of TestDeletedDataLeavesNothing")
)

const (
	// maxLeftRecords limits the records of deleted data on one disk. A record has at most five index rows.
	maxLeftRecords = 19
	// maxLeftLog limits the log of one backend. An open segment may keep 1 MiB of garbage.
	maxLeftLog = 2 << 20
)

// backupTarget writes and deletes objects on a machine with four disks and the code 2+2.
type backupTarget struct {
	t            *testing.T
	conn         *client.Client
	s            *client.Session
	small, large []byte
}

// TestDeletedDataLeavesNothing shortens the waiting times from days to seconds, and then gives no command.
func TestDeletedDataLeavesNothing(t *testing.T) {
	t.Parallel()
	c := startBackupTarget(t)
	ctx, kept := t.Context(), foci.Name{Bucket: "vault", Key: "kept"}
	lock := client.ObjectLock{Mode: client.Compliance, RetainUntil: time.Now().Add(24 * time.Hour).Truncate(time.Second)}
	locked, err := c.s.Put(ctx, kept, bytes.NewReader(c.large), int64(len(c.large)), client.PutOptions{Lock: lock})
	must(t, err)
	before, _ := c.records()

	for round := range *churnRounds {
		c.round(round, kept)
	}
	peak, _ := c.records()
	began := time.Now()
	testwait.Until(t, 5*patience, "the records of the deleted data are gone", func() error {
		after, largestLog := c.records()
		for disk := range after {
			if after[disk] > before[disk]+maxLeftRecords || largestLog > maxLeftLog {
				return fmt.Errorf("the disks have %v records, and had %v at first; the largest log has %d bytes", after, before, largestLog)
			}
		}
		t.Logf("records by disk: %v at first, %v after the rounds, %v after %v; the largest log has %d bytes", before, peak, after, time.Since(began), largestLog)
		return nil
	})

	if _, err := c.s.DeleteVersion(ctx, kept, locked.VersionID); !strings.Contains(fmt.Sprint(err), "retention") {
		t.Errorf("deleting the locked version: got %v, want a refusal", err)
	}
	copied := foci.Name{Bucket: "vault", Key: "copy"}
	_, err = c.s.Copy(ctx, copied, kept, client.CopyOptions{}) // The source is behind the fence.
	must(t, err)
	for _, n := range []foci.Name{kept, copied} {
		r, err := c.s.Get(ctx, n, client.GetOptions{})
		must(t, err)
		got, err := io.ReadAll(r)
		if must(t, r.Close()); err != nil || !bytes.Equal(got, c.large) {
			t.Errorf("%v has %d bytes of other content: %v", n, len(got), err)
		}
	}
}

func startBackupTarget(t *testing.T) *backupTarget {
	port := testports.Reserve(t, 3)
	settings := fmt.Sprintf("[s3]\nlisten = \"127.0.0.1:%d\"\n[console]\nlisten = \"127.0.0.1:%d\"\n", port+1, port+2)
	m, err := process.NewMachine(t.TempDir(), port, settings+"[retention]\nage = \"1s\"\nuploads = \"1m\"\n")
	must(t, err)
	n := m.Nodes[0]
	for range 4 {
		n.Args = append(n.Args, process.NewDisk(t))
	}
	m.StartNodes(t, binary, patience)
	c := &backupTarget{t: t, small: testcontent.Mixed(1<<10, 1), large: testcontent.Mixed(300<<10, 2)}
	c.conn, err = client.Dial(t.Context(), client.Config{Remotes: m.Remotes(), Credential: filepath.Join(n.Dir, "admin.credential")})
	must(t, err)
	t.Cleanup(func() { _ = c.conn.Close() })
	c.s = c.conn.Session(client.SessionOptions{})
	for name, settings := range map[string]client.BucketSettings{
		"plain":    {},
		"versions": {Versioning: client.VersioningEnabled},
		"vault":    {Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}},
	} {
		must(t, c.conn.CreateBucket(t.Context(), name, client.BucketOptions{}))
		if settings.Versioning != "" {
			must(t, c.conn.SetBucket(t.Context(), name, settings))
		}
	}
	must(t, focifs.Create(t.Context(), c.conn, "files", focifs.CreateOptions{TrashGrace: time.Second}))
	if r, err := bucketlayout.RedundancyOf(t.Context(), c.s, "vault"); err != nil || r.Code != "2+2" {
		t.Fatalf("the redundancy is %+v, want the code 2+2: %v", r, err)
	}
	return c
}

// records returns the number of records on each disk, and the size of the largest log.
func (c *backupTarget) records() (byDisk map[string]uint64, largestLog uint64) {
	nodes, err := peer.Nodes(c.t.Context(), c.conn)
	if must(c.t, err); nodes[0].Node == nil {
		c.t.Fatalf("the node does not respond: %s", nodes[0].Error)
	}
	byDisk = map[string]uint64{}
	for _, b := range nodes[0].Node.Backends {
		byDisk[b.DiskID.Short()] += b.Records
		largestLog = max(largestLog, b.LogBytes)
	}
	return byDisk, largestLog
}

// round stores objects of every kind, and then deletes them all.
func (c *backupTarget) round(round int, kept foci.Name) {
	ctx, brief := c.t.Context(), fmt.Sprint("brief-", round)
	must(c.t, c.conn.CreateBucket(ctx, brief, client.BucketOptions{}))
	fsys, err := focifs.Open(ctx, c.conn, "files", focifs.Options{WriteBack: true})
	must(c.t, err)
	must(c.t, fsys.Mkdir("round", 0o755))
	deletions := make([]func() error, *churnObjects)
	c.each(func(i int) (err error) {
		key := fmt.Sprint("object-", round, "-", i)
		switch i % 10 {
		case 0:
			deletions[i], err = c.put(foci.Name{Bucket: "plain", Key: key}, c.large)
		case 1:
			deletions[i], err = c.putAndCopy(foci.Name{Bucket: "plain", Key: key})
		case 2:
			deletions[i], err = c.putInParts(foci.Name{Bucket: "plain", Key: key}, i%20 == 2)
		case 3, 4:
			deletions[i], err = c.put(foci.Name{Bucket: "versions", Key: fmt.Sprint("object-", i/10)}, c.small)
		case 5:
			deletions[i], err = c.put(foci.Name{Bucket: "vault", Key: key}, c.large)
		case 6:
			deletions[i], err = c.put(foci.Name{Bucket: "vault", Key: key}, c.small)
		case 7:
			deletions[i], err = c.put(foci.Name{Bucket: brief, Key: key}, c.large)
		case 8:
			err = fsys.WriteFile("round/"+key, c.large[:20<<10], 0o644)
		}
		return err
	})
	for i := 9; i < len(deletions); i += 10 { // The versions of one key would only compete with each other.
		deletions[i], err = c.put(kept, c.small)
		must(c.t, err)
	}
	c.each(func(i int) error {
		if deletions[i] == nil || i%10 == 9 {
			return nil
		}
		return deletions[i]()
	})
	for i := 9; i < len(deletions); i += 10 {
		must(c.t, deletions[i]())
	}
	must(c.t, fsys.RemoveAll("round"))
	must(c.t, fsys.Close())
	must(c.t, c.conn.RemoveBucket(ctx, brief, client.BucketOptions{}))
}

func (c *backupTarget) each(do func(i int) error) {
	var eg errgroup.Group
	eg.SetLimit(16)
	for i := range *churnObjects {
		eg.Go(func() error { return do(i) })
	}
	must(c.t, eg.Wait())
}

// put stores an object or a version, and returns the function that deletes it for good.
func (c *backupTarget) put(n foci.Name, content []byte) (remove func() error, err error) {
	res, err := c.s.Put(c.t.Context(), n, bytes.NewReader(content), int64(len(content)), client.PutOptions{})
	return func() (err error) {
		if n.Bucket == "versions" || n.Bucket == "vault" {
			_, err = c.s.DeleteVersion(c.t.Context(), n, res.VersionID)
		} else {
			_, err = c.s.Remove(c.t.Context(), n)
		}
		return err
	}, err
}

func (c *backupTarget) putAndCopy(n foci.Name) (remove func() error, err error) {
	removeSource, err := c.put(n, c.large)
	if err != nil {
		return nil, err
	}
	copied := foci.Name{Bucket: n.Bucket, Key: n.Key + "-copy"}
	_, err = c.s.Copy(c.t.Context(), copied, n, client.CopyOptions{})
	return func() error {
		if _, err := c.s.Remove(c.t.Context(), copied); err != nil {
			return err
		}
		return removeSource()
	}, err
}

// putInParts uploads two parts, and then completes or aborts the upload.
func (c *backupTarget) putInParts(n foci.Name, completes bool) (remove func() error, err error) {
	u, err := c.s.Upload(n)
	parts := make([]client.Part, 2)
	for i := 0; i < len(parts) && err == nil; i++ {
		parts[i], err = u.Part(c.t.Context(), i+1, bytes.NewReader(c.small), int64(len(c.small)))
	}
	if err != nil || !completes {
		return func() error { return u.Abort(c.t.Context(), parts...) }, err
	}
	_, err = u.Complete(c.t.Context(), parts, client.PutOptions{})
	return func() error {
		_, err := c.s.Remove(c.t.Context(), n)
		return err
	}, err
}
