package fsreplica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/filesys/fscheck"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// rig is a mounted file system and its replica.
type rig struct {
	*testing.T
	*Replica
	from       *client.Client
	mount      *focifs.FS
	recentOnly bool
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) cluster() *client.Client {
	nodes, err := testcluster.New(testcluster.Config{Dir: r.TempDir(), Tables: testcluster.Nodes(1), Groups: 1, Change: func(_ int, c *node.Config) { c.KeepersNow = true }})
	r.must(err)
	r.Cleanup(func() { r.must(nodes.Close()) })
	c, err := client.Dial(r.Context(), client.Config{Remotes: nodes.Addrs, Logger: testcluster.Logger(), Timeout: 3 * time.Minute})
	r.must(err)
	r.Cleanup(func() { _ = c.Close() })
	return c
}

func TestReplica(t *testing.T) {
	site := &rig{T: t}
	from, to := site.cluster(), site.cluster()
	for name, test := range map[string]func(*rig){
		"series": (*rig).series, "crashes": (*rig).crashes, "takeovers": (*rig).takeovers, "refusals": (*rig).refusals, "encrypted": (*rig).encrypted,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &rig{T: t, from: from, Replica: Open(to, name)}
			o := volume.CreateOptions{Mode: 0o777, Format: fsformat.Format2}
			if name == "encrypted" {
				o.Encryption.Key = testcluster.NamedKey
			}
			r.must(volume.Create(t.Context(), from, name, o))
			r.must(r.Prepare(t.Context(), from, name, false))
			r.mount = r.open(from, focifs.Options{})
			test(r)
		})
	}
}

func (r *rig) open(c *client.Client, o focifs.Options) *focifs.FS {
	r.Helper()
	m, err := focifs.Open(r.Context(), c, r.bucket, o)
	r.must(err)
	r.Cleanup(func() { _ = m.WithContext(context.Background()).Close() })
	return m
}

// write stores a file that is too large for its inode's page.
func (r *rig) write(path, text string) {
	r.Helper()
	r.must(r.mount.WriteFile(path, bytes.Repeat([]byte(text+" "), 2000), 0o644))
}

