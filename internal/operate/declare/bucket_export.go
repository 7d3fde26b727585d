package declare

import (
	"context"
	"math"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
)

// export makes a bucket show the files of a file system.
type export struct {
	FileSystem string `yaml:"file_system"`
	Directory  string `yaml:"directory"`
	UID        int64  `yaml:"uid"`
	GID        int64  `yaml:"gid"`
}

// planExport takes the place of [bucketChange.planPlacement] for a bucket that is or becomes an export. A new export starts
// as an empty bucket, and shows its files only when the policies that restrict them are in place.
func (b *bucketChange) planExport(ctx context.Context) error {
	if b.old.Export != nil && !equal(b.old.Export, b.next.Export) {
		return b.refuse("export", "an export cannot change: remove it with foci fs export rm, and declare it again")
	}
	if setting := b.settingOfObjects(); setting != "" {
		return b.fail(setting, forbidden("an export is read-only, and this export of a file system stores no objects: remove the setting"))
	}
	if b.old.Export == nil {
		if err := b.planNewExport(ctx); err != nil {
			return err
		}
	}
	if accept := b.next.AcceptLowRedundancy; accept != b.old.AcceptLowRedundancy {
		b.set(moving, client.BucketSettings{LowRedundancyAccepted: &accept})
	}
	return nil
}

// settingOfObjects returns the name of a declared setting that only a bucket with objects can have, or "".
func (b *bucketChange) settingOfObjects() string {
	n := &b.next
	for _, s := range []struct {
		name  string
		isSet bool
	}{
		{"groups", !equal(n.Groups, b.old.Groups)},
		{"replicas", n.Replicas != b.old.Replicas},
		{"erasure", n.Erasure != "" && n.Erasure != off},
		{"erasure_min_size", n.ErasureMinSize != 0},
		{"history", n.History != nil},
		{"object_lock", n.ObjectLock},
		{"versioning", n.Versioning != off},
		{"encryption", n.Encryption != ""},
		{"block_customer_keys", n.BlockCustomerKeys},
		{"compress", n.Compress != "" && n.Compress != off},
		{"quota", n.Quota != quota{}},
		{"lifecycle", len(n.Lifecycle) > 0},
		{"notifications", len(n.Notifications) > 0},
	} {
		if s.isSet {
			return s.name
		}
	}
	return ""
}

func (b *bucketChange) planNewExport(ctx context.Context) error {
	e, declared, cl := b.next.Export, child(b.node, "export"), b.p.cl
	// The file system's ID is a placeholder. The real ID is read when the export is added.
	definition := layout.Export{FileSystem: e.FileSystem, FileSystemID: strings.Repeat("0", 32), Directory: e.Directory, UID: uint32(e.UID), GID: uint32(e.GID)}
	switch {
	case child(declared, "uid") == nil || child(declared, "gid") == nil:
		return b.refuse("export", "an export has no default user or group: declare uid and gid")
	case min(e.UID, e.GID) < 0 || max(e.UID, e.GID) >= math.MaxUint32:
		return b.refuse("export", "want a uid and a gid from 0 to %d", int64(math.MaxUint32-1))
	case !b.p.fileSystems[e.FileSystem]:
		return b.refuse("export", "there is no file system %q: create it with foci fs create", foci.Clip(e.FileSystem))
	}
	if err := definition.Check(); err != nil {
		return b.fail("export", err)
	}
	if err := fsadmin.CheckDirectory(ctx, cl, e.FileSystem, e.Directory); err != nil {
		return b.fail("export", err)
	}
	switch page, err := b.p.session.ListPage(ctx, b.name, client.ListOptions{Limit: 1, Removed: true}); {
	case err != nil:
		return b.fail("export", err)
	case len(page.Items) > 0 || cl.HasBucket(b.name):
		return b.refuse("export", "the name has objects, tombstones of removed objects, or settings in the layout: choose another name")
	case b.isNew():
		b.add(preparing, func(ctx context.Context) error {
			_, err := b.p.session.MakeBucket(ctx, b.name, client.BucketSpec{ForExport: true, AdminsPublish: true})
			return err
		})
	default: // An interrupted run can leave an empty bucket in place of the export.
		b.risk("the empty bucket becomes an export, and its policy and ACL then apply to the files")
	}
	b.add(widening, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, b.p.options.Timeout)
		defer cancel()
		return cl.AddExport(ctx, b.name, e.FileSystem, definition.UID, definition.GID, client.ExportOptions{Directory: e.Directory, KeepSettings: true, Why: b.p.why})
	})
	return nil
}
