package s3repo

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// Versions calls each with the versions of every file whose name has a prefix, oldest first. Unless the time until is
// zero, it leaves out the versions that the store has created later. It reports whether the bucket keeps versions of
// these files.
func (s *Store) Versions(ctx context.Context, prefix string, until time.Time, each func(name string, versions []repo.Version) error) (isVersioned bool, err error) {
	err = s.list(ctx, s3store.ListOptions{Prefix: s.Prefix + prefix, Versions: true}, func(name string, entries []minio.ObjectInfo) error {
		var versions []repo.Version
		for _, e := range slices.Backward(entries) {
			isVersioned = isVersioned || isVersionID(e.VersionID)
			if until.IsZero() || !e.LastModified.After(until) {
				versions = append(versions, repo.Version{ID: e.VersionID, ETag: e.ETag, Size: e.Size, Time: e.LastModified, IsDeleted: e.IsDeleteMarker})
			}
		}
		if len(versions) == 0 {
			return nil
		}
		return each(name, versions)
	})
	return isVersioned, err
}

// isVersionID reports whether an ID comes from a bucket with versioning.
func isVersionID(id string) bool { return id != "" && id != "null" }

// past is a [repo.Past]. It reads each file by its version ID, so no later write or delete marker affects it.
type past struct {
	store *Store
	files []repo.PastFile // files is sorted by name.
}

// AsOf returns the repository as it was at a time of the store's clock. The result refuses all changes with
// [repo.ErrPast], and is valid as long as s is open.
func (s *Store) AsOf(ctx context.Context, at time.Time) (repo.Past, error) {
	p := &past{store: s}
	isVersioned, err := s.Versions(ctx, "", at, func(name string, versions []repo.Version) error {
		f := repo.PastFile{Name: name, IsDeleted: versions[len(versions)-1].IsDeleted}
		for _, v := range slices.Backward(versions) {
			if !v.IsDeleted {
				f.Contents = append(f.Contents, repo.Content{Version: v.ID, Size: v.Size})
			}
		}
		if len(f.Contents) > 0 {
			p.files = append(p.files, f)
		}
		return nil
	})
	switch {
	case s3store.Code(err) == "AccessDenied":
		return nil, &foci.Error{
			Kind: foci.Denied, Where: s.String(), Msg: "the earlier state of the repository cannot be read", Err: err,
			Fix: "use a key pair with the rights s3:ListBucketVersions and s3:GetObjectVersion",
		}
	case err != nil && !s3store.IsUnsupported(err):
		return nil, err
	case !isVersioned:
		return nil, &foci.Error{
			Kind: foci.Invalid, Where: s.String(), Msg: "the store keeps no versions at this location, so it has no earlier state",
			Fix: "check the location; to choose an older backup in a bucket without versioning, use --at instead of --as-of",
		}
	}
	slices.SortFunc(p.files, func(a, b repo.PastFile) int { return strings.Compare(a.Name, b.Name) })
	return p, nil
}

func (p *past) String() string { return p.store.String() }

// search returns the position of a name, or of the first file that sorts after the name.
func (p *past) search(name string) (int, bool) {
	return slices.BinarySearchFunc(p.files, name, func(f repo.PastFile, name string) int { return strings.Compare(f.Name, name) })
}

func (p *past) File(name string) repo.PastFile {
	if i, exists := p.search(name); exists {
		return p.files[i]
	}
	return repo.PastFile{Name: name, IsDeleted: true}
}

func (p *past) Files(dir string) []repo.PastFile {
	first, _ := p.search(dir + "/")
	end, _ := p.search(dir + "0") // This character follows the slash.
	return p.files[first:end]
}

func (p *past) Reading(c repo.Content) repo.Store { return pastVersion{p, c.Version} }

// pastVersion reads one version of a file.
type pastVersion struct {
	*past
	id string
}

func (v pastVersion) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	return v.store.get(ctx, name, v.id, offset, length)
}

func (p *past) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	f := p.File(name)
	if f.IsDeleted {
		return nil, repo.ErrMissing()
	}
	return p.Reading(f.Contents[0]).Get(ctx, name, offset, length)
}

func (p *past) List(_ context.Context, dir string, each func(name string, size int64) error) error {
	for _, f := range p.Files(dir) {
		if f.IsDeleted {
			continue
		}
		if err := each(f.Name, f.Contents[0].Size); err != nil {
			return err
		}
	}
	return nil
}

func (p *past) Put(context.Context, string, []byte) error { return repo.ErrPast }
func (p *past) Delete(context.Context, string) error      { return repo.ErrPast }