// churn replaces a directory, and changes a file at an offset that needs a map page.
func (r *rig) churn(n int) {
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
func (r *rig) files(m *focifs.FS) map[string]string {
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

func (r *rig) want(want map[string]string, o focifs.Options) {
	r.Helper()
	m := r.open(r.client, o)
	if got := r.files(m); !maps.Equal(got, want) {
		r.Fatalf("the replica has %q, want %q", got, want)
	}
	r.must(m.Close())
}

var readOnly = focifs.Options{ReadOnly: true}

func (r *rig) sendWith(ctx context.Context, report func(string)) (Sent, error) {
	return r.Send(ctx, r.from, r.bucket, SendOptions{
		Report: report, RecentOnly: r.recentOnly,
		Encrypt: func(context.Context, string) (client.Encryption, error) {
			return client.Encryption{Key: client.DefaultKey}, nil
		},
	})
}

func (r *rig) send() Sent {
	r.Helper()
	sent, err := r.sendWith(r.Context(), func(string) {})
	r.must(err)
	return sent
}

// at returns a report function that calls f once, when an activity begins. The round waits meanwhile.
func at(activity string, f func()) func(string) {
	var once sync.Once
	return func(now string) {
		if strings.HasPrefix(now, activity) {
			once.Do(f)
		}
	}
}

func (r *rig) crashAt(activity string) {
	r.Helper()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	if _, err := r.sendWith(ctx, at(activity, cancel)); err == nil {
		r.Fatalf("the round did not stop at %q", activity)
	}
}

func (r *rig) count(prefix string) (n int) {
	for _, err := range r.list(r.Context(), prefix) {
		r.must(err)
		n++
	}
	return n
}

func (r *rig) problems() (all []Problem) {
	r.Helper()
	r.must(r.Verify(r.Context(), r.from, r.bucket, true, func(p Problem) { all = append(all, p) }))
	return all
}

// promote checks that the promoted file system is intact and writable, and that it frees all space of its snapshots.
func (r *rig) promote(want map[string]string, blocks int) {
	r.Helper()
	_, err := r.Promote(r.Context())
	r.must(err)
	r.want(want, focifs.Options{})
	r.check()
	snapshots, err := fsadmin.Snapshots(r.Context(), r.client, r.bucket)
	r.must(err)
	for _, s := range snapshots {
		r.must(fsadmin.RemoveSnapshots(r.Context(), r.client, r.bucket, s.Name))
	}
	r.check()
	if got, saved := r.count(fsformat.BlockPrefix), r.count(fsformat.SavedPrefix)+r.count(stagedPrefix); got != blocks || saved > 0 {
		r.Errorf("%d blocks and %d saved or staged pages are left, want %d blocks", got, saved, blocks)
	}
	m := r.open(r.client, focifs.Options{})
	r.must(errors.Join(m.WriteFile("after", make([]byte, 5000), 0o644), m.Close()))
	want["after"] = string(make([]byte, 32))
	if _, err := r.sendWith(r.Context(), func(string) {}); !is(foci.NotFound, err) {
		r.Errorf("sending to a promoted file system: got %v", err)
	}
	r.want(want, readOnly)
}

func (r *rig) check() {
	r.Helper()
	report, err := fscheck.Check(r.Context(), r.client, r.bucket, fscheck.Options{})
	if r.must(err); report.Damage > 0 || report.HasLeaks() {
		r.Fatalf("the check reports %+v", report)
	}
}

// churnBlocks is the number of blocks that the files of [rig.churn] use.
const churnBlocks = 3

func (r *rig) series() {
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
	if sent := r.send(); sent != (Sent{}) {
		r.Errorf("a round without changes sent %+v", sent)
	}
	snapshots, err := fsadmin.Snapshots(r.Context(), r.client, r.bucket)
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

func (r *rig) crashes() {
	r.churn(0)
	r.crashAt("copying block 3")
	if _, err := r.Promote(r.Context()); !is(foci.Invalid, err) {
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
func (r *rig) takeovers() {
	r.churn(0)
	r.send()
	for n, activity := range []string{"copying page", "copying block", "applying", "freeing"} {
		r.churn(2*n + 1)
		_, err := r.sendWith(r.Context(), at(activity, func() {
			r.churn(2*n + 2)
			r.send()
		}))
		if committed := n >= 2; committed && err != nil || !committed && err != errOvertaken {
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

func (r *rig) refusals() {
	r.write("file", "text")
	r.send()
	if _, err := focifs.Open(r.Context(), r.client, r.bucket, focifs.Options{}); !errors.Is(err, volume.ErrReplica) {
		r.Errorf("a writable mount of a replica: got %v", err)
	}
	if s, err := fsadmin.Stat(r.Context(), r.client, r.bucket); err != nil || !s.Mirrored || s.Snapshots.Count != 1 {
		r.Errorf("the status is %+v, %v", s, err)
	}
	r.must(r.Prepare(r.Context(), r.from, r.bucket, true))
	for why, err := range map[string]error{
		"an earlier mirror": r.Prepare(r.Context(), r.from, r.bucket, false), "the source itself": Open(r.from, r.bucket).Prepare(r.Context(), r.from, r.bucket, true),
	} {
		if !is(foci.Conflict, err) {
			r.Errorf("mirroring to %s: got %v", why, err)
		}
	}
	for item, err := range r.list(r.Context(), fsformat.BlockPrefix) {
		r.must(errors.Join(err, r.put(r.Context(), r.meta, item.Key, []byte("other"), client.PutOptions{})))
	}
	r.must(r.remove(r.Context(), fsformat.Root.Page().Key()))
	if found := r.problems(); len(found) != 2 {
		r.Errorf("the verification reports %+v, want a block and the metadata", found)
	}
	r.must(Open(r.from, r.bucket).remove(r.Context(), originKey)) // as a restore does
	if _, err := r.sendWith(r.Context(), func(string) {}); !is(foci.Conflict, err) {
		r.Errorf("sending a restored file system: got %v", err)
	}
	_, err := fsadmin.Remove(r.Context(), r.client, r.bucket, fsadmin.RemoveOptions{})
	r.must(err)
}

func (r *rig) encrypted() {
	for n := range 2 {
		r.churn(n)
		r.send()
	}
	for item, err := range r.list(r.Context(), "") {
		r.must(err)
		o, err := r.get(r.Context(), item.Key)
		if r.must(err); o.SealedWith == "" && (strings.HasPrefix(item.Key, fsformat.BlockPrefix) || bytes.Contains(o.Data, []byte("sparse"))) {
			r.Errorf("%s is not encrypted", item.Key)
		}
	}
	r.want(r.files(r.mount), readOnly)
}

// By default, a replica removes a snapshot only when its catalog is full, and never the oldest snapshot.
func TestKeptSnapshots(t *testing.T) {
	testmain.Slow(t)
	var all []fsformat.Snapshot
	const rounds = 5 * MaxKept
	for i := range rounds {
		all = kept(append(all, fsformat.Snapshot{Generation: fsformat.Generation(i + 1), Time: int64(i) * int64(time.Minute)}), false)
		if len(all) != min(i+1, MaxKept) || all[0].Generation != 1 {
			t.Fatalf("after %d rounds, %d snapshots are left, and the oldest has generation %d", i+1, len(all), all[0].Generation)
		}
	}
	for i, s := range all[1:] {
		if gap, age := s.Generation-all[i].Generation, rounds-all[i].Generation; gap > 1+age/50 {
			t.Errorf("%d snapshots are missing at an age of %d rounds", gap-1, age)
		}
	}
}

func FuzzState(f *testing.F) {
	f.Add([]byte(`{"origin":"x","claimed":2,"commit":{"snapshot":{"Generation":2,"Name":"mirror-1"}}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if s, err := decodeState(data); err == nil && s.Commit != nil && s.Commit.Snapshot.Generation > s.Claimed {
			t.Error("a commit without a claim was accepted")
		}
		vacancy(data)
	})
}
