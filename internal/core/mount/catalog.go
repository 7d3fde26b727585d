package mount

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// catalogView is the mount's copy of the catalog. A writable mount reads the catalog when its session starts, at each
// change of the freeze object, and in each pass of the janitor.
type catalogView struct {
	*env

	current  fsformat.Catalog // The slices of current are never modified, so callers may keep them.
	revision revision
	readAt   time.Duration // readAt is when the last successful read was sent.
}

// format2 reports whether the mount may use the features of format 2. An upgrade changes the result from false to
// true, usually during a freeze.
func (v *catalogView) format2() bool { return v.current.Generation != 0 }

// Format2 reports whether the file system is known to have format 2.
func (c *Call) Format2() bool { return c.m.catalog.exists() }

// exists reports whether the file system must have a catalog, even if the mount has not read the catalog yet.
func (v *catalogView) exists() bool { return v.format2() || v.cfg.Super.Format2 }

// read updates the mount's copy of the catalog. It returns false if the catalog is damaged.
func (v *catalogView) read(t *task) bool {
	expected := v.exists()
	obj := t.getChanged(fsformat.CatalogKey, v.revision)
	if obj.unchanged || obj.missing() && !expected {
		v.readAt = max(v.readAt, obj.asked)
		return true
	}
	catalog, err := fsformat.DecodeCatalog(obj.data)
	if err != nil {
		v.reportDamage(fsformat.CatalogKey)
		return false
	}
	v.adopt(catalog, obj.revision)
	v.readAt = max(v.readAt, obj.asked)
	return true
}

func (v *catalogView) adopt(c fsformat.Catalog, rev revision) {
	if c.Edits >= v.current.Edits { // The responses to concurrent reads can arrive in any order.
		v.current, v.revision = c, rev
	}
}

// edit changes the catalog by compare-and-set. The callback may run again on a catalog that already has its
// change, because a write with an unknown outcome may have been applied.
func (v *catalogView) edit(t *task, change func(*fsformat.Catalog) Errno) Errno {
	for v.read(t) {
		next := v.current
		next.Snapshots = slices.Clone(next.Snapshots)
		if errno := change(&next); errno != 0 || slices.Equal(next.Encode(), v.current.Encode()) {
			return errno
		}
		next.Edits++
		if rev, ok := t.swap(fsformat.CatalogKey, v.revision, next.Encode()); ok {
			v.adopt(next, rev)
			return 0
		}
	}
	return EIO
}

// editCatalog is the body of a call that changes the catalog.
func (c *Call) editCatalog(edit func(*fsformat.Catalog) Errno) (err error) {
	defer c.finish(&err)
	c.enterWritable()
	c.runJob(func(t *task) { c.jobErrno = c.m.catalog.edit(t, edit) })
	return c.jobErrno.asError()
}

// Catalog reads the current catalog. The caller must not modify the result.
func (c *Call) Catalog() (catalog fsformat.Catalog, err error) {
	defer c.finish(&err)
	c.enter()
	c.awaitCatalog()
	return c.m.catalog.current, nil
}

// awaitCatalog ends the attempt until the mount has read the catalog during the call.
func (c *Call) awaitCatalog() {
	c.runJob(func(t *task) {
		if !c.m.catalog.read(t) {
			c.jobErrno = EIO
		}
	})
	c.require(c.jobErrno == 0, c.jobErrno)
}

// Upgrade gives a file system of format 1 its catalog.
// Call Upgrade during a freeze, so that all mounts use format 2 when they resume.
func (c *Call) Upgrade() error {
	return c.editCatalog(func(catalog *fsformat.Catalog) Errno {
		catalog.Generation = max(catalog.Generation, 1)
		return 0
	})
}
