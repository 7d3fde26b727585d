package backup

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// The values of [Item.Type].
const (
	TypeObject       = "object"
	TypeDeleteMarker = "delete_marker"
	TypeFolder       = "folder" // a common prefix of keys, or a directory of a file system
	TypeFile         = "file"
	TypeSymlink      = "symlink"
	TypeSpecial      = "special" // a device, a FIFO or a socket
	TypeDamaged      = "damaged" // an object of which only the name is readable
)

// Item is an object, a version, a folder or a file of a backup.
type Item struct {
	Bucket string `json:"bucket"`
	// Key is the object's key, or the file's path. The key of a folder ends with a slash.
	Key      string    `json:"key"`
	Type     string    `json:"type"`
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified,omitzero"`

	// VersionID and Latest are set only in a listing of versions.
	VersionID client.VersionID `json:"version_id,omitempty"`
	Latest    bool             `json:"latest,omitempty"`

	// Mode is the text of a file's [io/fs.FileMode], and Target is the target of a symbolic link.
	Mode   string `json:"mode,omitempty"`
	Target string `json:"target,omitempty"`

	// Order sorts the versions of a key.
	Order foci.Version `json:"-"`
	// Stamp identifies the writes that made the item, and Sum identifies its content and metadata. An item is unchanged if its
	// Stamp or its Sum is unchanged. Sum is zero if it is unknown.
	Stamp, Sum uint64 `json:"-"`
}

// compareItems orders items by name, and the versions of a key from the newest to the oldest.
func compareItems(a, b Item) int {
	if order := cmp.Or(strings.Compare(a.Bucket, b.Bucket), strings.Compare(a.Key, b.Key)); order != 0 {
		return order
	}
	return b.Order.Compare(a.Order)
}

// Listing selects the items of [Browser.List] and [Diff].
type Listing struct {
	// Bucket may be empty for Diff, which then compares all buckets and file systems.
	Bucket string
	// Prefix selects the keys that begin with it. In a file system, it is the path of a file or a directory,
	// which may begin with .snapshots/NAME.
	Prefix string
	// Recursive lists every key. Otherwise keys that share their text up to the next slash are listed as one folder.
	Recursive bool
	// Versions lists all versions and delete markers.
	Versions bool
	// Snapshot selects a snapshot of a file system instead of its current files.
	Snapshot string
}

func (l *Listing) selection() Selection { return Selection{Bucket: l.Bucket, Prefix: l.Prefix} }

// List calls visit for the selected items in the order of their names. It fails with NotFound if nothing matches.
//
// A repository has no index of names. List therefore reads the header of every record in the bucket, whatever the prefix.
func (b *Browser) List(ctx context.Context, l Listing, visit func(Item) error) error {
	b.noteOmissions(l.selection())
	if err := b.check(l); err != nil {
		return err
	}
	if b.IsFileSystem(l.Bucket) {
		return b.listFiles(ctx, l, visit)
	}
	items := &sorter[Item]{compare: compareItems}
	defer items.close()
	if err := b.listObjects(ctx, l, nil, items.add); err != nil {
		return err
	}
	var last Item
	for item, err := range items.sorted() {
		if err == nil && (item.Type != TypeFolder || item.Key != last.Key) {
			err = visit(item)
		}
		if err := cmp.Or(err, context.Cause(ctx)); err != nil {
			return orCanceled(ctx, err)
		}
		last = item
	}
	if last.Type == "" {
		return b.requireBucket(ctx, l.selection())
	}
	return nil
}

// check refuses the options that do not apply to the selected bucket.
func (b *Browser) check(l Listing) error {
	isFileSystem := b.IsFileSystem(l.Bucket)
	switch {
	case rights.IsReserved(l.Bucket):
		return &foci.Error{Kind: foci.Invalid, Where: "bucket " + l.Bucket, Msg: "a reserved bucket holds only Foci's own records", Fix: "choose another bucket"}
	case l.Versions && isFileSystem:
		return &foci.Error{Kind: foci.Invalid, Where: "file system " + l.Bucket, Msg: "files have no versions", Fix: "choose another backup, or a snapshot with --snapshot"}
	case l.Snapshot != "" && !isFileSystem:
		return &foci.Error{Kind: foci.Invalid, Where: b.from.String(), Msg: "the backup has no file system " + l.Bucket, Fix: "check the name, or leave out --snapshot"}
	case l.Versions && !b.m.ObjectModel:
		b.Warn("a release before 0.4.0 made this backup, so its noncurrent versions appear only after a restore of the whole cluster")
	}
	return nil
}

