package mount

import (
	"slices"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// catalogView is the mount's copy of the catalog. A writable mount reads the catalog when its session starts, at each
// change of the freeze object, and in each pass of the janitor.
type catalogView struct {
	catalog         fsformat.Catalog // The slices of catalog are never modified, so callers may keep them.
	catalogRevision revision
}

// format2 reports whether the mount may use the features of format 2. An upgrade changes the result from false to
// true, usually during a freeze.
func (m *Machine) format2() bool { return m.catalog.Generation != 0 }

// Format2 reports whether the file system is known to have format 2.
func (c *Call) Format2() bool { return c.m.hasCatalog() }

// hasCatalog reports whether the file system must have a catalog, even if the mount has not read the catalog yet.
func (m *Machine) hasCatalog() bool { return m.format2() || m.cfg.Super.Format2 }

// readCatalog updates the mount's copy of the catalog. It returns false if the catalog is damaged.
func (m *Machine) readCatalog(t *task) bool {
	expected := m.hasCatalog()
	obj := t.getChanged(fsformat.CatalogKey, m.catalogRevision)
	if obj.unchanged || obj.missing() && !expected {
		return true
	}
	catalog, err := fsformat.DecodeCatalog(obj.data)
	if err != nil {
		m.reportDamage(fsformat.CatalogKey)
		return false
	}
	m.adoptCatalog(catalog, obj.revision)
	return true
}

// requireCatalog is like readCatalog, but waits until the catalog is intact. A mount that missed a snapshot would
// overwrite that snapshot's pages. A mount that has no changes yet stops instead of waiting.
func (m *Machine) requireCatalog(t *task) {
	for !m.readCatalog(t) {
		if !m.ready {
			t.failMount(EIO)
		}
		t.sleep(m.cfg.Super.TTL)
	}
}

func (m *Machine) adoptCatalog(c fsformat.Catalog, rev revision) {
	if c.Edits >= m.catalog.Edits { // The responses to concurrent reads can arrive in any order.
		m.catalog, m.catalogRevision = c, rev
	}
}

// editCatalog changes the catalog by compare-and-set. The callback may run again on a catalog that already has its
// change, because a write with an unknown outcome may have been applied.
func (m *Machine) editCatalog(t *task, edit func(*fsformat.Catalog) Errno) Errno {
	for m.readCatalog(t) {
		next := m.catalog
		next.Snapshots = slices.Clone(next.Snapshots)
		if errno := edit(&next); errno != 0 || slices.Equal(next.Encode(), m.catalog.Encode()) {
			return errno
		}
		next.Edits++
		if rev, ok := t.swap(fsformat.CatalogKey, m.catalogRevision, next.Encode()); ok {
			m.adoptCatalog(next, rev)
			return 0
		}
	}
	return EIO
}

// editCatalog is the body of a call that changes the catalog.
func (c *Call) editCatalog(edit func(*fsformat.Catalog) Errno) (err error) {
	defer c.finish(&err)
	c.enterWritable()
	c.runJob(func(t *task) { c.jobErrno = c.m.editCatalog(t, edit) })
	return c.jobErrno.asError()
}

// Catalog reads the current catalog. The caller must not modify the result.
func (c *Call) Catalog() (catalog fsformat.Catalog, err error) {
	defer c.finish(&err)
	c.enter()
	c.awaitCatalog()
	return c.m.catalog, nil
}

// awaitCatalog ends the attempt until the mount has read the catalog during the call.
func (c *Call) awaitCatalog() {
	c.runJob(func(t *task) {
		if !c.m.readCatalog(t) {
			c.jobErrno = EIO
		}
	})
	c.require(c.jobErrno == 0, c.jobErrno)
}

// Upgrade gives a file system of format 1 its catalog. Mounts that know only format 1 must be unable to write.
// Call Upgrade during a freeze, so that all mounts use format 2 when they resume.
func (c *Call) Upgrade() error {
	return c.editCatalog(func(catalog *fsformat.Catalog) Errno {
		catalog.Generation = max(catalog.Generation, 1)
		return 0
	})
}
