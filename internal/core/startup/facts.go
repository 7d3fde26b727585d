package startup

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskhealth"
)

// Facts is the input of [Decide].
type Facts struct {
	Request Request
	NodeDir NodeDir
	// Dirs lists the directories that the operator has named, followed by the other directories that the node directory
	// records.
	Dirs []*Dir
	// Response is nil until the caller has performed [Ask].
	Response *Response
	// Founded is the first layout of a cluster that this node is founding. It is nil until the caller has performed [Found],
	// or until the pods have agreed on that layout.
	Founded *Layout
	// Fallback is the layout in the Kubernetes Secret that the operator has given to the pods, or nil. This layout is
	// meant for a cluster that has never run, so a pod uses it only if no other node responds.
	Fallback *Layout
}

// Kind says where a node keeps its data, and how it gets its keys.
type Kind uint8

// These are the kinds of nodes.
const (
	NamedDisks Kind = iota // The data is on a list of disks, apart from the node directory.
	Container              // The data is in the node directory.
	Pod                    // The data is in the node directory, and the pods have agreed on the keys.
	// Configured stands for a node whose settings name its keys and directories, and whose node directory needs no
	// preparation. A start of any other kind prepares the node directory, and then continues as this kind.
	Configured
)

// Request holds the operator's flags or variables.
type Request struct {
	Kind Kind
	// Cluster and Name are empty unless they are given. DefaultName is the name of a new node without a given name.
	Cluster, Name, DefaultName string

	Keys Keys
	// HasKeyFlag reports that Keys comes from a flag. A flag only restores keys; a variable also rotates them.
	HasKeyFlag bool
	Joins      bool
	Invitation string // Invitation identifies the secret from foci invite, or is empty.
	Adopts     bool   // Adopts reports that the operator asks for a new key in place of the lost key of the disks.

	// Certified is the node's ID in its certificate. It is zero unless a separate authority has issued that certificate.
	Certified foci.NodeID
	// Origin identifies the cluster on which the pods have agreed.
	Origin foci.Birth

	// MayHavePeers reports that a container has FOCI_ADDRESS, which only a cluster of several nodes needs.
	MayHavePeers bool

	HasFirstUser bool
	Code         string // Code is the erasure code of a new cluster, which needs Shards disks.
	Shards       int
	Survives     bool // Survives reports that the command is foci survive.

	Guard diskhealth.Guard
	Terms Terms
}

// Terms holds the names of the flags or variables, for use in messages to the operator.
type Terms struct{ Join, Secret, Key, Adopt, Name, Redundancy, FirstUser string }

// Keys holds the fingerprints of cluster keys, with the key in use first.
type Keys []string

func (k Keys) shares(other Keys) bool {
	return slices.ContainsFunc(k, func(mark string) bool { return slices.Contains(other, mark) })
}

// NodeDir describes the node's own directory.
type NodeDir struct {
	Path     string
	Place    diskhealth.Place
	Keys     Keys
	KeysErr  error // KeysErr says why the key file cannot be used.
	LastKeys Keys  // LastKeys holds the keys that the previous start was given.
	// LostKeys holds the keys that the disks had when the node adopted them. The layout copies on the disks still name
	// those keys until the node has run with the new key.
	LostKeys Keys
	Layout   *Layout
	// HoldsData reports that the directory has files of a node or of a backend.
	HoldsData bool

	Node  foci.NodeID // Node is zero unless the directory has an identity.
	Paths map[foci.BackendID]string
	// Replacing lists the lost disks that an earlier start has decided to create again, or to remove.
	Replacing    []foci.BackendID
	CopiesLayout bool

	IsFounder  bool   // IsFounder reports that the node has generated the cluster key.
	IsMember   bool   // IsMember reports that the node has run as a member of the layout.
	Invitation string // Invitation identifies the secret that the node exchanged for the keys of the cluster named Cluster.
	Cluster    string
	Namesakes  []string // Namesakes holds the names under which other nodes were seen running.

	IsNew bool // IsNew reports that the node has created a cluster, which has not served yet.
	// ForeignNode is the address of the foreign node that made this node stop, or is empty. The file [ForeignNodeFile]
	// holds that address.
	ForeignNode string
}

// Dir describes a directory that may hold a disk.
type Dir struct {
	Path    string
	IsNamed bool
	// Trouble says why the directory is unusable. IsUnreadable reports that it may nevertheless hold a disk.
	Trouble      error
	IsUnreadable bool
	IsEmpty      bool // IsEmpty reports that the directory has no files, whether or not it is writable.

	Place      diskhealth.Place
	KeyInside  string   // KeyInside is the path of a key, or of the node directory, that lies in the directory.
	FileSystem uint64   // FileSystem is 0 if it is unknown.
	Devices    []uint64 // Devices identifies the physical disks.
	Used, Free int64    // Used is set only for foci survive.

	Label Label // Label is zero unless the directory holds a disk.
	Copy  *Copy
	// Logs describes the directory's backends. It is needed only for rivals, and is nil if any backend is unreadable.
	Logs []Log
}

