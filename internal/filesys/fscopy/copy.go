package fscopy

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Options are the settings of [Take].
type Options struct {
	// Purpose, such as "(foci backup)", stands in for the mount point in the list of mounts.
	Purpose string
	// Patience is how long to wait for the mounts or the cluster, in addition to the time that it takes to
	// detect a dead mount. Zero means 2 minutes.
	Patience time.Duration
}

const (
	defaultPatience = 2 * time.Minute
	// closeTimeout limits the attempt to end the session. If the attempt fails, the session expires.
	closeTimeout = 5 * time.Second
)

// Copy is a copy of a file system's metadata: its session counter, its pages and its trash.
type Copy struct {
	Super fsformat.Superblock
	Time  time.Time // Time is when the file system was frozen.
	// Paused is how long the mounts could not make changes.
	Paused time.Duration
	// Sessions holds the sessions that had an intact object during the freeze.
	Sessions map[fsformat.SessionID]fsformat.Session
	// Damaged holds the error of each object that could not be read, and of each malformed session.
	Damaged map[string]error

	bucket   string
	session  *client.Session
	volume   *volume.Volume
	patience time.Duration
	frozen   bool // frozen reports that the freeze may be in effect.
	spool    spool
	objects  map[string]stored
}

type stored struct {
	span
	version    foci.Version
	sealedWith string
}

// Take takes a copy of the file system in a bucket. The client needs the rights to read and to
// write the bucket. The caller must close the copy.
func Take(ctx context.Context, c *client.Client, bucket string, o Options) (*Copy, error) {
	s := &Copy{
		Sessions: map[fsformat.SessionID]fsformat.Session{}, Damaged: map[string]error{},
		bucket: bucket, session: c.Session(client.SessionOptions{FileSystem: client.FileSystemMetadata}),
		spool: spool{limit: spoolMemory}, objects: map[string]stored{},
	}
	var err error
	if s.Super, err = volume.Superblock(ctx, c, bucket); err != nil {
		return nil, err
	}
	s.patience = cmp.Or(o.Patience, defaultPatience) + 3*s.Super.TTL
	opening, cancel := context.WithTimeout(ctx, s.patience)
	defer cancel()
	if s.volume, err = volume.Open(opening, c, bucket, volume.Options{Path: o.Purpose}); err != nil {
		if foci.KindOf(err) == foci.Denied {
			err = &foci.Error{
				Kind: foci.Denied, Where: "file system " + bucket, Msg: "pausing the mounts needs the right to write to the bucket",
				Fix: "pass a credential with that right, with --credential",
			}
		}
		return nil, err
	}
	if err := s.copyFrozen(ctx, c); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// ErrMountStalled reports that a running mount did not acknowledge the freeze, although the cluster responds.
var ErrMountStalled = errors.New("a mount has not stored its changes")

func (s *Copy) freeze(ctx context.Context, c *client.Client) error {
	owned := false
	err := s.call(ctx, "pause the mounts", func(call *mount.Call) error {
		owned = owned || call.OwnsFreeze()
		return call.Freeze()
	})
	if err == nil || foci.KindOf(err) != foci.Busy || !owned {
		return err
	}
	probing, cancel := context.WithTimeout(ctx, s.patience)
	defer cancel()
	if _, outage := volume.Superblock(probing, c, s.bucket); outage != nil {
		return err
	}
	return &foci.Error{
		Kind: foci.Busy, Msg: "cannot pause the mounts within " + s.patience.String(), Err: ErrMountStalled,
		Fix: "run foci fs stat " + s.bucket + " to list the mounts; if a mount logs that it has no space, delete files through that mount or add space",
	}
}

func (s *Copy) copyFrozen(ctx context.Context, c *client.Client) error {
	began := time.Now()
	s.frozen = true
	if err := s.freeze(ctx, c); err != nil {
		return err
	}
	s.Time = time.Now()
	// Read the sessions before the pages. Otherwise a recovery between the two reads could make a valid page
	// look disowned; see fsformat.Session.Disowns.
	if err := Fetch(ctx, s.session, s.bucket, fsformat.SessionPrefix, s.addSession); err != nil {
		return err
	}
	for _, prefix := range []string{fsformat.CounterKey, fsformat.TrashPrefix, fsformat.PagePrefix} {
		if err := Fetch(ctx, s.session, s.bucket, prefix, s.add); err != nil {
			return err
		}
	}
	err := s.call(ctx, "resume the mounts", (*mount.Call).Thaw)
	s.Paused = time.Since(began)
	return err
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
	return nil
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

// call runs one step of the freeze, and explains its failure.
func (s *Copy) call(ctx context.Context, step string, f func(*mount.Call) error) error {
	limited, cancel := context.WithTimeout(ctx, s.patience)
	defer cancel()
	err := s.volume.Do(limited, f)
	e := &foci.Error{Kind: foci.KindOf(err), Msg: "cannot " + step, Err: err}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return foci.Errorf(foci.Canceled, "canceled: %w", context.Cause(ctx))
	case limited.Err() != nil:
		e.Kind, e.Msg, e.Err = foci.Busy, e.Msg+" within "+s.patience.String(), nil
		e.Fix = "run foci fs stat " + s.bucket + " to look for another backup or check, and foci nodes to see which nodes are down"
	case errors.Is(err, mount.ESTALE):
		e.Kind, e.Msg, e.Err = foci.Busy, "the freeze expired, because this process could not renew its lease for "+s.Super.TTL.String(), nil
		e.Fix = "run the command again"
	case errors.Is(err, mount.EIO):
		e.Kind, e.Fix = foci.Corrupt, "a session or its journal may be damaged: run foci scrub, or restore a backup"
	}
	return e
}

// Release lets the mounts delete blocks again. It fails if the freeze has expired, in which case
// blocks of the copy may have been deleted. The metadata stays readable.
func (s *Copy) Release(ctx context.Context) error {
	err := s.call(ctx, "end the freeze", (*mount.Call).EndFreeze)
	s.frozen = s.frozen && err != nil
	return err
}

// Volume returns the volume that holds the freeze. It is valid until the copy is closed.
func (s *Copy) Volume() *volume.Volume { return s.volume }

// Close ends the freeze and the session, and discards the copy.
func (s *Copy) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if s.frozen {
		_ = s.Release(ctx) // The freeze also ends with its session.
	}
	_ = s.volume.Close(ctx) // Another mount recovers a session that was not closed.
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

// ErrDisowned is the error for a page that a delayed writer stored after the page had been deleted.
// The file system treats such a page as missing.
var ErrDisowned error = &foci.Error{Kind: foci.NotFound, Msg: "the page is a leftover of a recovered session"}

// Page returns a decoded page. It fails like [Copy.Read], with Corrupt if the page is malformed,
// and with [ErrDisowned].
func (s *Copy) Page(id fsformat.PageID) (*fsformat.Page, error) {
	data, err := s.Read(id.Key())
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

// IsDamage reports whether an error of Read or Page describes the file system, and not a failure of
// this process.
func IsDamage(err error) bool {
	return err != nil && (foci.KindOf(err) == foci.Corrupt || foci.KindOf(err) == foci.NotFound)
}
