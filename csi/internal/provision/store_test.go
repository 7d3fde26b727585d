package provision

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantKind(t *testing.T, what string, err error, want foci.Kind) {
	t.Helper()
	if !is(want, err) {
		t.Errorf("%s: got %v, want the kind %v", what, err, want)
	}
}

// TestStore uses two stores as two controllers. A controller that calls only the first steps of an operation has crashed or paused.
func TestStore(t *testing.T) {
	nodes, err := testcluster.New(testcluster.Config{Dir: t.TempDir(), Tables: testcluster.Nodes(1), Groups: 1})
	must(t, err)
	t.Cleanup(func() { must(t, nodes.Close()) })
	c, err := client.Dial(t.Context(), client.Config{Remotes: nodes.Addrs, Logger: testcluster.Logger()})
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	for name, test := range map[string]func(t *testing.T, first, second *Store){
		"UnfinishedVolumeIsTakenOver": testTakeover, "ConcurrentCalls": testConcurrentCalls, "ForeignBucketStays": testForeignBucket,
		"InterruptedSnapshot": testInterruptedSnapshot, "InterruptedDeletion": testInterruptedDeletion, "Parameters": testParameters,
		"ManyVolumesAtOnce": testManyVolumes,
	} {
		t.Run(name, func(t *testing.T) { test(t, New(c), New(c)) })
	}
}

// createWithFile creates a volume that has the file "file" with the content "text".
func createWithFile(t *testing.T, s *Store, name string) Volume {
	t.Helper()
	v, err := s.Create(t.Context(), Request{Name: name})
	must(t, err)
	fsys, err := focifs.Open(t.Context(), s.client, v.ID, focifs.Options{})
	must(t, err)
	must(t, errors.Join(fsys.WriteFile("file", []byte("text"), 0o644), fsys.Close()))
	return v
}

func wantFile(t *testing.T, s *Store, id string) {
	t.Helper()
	fsys, err := focifs.Open(t.Context(), s.client, id, focifs.Options{ReadOnly: true})
	must(t, err)
	if text, err := fs.ReadFile(fsys, "file"); err != nil || string(text) != "text" {
		t.Errorf("the file of %s has the content %q (%v)", id, text, err)
	}
	must(t, fsys.Close())
}

func testTakeover(t *testing.T, first, second *Store) {
	ctx := t.Context()
	r := Request{Name: "copy", Source: Source{Volume: createWithFile(t, first, "original").ID}}
	old, err := first.claim(ctx, &r)
	must(t, errors.Join(err, first.fill(ctx, &old, volume.CreateOptions{})))
	_, err = second.Volume(ctx, old.ID)
	wantKind(t, "an unfinished volume", err, foci.NotFound)
	if all, _, err := second.Volumes(ctx, "", 0); err != nil || slices.ContainsFunc(all, func(v Volume) bool { return v.Name == r.Name }) {
		t.Errorf("the list has an unfinished volume: %v (%v)", all, err)
	}
	v, err := second.Create(ctx, r)
	if must(t, err); v.ID == old.ID || second.client.HasBucket(old.ID) {
		t.Errorf("the new controller has kept the bucket %s", old.ID)
	}
	_, err = first.commit(ctx, old.ID)
	wantKind(t, "the commit of the old controller", err, foci.Busy)
	wantKind(t, "a failure of the old controller", first.fail(ctx, old.ID, foci.Invalid), foci.Busy)
	if again, err := first.Create(ctx, r); err != nil || again.ID != v.ID {
		t.Errorf("the repeated request returns %v (%v), want %s", again, err, v.ID)
	}
	wantFile(t, first, v.ID)

	r = Request{Name: "resumed", Source: r.Source}
	old, err = first.claim(ctx, &r)
	must(t, errors.Join(err, first.fill(ctx, &old, volume.CreateOptions{})))
	if v, err = first.Create(ctx, r); err != nil || v.ID != old.ID {
		t.Errorf("the same controller returns %v (%v), want %s", v, err, old.ID)
	}
}

