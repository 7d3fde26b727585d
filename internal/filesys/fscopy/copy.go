package fscopy

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Options are the settings of [Take].
type Options struct {
	// Purpose, such as "(foci backup)", is shown in place of a mount point in the list of mounts.
	Purpose string
	// Patience is how long to wait for the mounts or the cluster, in addition to the wait for a silent
	// mount. Zero means 2 minutes.
	Patience time.Duration
	// MaxPause is as in [mount.FreezeOptions]. Zero means Patience.
	MaxPause time.Duration
	// RecoverSilent recovers a mount that is silent for one TTL, as another mount would. That mount loses its unflushed
	// changes and its locks. By default, the copy waits for up to [mount.SilenceLimit].
	RecoverSilent bool
	// Snapshot is the name of a snapshot to copy instead of the current files. The mounts are then not paused.
	Snapshot string
	// Snapshots also copies the pages of the named snapshots, for [Copy.History].
	Snapshots bool
	// Everything implies the Snapshots option, and also copies the trash and the held lists. In format 1, the trash is
	// always copied.
	Everything bool
	// Limited protects a node from oversized or malicious objects in the bucket. It bounds the memory of the copy, and
	// sets [volume.Options.Limited].
	Limited bool
	// Progress, if not nil, is called for each object that is read.
	Progress func()
	// Waiting, if not nil, is called every few seconds while a mount delays the freeze.
	Waiting func(reason string)
}

// Copy holds a file system's metadata as of one moment.
type Copy struct {
	*freezer
	Time time.Time // Time is when the file system was frozen.
	// Paused is how long the mounts could not make changes.
	Paused time.Duration
	// Sessions holds the sessions that had an intact object during the freeze.
	Sessions map[fsformat.SessionID]fsformat.Session
	// Damaged holds the error of each object that could not be read, and the error of each malformed session object.
	Damaged map[string]error
	// Generation identifies the temporary snapshot that the copy shows, and Catalog is the first catalog with that
	// snapshot. Both are zero in format 1. With Options.Snapshot, they describe the named snapshot instead.
	Generation fsformat.Generation
	Catalog    fsformat.Catalog

	// latest is the most recently read catalog. It shows which snapshots have been removed.
	latest  fsformat.Catalog
	memory  int64 // memory estimates the bytes that the copy keeps outside the spool.
	session *client.Session
	spool   spool
	objects map[string]stored
	// headers holds the stored pages without their rows. It is empty in format 1.
	headers map[fsformat.PageID]*fsformat.Page
}

type stored struct {
	span
	version    foci.Version
	sealedWith string
}

// Take copies the metadata of the file system in a bucket. The client needs the rights to read and to
// write the bucket. The caller must close the copy.
func Take(ctx context.Context, c *client.Client, bucket string, o Options) (*Copy, error) {
	f, err := openFreezer(ctx, c, bucket, o)
	if err != nil {
		return nil, err
	}
	s := newCopy(c, f)
	if o.Snapshot != "" {
		err = s.selectSnapshot(ctx, o.Snapshot)
	} else {
		err = s.copyFrozen(ctx, o)
	}
	if err == nil && s.Generation != 0 {
		err = s.copySnapshot(ctx, o)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	s.Paused = f.paused
	return s, nil
}

func newCopy(c *client.Client, f *freezer) *Copy {
	return &Copy{
		freezer: f, Sessions: map[fsformat.SessionID]fsformat.Session{}, Damaged: map[string]error{},
		session: peer.With(c.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessMetadata}),
		spool:   spool{limit: spoolMemory}, objects: map[string]stored{}, headers: map[fsformat.PageID]*fsformat.Page{},
	}
}

