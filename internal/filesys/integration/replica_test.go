package integration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/filesys/fscheck"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/fsreplica"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// These object keys are part of the stored format of a replica and of its source.
const (
	stagedPrefix = "m/"
	originKey    = "origin"
)

// keptRecent is the number of snapshots that a replica keeps with SendOptions.RecentOnly.
const keptRecent = 4

// replicaRig is a mounted file system and its replica.
type replicaRig struct {
	*testing.T
	*fsreplica.Replica
	from, to   *client.Client
	bucket     string // bucket is the name of the file system in both clusters.
	mount      *focifs.FS
	recentOnly bool
}

func (r *replicaRig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func TestReplica(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*replicaRig){
		"series": (*replicaRig).series, "crashes": (*replicaRig).crashes, "takeovers": (*replicaRig).takeovers, "refusals": (*replicaRig).refusals, "encrypted": (*replicaRig).encrypted,
	} {
		bubble.Run(t, name, func(t *testing.T) {
			from, to := startNode(t, testcluster.Config{}), startNode(t, testcluster.Config{})
			r := &replicaRig{T: t, Replica: fsreplica.Open(to, name), from: from, to: to, bucket: name}
			o := volume.CreateOptions{Mode: 0o777}
			if name == "encrypted" {
				o.Encryption.Key = testcluster.NamedKey
			}
			r.must(volume.Create(t.Context(), from, name, o))
			r.must(r.Prepare(t.Context(), from, name, false))
			r.mount = r.open(from, focifs.Options{WriteBack: true})
			test(r)
		})
	}
}

func (r *replicaRig) open(c *client.Client, o focifs.Options) *focifs.FS {
	r.Helper()
	m, err := focifs.Open(r.Context(), c, r.bucket, o)
	r.must(err)
	r.Cleanup(func() { _ = m.WithContext(context.Background()).Close() })
	return m
}

// write stores a file that is too large for its inode's page.
func (r *replicaRig) write(path, text string) {
	r.Helper()
	r.must(r.mount.WriteFile(path, bytes.Repeat([]byte(text+" "), 2000), 0o644))
}

// churn replaces a directory, and changes a file at an offset that needs a map page.
func (r *replicaRig) churn(n int) {
	r.must(r.mount.RemoveAll(fmt.Sprint("d", n-1)))
	r.must(r.mount.Mkdir(fmt.Sprint("d", n), 0o755))
	r.write(fmt.Sprint("d", n, "/f"), fmt.Sprint("file", n))
	r.write("changed", fmt.Sprint("round", n))
	f, err := r.mount.OpenFile(fmt.Sprint("d", n, "/sparse"), os.O_CREATE|os.O_WRONLY, 0o644)
	r.must(err)
	_, err = f.WriteAt([]byte(fmt.Sprint("far", n)), 1<<30)
	r.must(errors.Join(err, f.Close()))
}

// files returns the end of each file.
func (r *replicaRig) files(m *focifs.FS) map[string]string {
	r.Helper()
	all := map[string]string{}
	r.must(fs.WalkDir(m, ".", func(path string, d fs.DirEntry, err error) error {
		if all[path] = ""; err != nil || d.IsDir() {
			return err
		}
		f, err := m.OpenFile(path, os.O_RDONLY, 0)
		r.must(err)
		info, err := f.Stat()
		r.must(err)
		end := make([]byte, min(info.Size(), 32))
		_, err = f.ReadAt(end, info.Size()-int64(len(end)))
		all[path] = string(end)
		return errors.Join(err, f.Close())
	}))
	return all
}

func (r *replicaRig) want(want map[string]string, o focifs.Options) {
	r.Helper()
	m := r.open(r.to, o)
	if got := r.files(m); !maps.Equal(got, want) {
		r.Fatalf("the replica has %q, want %q", got, want)
	}
	r.must(m.Close())
}

var readOnly = focifs.Options{ReadOnly: true}

func (r *replicaRig) sendWith(ctx context.Context, report func(string)) (fsreplica.Sent, error) {
	return r.Send(ctx, r.from, r.bucket, fsreplica.SendOptions{
		Report: report, RecentOnly: r.recentOnly,
		Encrypt: func(context.Context, string) (client.Encryption, error) {
			return client.Encryption{Key: client.DefaultKey}, nil
		},
	})
}