// listObjects calls add concurrently for the selected objects, in any order. A folder may be repeated. If the argument
// except is not nil, listObjects may skip the objects that have the same records in that backup.
func (b *Browser) listObjects(ctx context.Context, l Listing, except Source, add func(Item) error) error {
	var unwrap archive.UnwrapFunc // A listing needs encryption keys only to read the IDs of encrypted versions.
	if l.Versions {
		unwrap = b.unwrap(ctx)
	}
	return b.eachUnit(ctx, l.selection(), func(ctx context.Context, unit int) error {
		want, err := differentFrom(ctx, b.from, except, unit)
		if err != nil {
			return err
		}
		return b.outlines(ctx, unit, l.selection(), unwrap, want, func(name foci.Name, o savedObject) error {
			if rights.IsReserved(name.Bucket) || b.IsFileSystem(name.Bucket) {
				return nil
			}
			b.Progress.Objects.Add(1)
			items, err := b.itemsOf(ctx, name, o, l.Versions)
			if folder, _, below := strings.Cut(name.Key[len(l.Prefix):], "/"); below && !l.Recursive && len(items) > 0 {
				items = []Item{{Bucket: name.Bucket, Key: l.Prefix + folder + "/", Type: TypeFolder}}
			}
			for i := 0; i < len(items) && err == nil; i++ {
				err = add(items[i])
			}
			return err
		})
	})
}

// differentFrom returns a filter for the entries of a unit. The filter may reject the entries that are the same in both
// backups.
func differentFrom(ctx context.Context, from, other Source, unit int) (func(*repo.Entry) bool, error) {
	a, _ := from.(*stored)
	b, _ := other.(*stored)
	if a == nil || b == nil || len(a.m.Parts) != len(b.m.Parts) {
		return anyEntry, nil
	}
	c, err := repo.Salvage(ctx, b.store, b.parts[unit])
	if err != nil {
		return nil, err
	}
	return func(e *repo.Entry) bool { return !e.SameRecords(c.Find(e.Key)) }, nil
}

// itemsOf returns all versions of an object, or only its current content, if it has any.
func (b *Browser) itemsOf(ctx context.Context, name foci.Name, o savedObject, versions bool) (items []Item, err error) {
	h, entries := new(history), map[int]record.Entry{}
	var sealed *savedVersion // sealed is the newest versioned record, if any version is encrypted and was read without its key.
	for _, position := range o.Records() {
		r, err := o.Read(ctx, position)
		if isDamage(err) {
			b.failures.add(fmt.Errorf("%v: %w", name, err))
			return []Item{{Bucket: name.Bucket, Key: name.Key, Type: TypeDamaged}}, nil
		}
		if err != nil {
			return nil, err
		}
		entries[position] = r.Entry
		if !r.Op.IsVersioned() || sealed == nil && !archive.IsOutline(r) {
			h.add(position, r)
			continue
		}
		sealed = &savedVersion{marker: r.Op == record.OpMarker}
		sealed.Written = r.Version
		sealed.include(position, r)
	}
	all := h.versions()
	if sealed != nil {
		all = []*savedVersion{sealed}
	}
	for i, v := range all {
		item, latest := v.item(name, entries), i == len(all)-1
		if versions {
			item.VersionID, item.Order, item.Latest = b.versionID(v), v.ID, latest
		}
		if versions || latest && !v.marker {
			items = append(items, item)
		}
	}
	return items, nil
}

// item describes a version, given the entries of the object's records by position.
func (v *savedVersion) item(name foci.Name, entries map[int]record.Entry) Item {
	item := Item{Bucket: name.Bucket, Key: name.Key, Type: TypeObject, Size: objmeta.ContentSize(v.size, v.meta), Modified: v.modified()}
	if v.marker {
		item.Type = TypeDeleteMarker
	}
	var stamps, sums []byte
	known := true
	for _, position := range v.records {
		e := entries[position]
		version := e.Version.Bytes()
		stamps, sums = append(stamps, version[:]...), append(sums, e.Hash[:]...)
		known = known && e.Hash != record.Hash{}
	}
	item.Stamp = xxh3.Hash(stamps)
	switch {
	case v.ID.Nonce == 0: // The version is encrypted.
	case !v.Null: // A version gets a new record when it becomes current again, but its Written time stays the same.
		written := v.Written.Bytes()
		item.Sum = xxh3.Hash(append(written[:], v.meta...))
	case known:
		item.Sum = xxh3.Hash(sums)
	}
	return item
}

func (v *savedVersion) modified() time.Time { return time.Unix(0, v.Written.Time).UTC() }

// versionID returns the ID under which clients know the version.
func (b *Browser) versionID(v *savedVersion) client.VersionID {
	if !b.m.ObjectModel { // In releases without the object model, the gateways kept the ID in the metadata.
		return cmp.Or(client.VersionID(objmeta.Decode(v.meta).Version), client.NullVersion)
	}
	if v.Null {
		return client.NullVersion
	}
	return client.VersionID(v.ID.String())
}
