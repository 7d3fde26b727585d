package repo

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
)

// CheckpointInterval is how often a running backup must call [Draft.Checkpoint].
const CheckpointInterval = 30 * time.Second

// maxAttempts limits how often an operation starts again because another process has changed the roots.
const maxAttempts = 100

// Draft is a backup that is being written.
type Draft struct {
	store   Store
	id      string
	markers damageMarkers // markers holds the files that were known to be damaged when the backup began.
	files   atomic.Int64  // files counts the data files.
	written atomic.Int64

	writing wait.Mutex // writing orders the writes of the manifest, and guards ended.
	ended   bool

	mu sync.Mutex
	m  *Manifest // guarded by mu
}

// Begin starts a backup with the manifest m. The parent is the newest suitable backup of the same series. If there is a
// parent, the draft begins with the parent's parts and data keys.
func Begin(ctx context.Context, s Store, m Manifest, suits func(parent *Manifest) bool) (*Draft, error) {
	marked, err := readMarkers(ctx, s)
	if err != nil {
		return nil, err
	}
	for range maxAttempts {
		roots, err := listRoots(ctx, s)
		if err != nil {
			return nil, err
		}
		own := m
		own.ID, own.Parts, own.Volumes = newID(roots), slices.Clone(m.Parts), map[string]Volume{}
		parent, encoded, err := adopt(ctx, s, roots, &own, suits)
		if isMissing(err) {
			continue
		}
		d := &Draft{store: s, id: own.ID, markers: marked, m: &own}
		if err == nil {
			err = d.Checkpoint(ctx)
		}
		if err != nil || encoded == nil {
			return d, err
		}
		if same, err := isUnchanged(ctx, s, parent, encoded); same || err != nil {
			own.Tentative = false
			return d, err
		}
		if err := Tidy(ctx, s, rootPath(d.id, draftSuffix)); err != nil { // No backup continues from a tentative draft.
			return nil, err
		}
	}
	return nil, errChanging(s)
}

func errChanging(s Store) error {
	return &foci.Error{Kind: foci.Busy, Where: s.String(), Msg: "other processes keep changing the list of backups", Fix: "run the command again later"}
}

// newID returns an ID that sorts after all roots, even if the clock has gone back.
func newID(roots []root) string {
	at := time.Now().UTC()
	if n := len(roots); n > 0 {
		if last, err := time.Parse(idTime, roots[n-1].id[:len(idTime)]); err == nil && at.Before(last.Add(time.Second)) {
			at = last.Add(time.Second)
		}
	}
	var random [4]byte
	_, _ = rand.Read(random[:]) // never fails
	return fmt.Sprintf("%s-%x", at.Format(idTime), random)
}

// adopt chooses the parent of m and copies its parts. It returns the parent's encoding, or nil if there is no parent.
func adopt(ctx context.Context, s Store, roots []root, m *Manifest, suits func(*Manifest) bool) (root, []byte, error) {
	for _, r := range slices.Backward(roots) {
		parent, encoded, err := r.read(ctx, s)
		if err != nil && !IsDamage(err) {
			return r, nil, err
		}
		if encoded != nil && !parent.Tentative && m.SameSeries(parent) && suits(parent) {
			m.Parent, m.Parts, m.DataKeys, m.Tentative = parent.ID, parent.Parts, parent.DataKeys, true
			maps.Copy(m.Volumes, parent.Volumes)
			return r, encoded, nil
		}
	}
	return root{}, nil, nil
}

// isUnchanged reports whether a root is still valid and has the given encoding.
func isUnchanged(ctx context.Context, s Store, r root, encoded []byte) (bool, error) {
	now, err := s.Get(ctx, r.path(), 0, maxManifest)
	if isMissing(err) || err == nil && !bytes.Equal(now, encoded) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	roots, err := listRoots(ctx, s)
	return slices.Contains(roots, r), err
}

// Update passes the manifest to the change function. That function may read and modify the manifest, but must not keep
// it.
func (d *Draft) Update(change func(*Manifest)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(d.m)
}

// Checkpoint stores the draft, so that the next backup can continue from it. It fails if the backup has been removed.
func (d *Draft) Checkpoint(ctx context.Context) error { return d.write(ctx, false) }

// Commit completes the backup and returns its manifest. It fails if the backup has been removed.
func (d *Draft) Commit(ctx context.Context) (*Manifest, error) { return d.m, d.write(ctx, true) }

func (d *Draft) write(ctx context.Context, complete bool) (err error) {
	d.writing.Lock()
	defer d.writing.Unlock()
	if d.ended {
		return nil
	}
	var b []byte
	d.Update(func(m *Manifest) {
		m.Ended, m.Written = time.Now().UTC(), d.written.Load()
		b, err = m.encode()
	})
	if err != nil {
		return err
	}
	if complete {
		if err := d.store.Put(ctx, rootPath(d.id, copySuffix), b); err != nil {
			return err
		}
	}
	d.ended = complete // A draft must not be written after the manifest, even if the outcome of the manifest's write is unknown.
	if err := d.store.Put(ctx, root{d.id, !complete}.path(), b); err != nil {
		return err
	}
	if complete {
		if err := Tidy(ctx, d.store, rootPath(d.id, draftSuffix)); err != nil { // The manifest supersedes its draft.
			return err
		}
	}
	if removed, err := exists(ctx, d.store, d.id, removedSuffix); !removed {
		return err
	}
	d.ended = true
	return errors.Join(&foci.Error{
		Kind: foci.Conflict, Where: d.store.String(), Msg: "backup " + d.id + " was removed while it ran", Fix: "run the command again",
	}, deleteRoots(ctx, d.store, d.id))
}

// put stores a new data file of a part, and returns the file's name.
func (d *Draft) put(ctx context.Context, p *Part, suffix string, data []byte) (string, error) {
	name := fmt.Sprintf("%s-%d%s", d.id, d.files.Add(1), suffix)
	d.written.Add(int64(len(data)))
	return name, d.store.Put(ctx, p.path(name), data)
}