func (r *replicaRig) send() fsreplica.Sent {
	r.Helper()
	sent, err := r.sendWith(r.Context(), func(string) {})
	r.must(err)
	return sent
}

// at returns a report function that calls f once, when an activity begins. The round waits meanwhile.
func at(activity string, f func()) func(string) {
	var once wait.Once
	return func(now string) {
		if strings.HasPrefix(now, activity) {
			once.Do(f)
		}
	}
}

func (r *replicaRig) crashAt(activity string) {
	r.Helper()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	if _, err := r.sendWith(ctx, at(activity, cancel)); err == nil {
		r.Fatalf("the round did not stop at %q", activity)
	}
}

func (r *replicaRig) count(prefix string) int { return len(r.stored(r.to).keys(prefix)) }

// stored gives access to the objects of the file system in one of the clusters.
func (r *replicaRig) stored(c *client.Client) objects { return objectsOf(r.T, c, r.bucket) }

func (r *replicaRig) problems() (all []fsreplica.Problem) {
	r.Helper()
	r.must(r.Verify(r.Context(), r.from, r.bucket, true, func(p fsreplica.Problem) { all = append(all, p) }))
	return all
}

// promote checks that the promoted file system is intact and writable, and that it frees all space of its snapshots.
func (r *replicaRig) promote(want map[string]string, blocks int) {
	r.Helper()
	_, err := r.Promote(r.Context())
	r.must(err)
	r.want(want, focifs.Options{})
	r.check()
	snapshots, err := fsadmin.Snapshots(r.Context(), r.to, r.bucket)
	r.must(err)
	for _, s := range snapshots {
		r.must(fsadmin.RemoveSnapshots(r.Context(), r.to, r.bucket, s.Name))
	}
	r.check()
	if got, saved := r.count(fsformat.BlockPrefix), r.count(fsformat.SavedPrefix)+r.count(stagedPrefix); got != blocks || saved > 0 {
		r.Errorf("%d blocks and %d saved or staged pages are left, want %d blocks", got, saved, blocks)
	}
	m := r.open(r.to, focifs.Options{})
	r.must(errors.Join(m.WriteFile("after", make([]byte, 5000), 0o644), m.Close()))
	want["after"] = string(make([]byte, 32))
	if _, err := r.sendWith(r.Context(), func(string) {}); foci.KindOf(err) != foci.NotFound {
		r.Errorf("sending to a promoted file system: got %v", err)
	}
	r.want(want, readOnly)
}

func (r *replicaRig) check() {
	r.Helper()
	report, err := fscheck.Check(r.Context(), r.to, r.bucket, fscheck.Options{})
	if r.must(err); report.Damage > 0 || report.HasLeaks() {
		r.Fatalf("the check reports %+v", report)
	}
}

// churnBlocks is the number of blocks that the files of [replicaRig.churn] use.
const churnBlocks = 3

func (r *replicaRig) series() {
	r.recentOnly = true
	idle := testmain.Size(20, 200) // idle is the number of unchanged files that have a block.
	for i := range 200 {
		if i < idle {
			r.write(fmt.Sprint("idle", i), "idle")
		} else {
			r.must(r.mount.WriteFile(fmt.Sprint("idle", i), []byte("idle"), 0o644))
		}
	}
	r.send()
	states := map[string]map[string]string{}
	for n := range keptRecent + 3 {
		r.churn(n)
		sent := r.send()
		if states[sent.Snapshot] = r.files(r.mount); sent.Blocks != churnBlocks || sent.Pages > 8 {
			r.Errorf("round %d sent %+v", n, sent)
		}
	}
	if sent := r.send(); sent != (fsreplica.Sent{}) {
		r.Errorf("a round without changes sent %+v", sent)
	}
	snapshots, err := fsadmin.Snapshots(r.Context(), r.to, r.bucket)
	if r.must(err); len(snapshots) != keptRecent || r.count(fsformat.BlockPrefix) != idle+keptRecent*churnBlocks {
		r.Fatalf("the replica has %d blocks and the snapshots %+v", r.count(fsformat.BlockPrefix), snapshots)
	}
	for _, s := range snapshots {
		r.want(states[s.Name], focifs.Options{Snapshot: s.Name})
	}
	if found := r.problems(); len(found) > 0 {
		r.Errorf("the verification reports %+v", found)
	}
	r.promote(r.files(r.mount), idle+churnBlocks)
}

