package fusefs

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
)

const (
	// tick is the unit of an instant.
	tick = 10 * time.Millisecond
	// aliasGrace is added to an alias's expiry, because the kernel starts a timeout only when it has the response.
	aliasGrace = instant(250 * time.Millisecond / tick)
	// maxAliases limits the additional names that are remembered for one inode.
	maxAliases = 8
	// minSweep is the minimum number of inodes that must get aliases between two sweeps. A sweep removes the expired
	// aliases.
	minSweep = 1024
	// maxPath limits the names that one open revalidates.
	maxPath = 1024
)

// instant is a time in ticks. The counter wraps around, so a name that expired 248 days ago may appear to be cached.
// That mistake costs only a revalidation.
type instant uint32

func (i instant) before(other instant) bool { return int32(other-i) > 0 }

// link is a name in a directory. The zero value is no name.
type link struct {
	dir  mount.Ino
	name string
}

// node describes what the kernel has cached about an inode. The kernel can know millions of inodes, so a
// node takes only 64 bytes.
type node struct {
	link            // link is the name under which the kernel last found the inode.
	pages   uint64  // pages is the Stamp of the content in the page cache, or unknownPages.
	size    int64   // size is the file size that the kernel has.
	lookups uint32  // lookups counts the kernel's references. It may wrap around.
	expires instant // expires is when the kernel's cache entry for link expires.
	attrs   uint32  // attrs is a fingerprint of the attributes when the kernel's view was last known to be current.
	sized   uint32  // sized is the last Stamp at which the kernel's size was known to be right, reduced to 32 bits.
	access  uint32  // access is a hash of the mode and the owners that were last sent to the kernel.
}

// alias is an earlier name of an inode that the kernel may still have cached: a hard link, or the name
// from before another mount renamed the inode.
type alias struct {
	link
	expires instant
}

// nodeTable tracks the inodes that the kernel knows.
type nodeTable struct {
	start   time.Time
	ganesha ganeshaState

	mu      sync.Mutex
	nodes   map[mount.Ino]*node
	aliases map[mount.Ino][]alias
	sweepAt int // sweepAt is the size of the aliases map at which expired entries are removed.
	files   map[mount.Ino]*openFile
	acls    map[mount.Ino]sentACL // acls omits the inodes that have never had an ACL.
	// dataFiles maps the open shared memory files of databases to the names of their data files.
	dataFiles map[*openFile][]link
	// cachedUntil is when the last name in the kernel's cache expires, measured from the start field.
	cachedUntil time.Duration
}

func newNodeTable() *nodeTable {
	return &nodeTable{
		start: time.Now(), sweepAt: minSweep, acls: map[mount.Ino]sentACL{}, dataFiles: map[*openFile][]link{},
		nodes: map[mount.Ino]*node{}, aliases: map[mount.Ino][]alias{}, files: map[mount.Ino]*openFile{},
	}
}

func (t *nodeTable) now() instant { return instant(time.Since(t.start) / tick) }

// found records that the kernel is about to receive an inode under a name, or without one if l is zero.
func (t *nodeTable) found(l link, a *mount.Attr) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.nodes[a.Ino]
	t.replaceACL(a, n != nil)
	if n == nil {
		n = &node{pages: unknownPages, attrs: fingerprint(a), sized: fold(a.Stamp)}
		t.nodes[a.Ino] = n
	}
	n.lookups++
	if l.dir == 0 {
		return
	}
	if n.link != l {
		if a.Ino.IsDir() {
			delete(t.aliases, a.Ino) // The kernel keeps only one name for a directory.
		} else {
			t.removeAlias(a.Ino, l)
			t.demote(a.Ino, n)
		}
		n.link = link{l.dir, strings.Clone(l.name)} // A substring could keep a much larger page in memory.
	}
	if a.NameValid > 0 {
		t.cachedUntil = max(t.cachedUntil, time.Since(t.start)+a.NameValid+time.Duration(aliasGrace)*tick)
	}
	n.expires = t.now() + instant(a.NameValid/tick) + 2 // Both terms are rounded down.
}

// forget subtracts count from the number of the kernel's references to an inode.
func (t *nodeTable) forget(ino mount.Ino, count uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.nodes[ino]; n != nil {
		if n.lookups -= uint32(count); n.lookups == 0 {
			delete(t.nodes, ino)
			delete(t.acls, ino)
			delete(t.aliases, ino)
		}
	}
}

// moved records that the kernel has renamed an inode. If the to argument is zero, the name was removed.
func (t *nodeTable) moved(ino mount.Ino, from, to link) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.nodes[ino]
	if n == nil {
		return
	}
	t.removeAlias(ino, from)
	switch {
	case n.link == from:
		n.link = to
	case to != link{}:
		t.demote(ino, n)
		n.link = to
	}
}

// outdated records that another mount has changed a name. The name stays an alias until it expires, because the
// kernel's retry may take another path and leave the name in its cache. If the request has no thread ID, the mount
// cannot recognize the retry, so it drops the name at once.
func (t *nodeTable) outdated(ino mount.Ino, l link, thread uint32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.nodes[ino]; n != nil && n.link == l {
		t.demote(ino, n)
	}
	if thread == 0 {
		t.removeAlias(ino, l)
	}
}

// cachesNames reports whether the kernel may use any name without a lookup.
func (t *nodeTable) cachesNames() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.start) < t.cachedUntil
}

// path returns the names through which the kernel may have reached an inode.
func (t *nodeTable) path(ino mount.Ino) []mount.Link {
	t.mu.Lock()
	defer t.mu.Unlock()
	path := t.appendLinks(make([]mount.Link, 0, 8), ino)
	for i := 0; i < len(path) && len(path) < maxPath; i++ {
		// Outdated names can form a cycle.
		dir := path[i].Dir
		if !slices.ContainsFunc(path, func(l mount.Link) bool { return l.Ino == dir }) {
			path = t.appendLinks(path, dir)
		}
	}
	return path
}

func (t *nodeTable) appendLinks(path []mount.Link, ino mount.Ino) []mount.Link {
	if n := t.nodes[ino]; n != nil && n.dir != 0 {
		path = append(path, mount.Link{Dir: n.dir, Name: n.name, Ino: ino})
	}
	for _, a := range t.aliases[ino] {
		if t.now().before(a.expires) {
			path = append(path, mount.Link{Dir: a.dir, Name: a.name, Ino: ino})
		}
	}
	return path
}

// demote turns a node's name into an alias. An expired alias stays until the next sweep, because it can save a search.
func (t *nodeTable) demote(ino mount.Ino, n *node) {
	l := n.link
	n.link = link{}
	if l.dir == 0 {
		return
	}
	now, expires := t.now(), n.expires+aliasGrace
	list := append(t.aliases[ino], alias{l, expires})
	t.aliases[ino] = slices.Delete(list, 0, max(0, len(list)-maxAliases))
	if len(t.aliases) < t.sweepAt {
		return
	}
	for ino, list := range t.aliases {
		if !slices.ContainsFunc(list, func(a alias) bool { return now.before(a.expires) }) {
			delete(t.aliases, ino)
		}
	}
	t.sweepAt = 2*len(t.aliases) + minSweep
}

func (t *nodeTable) removeAlias(ino mount.Ino, l link) {
	if list, ok := t.aliases[ino]; ok {
		t.aliases[ino] = slices.DeleteFunc(list, func(a alias) bool { return a.link == l })
	}
}
