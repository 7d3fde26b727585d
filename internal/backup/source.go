package backup

import (
	"context"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Source is a complete backup that can be restored; see [OpenDirectory] and [OpenRepository]. Its methods
// fail with Corrupt if the backup is damaged, and may be called concurrently.
type Source interface {
	// String names the backup in messages.
	String() string

	description() *archive.Description
	report() Report
	// checkManifest returns an error if one of the manifest's two copies is damaged. The source uses the intact copy.
	checkManifest(ctx context.Context) error
	// units returns the pieces of the backup that can be restored independently. The other methods take indexes into the result.
	units() []unit
	// verifiedBytes returns the amount by which verify advances Progress.Bytes.
	verifiedBytes() int64
	// verify reads the wanted units and returns their damage. If unwrap is not nil, it also decrypts them.
	verify(ctx context.Context, o *Options, unwrap archive.UnwrapFunc, wanted func(unit int) bool) (*findings, error)
	// records calls visit for the records of one object after the other. Each chunk precedes its first manifest record. It stops at
	// the first damage, which may be in the middle of an object.
	records(ctx context.Context, unit int, unwrap archive.UnwrapFunc, visit func(*record.Record) error) error
	// objects calls visit for the selected objects, and possibly for unselected objects too. visit may pass an object
	// to another goroutine. The method calls the wait function as its last step, and each object stays readable until
	// that function returns. The method continues after damage. The objects report their own damage, and the result
	// reports any other damage.
	objects(ctx context.Context, unit int, sel Selection, unwrap archive.UnwrapFunc, visit func(savedObject) error, wait func() error) error
	// fileSystemObjects calls visit for the objects of a file system's unit. visit may keep the data, and may get an
	// object twice. The method reports damage that it can skip to the lost callback.
	fileSystemObjects(ctx context.Context, unit int, unwrap archive.UnwrapFunc, visit func(key string, data []byte, sealedWith string) error, lost func(error)) error
	// fileSystem gives random access to the objects of a file system, except for the superblock. unwrap must not be nil.
	fileSystem(saved *archive.FileSystem, unwrap archive.UnwrapFunc) volume.Objects
	// locks calls visit for the locks of the selected objects, one at a time. It reports damage to the lost callback,
	// and continues.
	locks(ctx context.Context, sel Selection, visit func(*archive.VersionLock) error, lost func(error)) error
}

// unit is a file of a directory, or a part of a repository.
type unit struct {
	fileSystem     string // fileSystem is the bucket of the unit's file system, or empty.
	first, last    uint64 // first and last are the token range of a unit without a file system.
	objects, bytes uint64
	live           uint64 // live is the least number of objects and chunks that the unit adds to a cluster.
}

func unitOf(first, last uint64, c *archive.Counts) unit {
	return unit{first: first, last: last, objects: c.Objects, bytes: c.Bytes, live: c.Live + c.Chunks - c.Shared}
}

// savedObject gives random access to the records of one object. It is not safe for concurrent use.
type savedObject interface {
	// Records returns the positions of the records in version order, without chunks. There is at least one.
	Records() []int
	// Read returns the record or chunk at a position. The caller must not modify it.
	Read(ctx context.Context, position int) (*record.Record, error)
	// ChunksOf returns the positions of the chunks that a manifest record lists.
	ChunksOf(manifest *record.Record) ([]int, error)
	// Name returns the object's name, even if its records are damaged. It returns the zero name if the name is lost too.
	Name(ctx context.Context) (foci.Name, error)
}

// Selection selects objects of a backup. The zero value selects everything.
type Selection struct {
	Bucket string
	Prefix string // Prefix selects the keys that begin with it.
	Key    string // Key, if not empty, selects one object. Prefix must then be empty.
}

func (s Selection) has(n foci.Name) bool {
	return s.Bucket == "" || n.Bucket == s.Bucket && strings.HasPrefix(n.Key, s.Prefix) && (s.Key == "" || n.Key == s.Key)
}

// id returns the ID of the only selected object. Key must not be empty.
func (s Selection) id() foci.ID { return foci.ObjectID(foci.Name{Bucket: s.Bucket, Key: s.Key}) }

// mayBeIn reports whether a unit can hold a selected object.
func (s Selection) mayBeIn(u unit) bool {
	return u.fileSystem == "" && u.objects > 0 && (s.Key == "" || u.first <= s.id().Prefix() && s.id().Prefix() <= u.last)
}