func (d *Dir) holdsData() bool { return !d.Label.Disk.IsZero() }

// Label identifies the disk in a directory.
type Label struct {
	Disk        foci.BackendID
	Birth       foci.Birth
	IsNew       bool // IsNew reports that the directory has not joined a quorum.
	IsDiscarded bool // IsDiscarded reports that the node has erased the directory's data.
}

// Copy is the layout on a disk.
type Copy struct {
	Node    foci.NodeID
	Written time.Time
	Keys    Keys
	Layout  *Layout
}

// Log describes the log of one backend.
type Log struct {
	Backend foci.BackendID
	Birth   foci.Birth
	// Last is the newest segment, with all bytes that may have been acknowledged.
	Last Extent
	// Synced describes the segments with which the rivals' logs end. It lists the part of each such segment that this
	// log has synced. It is nil if the log is incomplete.
	Synced []Extent
}

// Extent is the first Length bytes of a segment. Only one process appends to a segment, and that process chooses a
// random salt.
type Extent struct {
	Number       uint64
	Salt, Length uint32
}

// Response is the result of [Ask].
type Response struct {
	Layout  *Layout // Layout is nil if no node has responded.
	Running []foci.NodeID
}

// Source is the layout that a [Layout] summarizes.
type Source interface {
	// Follows reports whether this layout is the given layout, or descends from it.
	Follows(older Source) bool
}

// Layout holds what a start needs to know about a layout.
type Layout struct {
	Source
	Cluster     string
	Origin      foci.Birth // Origin identifies the cluster, and survives every change and recovery of the layout.
	Epoch       foci.Epoch
	IsAutomatic bool
	Nodes       []Node
	Disks       []Disk
	Keepers     []foci.NodeID

	// The fields below are needed only for foci survive.

	Width int // Width is the highest number of replicas or shards of any bucket.
	Spare int // Spare is the number of disks that can be lost without losing an acknowledged write.
	// HasObjectLock reports that a bucket has object lock, and HasCompliance that a bucket's default is compliance retention.
	HasObjectLock, HasCompliance bool
}

// HasOneNode reports whether the cluster is a single server. No other machine can then supply a layout or a key, or
// reject a wrong one.
func (l *Layout) HasOneNode() bool { return len(l.Nodes) == 1 }

// Node is a member of a layout.
type Node struct {
	ID   foci.NodeID
	Name string
}

// Disk is a disk of a layout, which may be vacant.
type Disk struct {
	ID    foci.BackendID
	Node  foci.NodeID
	Dir   string     // Dir is the directory that an administrator has chosen, or is empty.
	Birth foci.Birth // Birth is zero unless the disk's first directory has been replaced.
	// AdmitsReturn and Predecessor are the fields of [diskgen.Place].
	AdmitsReturn bool
	Predecessor  foci.Birth
	Size         int64 // Size is 0 until the cluster has measured the disk.
	HasRanges    bool
	IsVacant     bool    // IsVacant reports that healing has moved all of the disk's token ranges to other disks.
	Share        float64 // Share is the fraction of the ring that the disk owns, summed over all groups. It is needed only for foci survive.
}

func (l *Layout) nodeWhere(matches func(Node) bool) (n Node, found bool) {
	if i := slices.IndexFunc(l.Nodes, matches); i >= 0 {
		return l.Nodes[i], true
	}
	return n, false
}

func (l *Layout) nodeNamed(name string) (n Node, found bool) {
	return l.nodeWhere(func(n Node) bool { return n.Name == name })
}

func (l *Layout) has(id foci.NodeID) bool {
	return slices.ContainsFunc(l.Nodes, func(n Node) bool { return n.ID == id })
}

// disk returns a disk, or the zero value.
func (l *Layout) disk(id foci.BackendID) Disk {
	if i := slices.IndexFunc(l.Disks, func(d Disk) bool { return d.ID == id }); i >= 0 {
		return l.Disks[i]
	}
	return Disk{}
}

func (l *Layout) disksOf(node foci.NodeID) []Disk {
	return filter(l.Disks, func(d Disk) bool { return d.Node == node })
}

func (l *Layout) dataDisksOf(node foci.NodeID) []Disk {
	return filter(l.Disks, func(d Disk) bool { return d.Node == node && d.HasRanges })
}

// isCurrent reports whether a directory has the generation of its disk that the layout expects.
func (l *Layout) isCurrent(d *Dir) bool {
	listed := l.disk(d.Label.Disk)
	return !listed.ID.IsZero() && !d.Label.IsDiscarded && (listed.Birth.IsZero() || listed.Birth == d.Label.Birth)
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !keep(x) })
}