func testConcurrentCalls(t *testing.T, first, second *Store) {
	ctx := t.Context()
	var calls sync.WaitGroup
	var created [4]Volume
	var failures [4]error
	for i := range created {
		calls.Go(func() { created[i], failures[i] = first.Create(ctx, Request{Name: "Shared Name", Required: 100}) })
	}
	calls.Wait()
	must(t, errors.Join(failures[:]...))
	id := created[0].ID
	if slices.ContainsFunc(created[:], func(v Volume) bool { return v.ID != id }) {
		t.Errorf("one name has several volumes: %v", created)
	}
	for i, s := range []*Store{first, second, first, second} {
		calls.Go(func() { _, failures[i] = s.Expand(ctx, id, int64(400-50*i), 0) })
	}
	calls.Wait()
	must(t, errors.Join(failures[:]...))
	if quota := first.client.Bucket(id).Quota; quota.Bytes != 400 {
		t.Errorf("the quota is %d, want the largest request", quota.Bytes)
	}
	if _, err := first.Expand(ctx, id, 100, 200); !errors.Is(err, ErrCapacity) {
		t.Errorf("shrinking the volume: %v", err)
	}
}

// likeKubernetes repeats a call after a temporary error, such as a competing change of the layout.
func likeKubernetes(call func() error) error {
	for deadline := time.Now().Add(2 * time.Minute); ; {
		if err := call(); err == nil || !mayResume(err) || time.Now().After(deadline) {
			return err
		}
	}
}

// testManyVolumes changes the layout from several calls at once, as the claims of a StatefulSet do.
func testManyVolumes(t *testing.T, s, _ *Store) {
	var calls sync.WaitGroup
	for i := range int64(6) {
		calls.Go(func() {
			var v Volume
			err := likeKubernetes(func() (err error) {
				v, err = s.Create(t.Context(), Request{Name: fmt.Sprint("claim-", i), Required: 100 + i})
				return err
			})
			if quota := s.client.Bucket(v.ID).Quota; err != nil || quota == nil || quota.Bytes != 100+i {
				t.Errorf("volume %d has the quota %v (%v)", i, quota, err)
			}
			if err := likeKubernetes(func() error { return s.Delete(t.Context(), v.ID) }); err != nil || s.client.HasBucket(v.ID) {
				t.Errorf("volume %d has outlasted its deletion (%v)", i, err)
			}
		})
	}
	calls.Wait()
}

func testForeignBucket(t *testing.T, s, _ *Store) {
	ctx, v := t.Context(), createWithFile(t, s, "own")
	lookalike := newID(keyOfID(v.ID))
	must(t, focifs.Create(ctx, s.client, lookalike, focifs.CreateOptions{}))
	wantKind(t, "deleting a file system with a volume's prefix", s.Delete(ctx, lookalike), foci.PreconditionFailed)
	must(t, s.CheckFileSystem(ctx, lookalike))
	wantFile(t, s, v.ID)

	must(t, s.Delete(ctx, v.ID))
	successor := createWithFile(t, s, "own")
	must(t, s.Delete(ctx, v.ID)) // A late repetition does not affect the new volume with the same name.
	wantFile(t, s, successor.ID)
}

func testInterruptedSnapshot(t *testing.T, first, second *Store) {
	ctx, v := t.Context(), createWithFile(t, first, "snapshotted")
	claimed, err := first.claimSnapshot(ctx, keyOfName("daily"), "daily", v.ID)
	must(t, err)
	taken, err := first.takeSnapshot(ctx, claimed)
	must(t, err)
	_, err = first.snapshots.edit(ctx, claimed.ID, func(s *Snapshot) { *s = claimed }) // This undoes the last step.
	must(t, errors.Join(err, second.Delete(ctx, v.ID)))
	_, err = second.Create(ctx, Request{Name: "early", Source: Source{Snapshot: claimed.ID}})
	wantKind(t, "restoring an unfinished snapshot", err, foci.NotFound)
	if again, err := second.CreateSnapshot(ctx, "daily", v.ID); err != nil || again != taken {
		t.Fatalf("the repeated request returns %v (%v), want %v", again, err, taken)
	}
	_, err = second.CreateSnapshot(ctx, "late", v.ID)
	wantKind(t, "a new snapshot of a deleted volume", err, foci.NotFound)
	if listed, _, err := second.Snapshots(ctx, v.ID, "", 0); err != nil || !slices.Equal(listed, []Snapshot{taken}) {
		t.Errorf("the deleted volume has the snapshots %v (%v)", listed, err)
	}
	restored, err := second.Create(ctx, Request{Name: "restored", Source: Source{Snapshot: taken.ID}})
	must(t, errors.Join(err, second.DeleteSnapshot(ctx, taken.ID)))
	if record, err := second.volumes.find(ctx, v.ID); err != nil || record.ID != "" || second.client.HasBucket(v.ID) {
		t.Errorf("the deleted volume has outlasted its last snapshot: %v (%v)", record, err)
	}
	wantFile(t, second, restored.ID)
}

