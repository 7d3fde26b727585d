package digest

import (
	"math/bits"
	"slices"
)

// Bounds on a tree's depth. A tree has 2^depth leaves of 40 bytes: 2^17 leaves (5 MiB) for 2
// million objects, and 2^19 leaves (20 MiB) for 20 million or more.
const (
	MinDepth = 10
	MaxDepth = 19

	perLeaf = 16 // target number of objects per leaf, used by DepthFor
)

// DepthFor returns the depth of a tree for the given number of objects.
func DepthFor(objects uint64) int {
	if objects <= perLeaf<<MinDepth {
		return MinDepth
	}
	return min(bits.Len64((objects-1)/perLeaf), MaxDepth)
}

// Tree holds the sums of a set of objects, grouped by ID prefix.
type Tree struct {
	depth  int
	root   Node
	leaves []Node
}

// New returns an empty tree. depth must be between MinDepth and MaxDepth.
func New(depth int) *Tree { return &Tree{depth: depth, leaves: make([]Node, 1<<depth)} }

// Depth is the length of a leaf's prefix, in bits.
func (t *Tree) Depth() int { return t.depth }

// Root is the sum of all leaves.
func (t *Tree) Root() Node { return t.root }

// Leaf is the i-th leaf.
func (t *Tree) Leaf(i int) Node { return t.leaves[i] }

// Restore fills the i-th leaf of a new tree.
func (t *Tree) Restore(i int, n Node) {
	t.leaves[i] = n
	t.root = t.root.Add(n)
}

// Clone returns a copy.
func (t *Tree) Clone() *Tree {
	return &Tree{depth: t.depth, root: t.root, leaves: slices.Clone(t.leaves)}
}

// LeafIndex returns the index of the leaf that holds the IDs with the given prefix.
func (t *Tree) LeafIndex(prefix uint64) int { return int(prefix >> (64 - t.depth)) }

// Apply adds a change to the tree's sums.
func (t *Tree) Apply(c *Change) {
	i := t.LeafIndex(c.Prefix)
	t.leaves[i] = t.leaves[i].Add(c.Node)
	t.root = t.root.Add(c.Node)
}

// Crowded reports whether the tree has so many objects that it should be deeper. Deepening requires
// a new scan, because a leaf's sum cannot be split.
func (t *Tree) Crowded() bool {
	return t.depth < MaxDepth && t.root.Objects > 2*perLeaf<<t.depth
}