func (r *replicaRig) crashes() {
	r.churn(0)
	r.crashAt("copying block 3")
	if _, err := r.Promote(r.Context()); foci.KindOf(err) != foci.Invalid {
		r.Errorf("promoting without a snapshot: got %v", err)
	}
	for n, activity := range []string{"copying page 3", "copying block 3", "applying"} {
		r.send()
		complete := r.files(r.mount)
		r.churn(n + 1)
		r.crashAt(activity)
		r.want(complete, readOnly)
	}
	committed := r.files(r.mount)
	if r.churn(4); r.count(stagedPrefix) == 0 {
		r.Fatal("the last round left nothing to apply")
	}
	r.promote(committed, churnBlocks)
}

// takeovers pauses a sender while another sender, or a promotion, runs.
func (r *replicaRig) takeovers() {
	r.churn(0)
	r.send()
	for n, activity := range []string{"copying page", "copying block", "applying", "freeing"} {
		r.churn(2*n + 1)
		_, err := r.sendWith(r.Context(), at(activity, func() {
			r.churn(2*n + 2)
			r.send()
		}))
		overtaken := foci.KindOf(err) == foci.Busy && strings.Contains(err.Error(), "another process has claimed")
		if committed := n >= 2; committed && err != nil || !committed && !overtaken {
			r.Fatalf("a sender that paused at %q returned %v", activity, err)
		}
		r.want(r.files(r.mount), readOnly)
		if found := r.problems(); len(found) > 0 {
			r.Errorf("the verification reports %+v", found)
		}
	}
	r.churn(9)
	r.send()
	complete := r.files(r.mount)
	r.churn(10)
	r.crashAt("copying block 3")
	r.promote(complete, churnBlocks)
}

func (r *replicaRig) refusals() {
	r.write("file", "text")
	r.send()
	if _, err := focifs.Open(r.Context(), r.to, r.bucket, focifs.Options{}); !errors.Is(err, volume.ErrReplica) {
		r.Errorf("a writable mount of a replica: got %v", err)
	}
	if s, err := fsadmin.Stat(r.Context(), r.to, r.bucket); err != nil || !s.Mirrored || s.Snapshots.Count != 1 {
		r.Errorf("the status is %+v, %v", s, err)
	}
	r.must(r.Prepare(r.Context(), r.from, r.bucket, true))
	for why, err := range map[string]error{
		"an earlier mirror": r.Prepare(r.Context(), r.from, r.bucket, false), "the source itself": fsreplica.Open(r.from, r.bucket).Prepare(r.Context(), r.from, r.bucket, true),
	} {
		if foci.KindOf(err) != foci.Conflict {
			r.Errorf("mirroring to %s: got %v", why, err)
		}
	}
	replica := r.stored(r.to)
	for _, key := range replica.keys(fsformat.BlockPrefix) {
		replica.store(key, []byte("other"))
	}
	replica.store(fsformat.Root.Page().Key(), nil)
	if found := r.problems(); len(found) != 2 {
		r.Errorf("the verification reports %+v, want a block and the metadata", found)
	}
	r.stored(r.from).store(originKey, nil) // A restore also removes this object.
	if _, err := r.sendWith(r.Context(), func(string) {}); foci.KindOf(err) != foci.Conflict {
		r.Errorf("sending a restored file system: got %v", err)
	}
	_, err := fsadmin.Remove(r.Context(), r.to, r.bucket, fsadmin.RemoveOptions{})
	r.must(err)
}

func (r *replicaRig) encrypted() {
	for n := range 2 {
		r.churn(n)
		r.send()
	}
	replica := r.stored(r.to)
	for _, key := range replica.keys("") {
		o, err := fscopy.GetLimited(r.Context(), replica.session, foci.Name{Bucket: r.bucket, Key: key})
		if r.must(err); o.SealedWith == "" && (strings.HasPrefix(key, fsformat.BlockPrefix) || bytes.Contains(o.Data, []byte("sparse"))) {
			r.Errorf("%s is not encrypted", key)
		}
	}
	r.want(r.files(r.mount), readOnly)
}