func testInterruptedDeletion(t *testing.T, first, second *Store) {
	ctx, v := t.Context(), createWithFile(t, first, "doomed")
	_, err := first.volumes.edit(ctx, v.ID, func(v *Volume) { v.State = deleting })
	must(t, err)
	_, err = peer.With(first.client.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessMetadata}).Remove(ctx, foci.Name{Bucket: v.ID, Key: "super"})
	must(t, errors.Join(err, second.Delete(ctx, v.ID)))
	if record, err := second.volumes.find(ctx, v.ID); err != nil || record.ID != "" || second.client.HasBucket(v.ID) {
		t.Errorf("the repeated deletion has left %v (%v)", record, err)
	}
}

func testParameters(t *testing.T, s, _ *Store) {
	ctx, source := t.Context(), Source{}
	parameters := map[string]string{"groups": "1", "erasure": "off", "compress": "all", "encryptionKey": testcluster.NamedKey, "leaseTTL": "20s", "trashGrace": "1d"}
	for _, name := range []string{"tuned", "tuned-copy"} {
		v, err := s.Create(ctx, Request{Name: name, Parameters: parameters, Source: source})
		must(t, err)
		super, err := volume.Superblock(ctx, s.client, v.ID)
		b := s.client.Bucket(v.ID)
		if err != nil || super.TTL != 20*time.Second || super.Grace != 24*time.Hour || b.Encryption.Key != testcluster.NamedKey || b.Quota.Bytes != DefaultCapacity {
			t.Errorf("%s has the superblock %+v (%v) and the bucket %+v", name, super, err, b)
		}
		if b.Compression != client.CompressionAll {
			t.Errorf("%s has the compression %q, want all", name, b.Compression)
		}
		source.Volume = v.ID
	}
	_, err := s.Create(ctx, Request{Name: "tuned"})
	wantKind(t, "other parameters for the same name", err, foci.Conflict)
	_, err = s.Create(ctx, Request{Name: "corrected", Parameters: map[string]string{"groups": "5"}})
	wantKind(t, "a missing group", err, foci.Invalid)
	_, err = s.Create(ctx, Request{Name: "corrected", Parameters: map[string]string{"replicas": "1"}})
	if !is(foci.Invalid, err) || !strings.Contains(err.Error(), "needs automatic placement") {
		t.Errorf("replicas in a manual cluster return %v", err)
	}
	createWithFile(t, s, "corrected") // The failure has not used up the name.
}

func FuzzNames(f *testing.F) {
	f.Add("pvc-0c5d1a1e-2f0b-4c57-9d55-7a1f6f0d8a11")
	f.Add("Ünusual/../name-" + strings.Repeat("x", 128))
	f.Fuzz(func(t *testing.T, name string) {
		key := keyOfName(name)
		if id := newID(key); keyOfID(id) != key || foci.ValidateBucket(id) != nil {
			t.Errorf("the name %q has the unusable ID %q", name, id)
		}
	})
}

func FuzzRecords(f *testing.F) {
	f.Add([]byte(`{"id":"csi-a-0123456789ab","state":"ready"}`))
	f.Add([]byte(`{"id":"photos","state":"deleting"}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if v, err := decodeRecord[Volume]("csi-a", data); err == nil && !strings.HasPrefix(v.ID, "csi-a-") {
			t.Errorf("the record names the foreign bucket %q", v.ID)
		}
	})
}

func FuzzParameters(f *testing.F) {
	for key, value := range map[string]string{"groups": "1, 2,2", "replicas": "16", "erasure": "4+2", "compress": "true", "leaseTTL": "1ms", "rootMode": "17777", "rootUID": "-1", "size": "1"} {
		f.Add(key, value)
	}
	f.Fuzz(func(t *testing.T, key, value string) {
		o, err := ParseParameters(map[string]string{key: value})
		if err != nil && !is(foci.Invalid, err) || err == nil && (o.Mode == 0 || o.Mode > 0o7777 || o.TTL != 0 && o.TTL < volume.MinTTL || o.Grace < 0) {
			t.Errorf("%q=%q gives %+v and %v", key, value, o, err)
		}
	})
}