// copyFrozen pauses the mounts, copies the objects that no snapshot preserves, and lets the mounts continue.
func (s *Copy) copyFrozen(ctx context.Context, o Options) error {
	if err := s.freeze(ctx); err != nil {
		return err
	}
	s.Time = time.Now()
	// Read the sessions before the pages. Otherwise a recovery between the two reads could make a valid page
	// look disowned; see fsformat.Session.Disowns.
	if err := s.fetch(ctx, fsformat.SessionPrefix, s.addSession); err != nil {
		return err
	}
	if !s.Super.Format2 {
		if err := s.addAll(ctx, fsformat.CounterKey, fsformat.TrashPrefix, fsformat.PagePrefix); err != nil {
			return err
		}
		return s.call(ctx, "resume the mounts", (*mount.Call).Thaw)
	}
	if o.Everything {
		if err := s.addAll(ctx, fsformat.TrashPrefix); err != nil {
			return err
		}
	}
	return s.takeSnapshot(ctx)
}

// addAll copies the objects that have one of the prefixes.
func (s *Copy) addAll(ctx context.Context, prefixes ...string) error {
	for _, prefix := range prefixes {
		if err := s.fetch(ctx, prefix, s.add); err != nil {
			return err
		}
	}
	return nil
}

func (s *Copy) addSession(o Object) error {
	id, ok := fsformat.ParseSessionKey(o.Key)
	if !ok {
		return nil
	}
	session, err := fsformat.DecodeSession(o.Data)
	if err = cmp.Or(o.Err, err); err != nil {
		s.Damaged[o.Key] = err
	} else {
		s.Sessions[id] = session
	}
	return s.spend(len(o.Data))
}

func (s *Copy) add(o Object) error {
	if o.Err != nil {
		s.Damaged[o.Key] = o.Err
		return nil
	}
	at, err := s.spool.add(o.Data)
	s.objects[o.Key] = stored{at, o.Version, o.SealedWith}
	return err
}

// Release lets the mounts delete the copy's blocks. It fails if the freeze or the snapshot has expired, in which
// case the copy may be incomplete. The metadata stays readable.
func (s *Copy) Release(ctx context.Context) error {
	if s.Generation == 0 {
		return s.endFreeze(ctx)
	}
	return s.releaseSnapshot(ctx)
}

// Close ends the freeze, the snapshot and the session, and discards the copy.
func (s *Copy) Close() {
	s.close()
	s.spool.close()
}

// Keys returns the sorted keys of the copied objects that have a prefix.
func (s *Copy) Keys(prefix string) []string {
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(s.objects)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
	slices.Sort(keys)
	return keys
}

// ErrMissing is the error for an object that the copy does not have.
var ErrMissing error = &foci.Error{Kind: foci.NotFound, Msg: "the object is missing"}

// Read returns a copied object, which the caller must not modify. It fails with [ErrMissing], with
// Corrupt if the object was unreadable, and with Internal if the temporary file fails.
func (s *Copy) Read(key string) ([]byte, error) {
	o, ok := s.objects[key]
	if !ok {
		return nil, cmp.Or(s.Damaged[key], ErrMissing)
	}
	return s.spool.read(o.span)
}

// Version returns the version of a copied object.
func (s *Copy) Version(key string) foci.Version { return s.objects[key].version }

// ErrDisowned is the error for a deleted page that a delayed write has stored again. The file system treats such a page
// as missing.
var ErrDisowned error = &foci.Error{Kind: foci.NotFound, Msg: "the page is a leftover of a recovered session"}

// Page returns a decoded page. It fails like [Copy.Read], with Corrupt if the page is malformed,
// and with [ErrDisowned].
func (s *Copy) Page(id fsformat.PageID) (*fsformat.Page, error) { return s.PageIn(id, id.Key()) }

// PageIn is like [Copy.Page], but reads the page from a key that [Copy.KeyAt] has returned.
func (s *Copy) PageIn(id fsformat.PageID, key string) (*fsformat.Page, error) {
	data, err := s.Read(key)
	if err != nil {
		return nil, err
	}
	p, err := fsformat.DecodePage(id, data)
	if err != nil {
		return nil, err
	}
	if holder, ok := s.Sessions[p.Holder]; ok && holder.Disowns(&p) {
		return nil, ErrDisowned
	}
	return &p, nil
}

// IsDamage reports whether an error of Read or Page indicates damage in the file system, as opposed to a failure of
// this process.
func IsDamage(err error) bool {
	return err != nil && (foci.KindOf(err) == foci.Corrupt || foci.KindOf(err) == foci.NotFound)
}
