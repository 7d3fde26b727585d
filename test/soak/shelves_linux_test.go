package soak

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

const itemPrefix = "items/"

// get returns the content of an object or a version, or an error that matches errAbsent.
func get(ctx context.Context, s *client.Session, n foci.Name, id client.VersionID) ([]byte, error) {
	r, err := s.Get(ctx, n, client.GetOptions{VersionID: id})
	if foci.KindOf(err) == foci.NotFound {
		return nil, errors.Join(errAbsent, err)
	}
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// objectShelf stores each item as an object.
type objectShelf struct {
	session *client.Session
	bucket  string
}

func (s *objectShelf) name(n int) foci.Name {
	return foci.Name{Bucket: s.bucket, Key: itemPrefix + strconv.Itoa(n)}
}

func (s *objectShelf) add(ctx context.Context, n int, content []byte) error {
	_, err := s.session.Put(ctx, s.name(n), bytes.NewReader(content), int64(len(content)), client.PutOptions{})
	return err
}

func (s *objectShelf) read(ctx context.Context, n int) ([]byte, error) {
	return get(ctx, s.session, s.name(n), "")
}

func (s *objectShelf) remove(ctx context.Context, n int) error {
	_, err := s.session.Remove(ctx, s.name(n))
	return err
}

func (s *objectShelf) list(ctx context.Context) (all []int, _ error) {
	for item, err := range s.session.List(ctx, s.bucket, client.ListOptions{Prefix: itemPrefix}) {
		if err != nil {
			return nil, err
		}
		n, err := strconv.Atoi(strings.TrimPrefix(item.Key, itemPrefix))
		if err != nil {
			return nil, fmt.Errorf("%w: nothing has written the key %q", errViolation, item.Key)
		}
		all = append(all, n)
	}
	return all, nil
}

// versionShelf stores each item as a version, with the item's number as its metadata.
type versionShelf struct {
	session  *client.Session
	bucket   string
	isLocked bool
	ids      map[int]client.VersionID // ids holds the versions that add or list has seen.
}

const versionsPerKey = 4

func (s *versionShelf) name(n int) foci.Name {
	return foci.Name{Bucket: s.bucket, Key: itemPrefix + strconv.Itoa(n/versionsPerKey)}
}

func (s *versionShelf) add(ctx context.Context, n int, content []byte) error {
	o := client.PutOptions{Meta: client.Meta([]byte(strconv.Itoa(n)))}
	if s.isLocked {
		o.Lock = client.ObjectLock{Mode: client.Compliance, RetainUntil: time.Now().Add(lockRetention)}
		if n < permanentItems {
			o.Lock.RetainUntil = time.Now().AddDate(1, 0, 0)
		}
	}
	r, err := s.session.Put(ctx, s.name(n), bytes.NewReader(content), int64(len(content)), o)
	if err == nil {
		s.ids[n] = r.VersionID
	}
	return err
}

func (s *versionShelf) read(ctx context.Context, n int) ([]byte, error) {
	return get(ctx, s.session, s.name(n), s.ids[n])
}

func (s *versionShelf) remove(ctx context.Context, n int) error {
	if _, err := s.session.DeleteVersion(ctx, s.name(n), s.ids[n]); err != nil && foci.KindOf(err) != foci.NotFound {
		return err
	}
	delete(s.ids, n)
	return nil
}

func (s *versionShelf) list(ctx context.Context) (all []int, _ error) {
	for v, err := range s.session.ListVersions(ctx, s.bucket, client.ListVersionsOptions{}) {
		if err != nil {
			return nil, err
		}
		n, err := strconv.Atoi(string(v.Meta))
		if err != nil || s.name(n).Key != v.Key {
			return nil, fmt.Errorf("%w: nothing has written the version %+v", errViolation, v)
		}
		all, s.ids[n] = append(all, n), v.ID
	}
	return all, nil
}

// fileShelf stores each item as a file. It reads from files, and writes to the mount point dir.
type fileShelf struct {
	files fs.FS
	dir   string
}

// unfinishedFile is the name of an item until its content is durable.
const unfinishedFile = "unfinished"

func (s *fileShelf) add(_ context.Context, n int, content []byte) error {
	path := filepath.Join(s.dir, unfinishedFile)
	if err := os.WriteFile(path, content, 0o644); err != nil {
		return err
	}
	if err := fsync(path); err != nil {
		return err
	}
	if err := os.Rename(path, filepath.Join(s.dir, strconv.Itoa(n))); err != nil {
		return err
	}
	return fsync(s.dir)
}

func fsync(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (s *fileShelf) read(_ context.Context, n int) ([]byte, error) {
	content, err := fs.ReadFile(s.files, strconv.Itoa(n))
	if errors.Is(err, fs.ErrNotExist) {
		err = errors.Join(errAbsent, err)
	}
	return content, err
}

func (s *fileShelf) remove(_ context.Context, n int) error {
	if err := os.Remove(filepath.Join(s.dir, strconv.Itoa(n))); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsync(s.dir)
}

func (s *fileShelf) list(context.Context) (all []int, _ error) {
	entries, err := fs.ReadDir(s.files, ".")
	for _, e := range entries {
		if e.Name() == unfinishedFile {
			continue
		}
		n, err := strconv.Atoi(e.Name())
		if err != nil {
			return nil, fmt.Errorf("%w: nothing has written the file %q", errViolation, e.Name())
		}
		all = append(all, n)
	}
	return all, err
}
