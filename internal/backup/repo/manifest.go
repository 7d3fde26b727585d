package repo

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"math/bits"
	"regexp"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
)

const (
	// format is the format of new manifests. Each lower format has a subset of its fields.
	format = 4

	maxManifest = 256 << 20

	idPattern = `[0-9]{8}T[0-9]{6}Z-[0-9a-f]{8}`
	idTime    = "20060102T150405Z"
)

var (
	rootName = regexp.MustCompile(`^backups/(` + idPattern + `)(\.json|\.draft|\.removed)$`)
	dataName = regexp.MustCompile(`^(` + idPattern + `)-[0-9]+\.(cat|pack)((\.[0-9a-f]{8})?\.tmp)?$`)
	dirName  = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]*$`)
)

// Manifest describes one backup of a repository.
type Manifest struct {
	// ID names the backup. It begins with the time in UTC, and sorts after the IDs of all earlier backups.
	ID string `json:"id"`
	// Parent is the ID of the backup that this backup was compared with, or empty. It is only informative.
	Parent string `json:"parent,omitempty"`
	// The file systems in Description list no files. In a draft, Ended is the time of the last checkpoint.
	archive.Description
	// Nodes lists some nodes of the cluster, to tell apart clusters with the same name.
	Nodes []foci.NodeID `json:"nodes"`
	// Buckets lists the selected buckets in order. It is empty in a backup of the whole cluster.
	Buckets []string `json:"buckets,omitempty"`
	// Parts divides the ring into equal ranges. Their number is a power of two.
	Parts []Part `json:"parts"`
	// Volumes holds the parts of each file system, by bucket.
	Volumes map[string]Volume `json:"volumes,omitempty"`
	// Tentative marks a draft whose parent may have been removed, so that its files may be gone.
	Tentative bool `json:"tentative,omitempty"`
	// Incomplete marks a backup that has finished without some items, such as a mirrored or damaged file system.
	Incomplete bool `json:"incomplete,omitempty"`
	// Schedule identifies the schedule that has made the backup, or is empty.
	Schedule string `json:"schedule,omitempty"`
	// Abandoned marks a scheduled backup's draft that will never be committed.
	Abandoned bool `json:"abandoned,omitempty"`
	// Written is the size of the data files that this backup has added.
	Written int64 `json:"written"`
}

// Volume holds the objects of one file system.
type Volume struct {
	// Parts begins with the part of the metadata. The other parts divide the blocks like [Manifest.Parts].
	Parts []Part `json:"parts"`
	// HashKey is the key of the HMAC that serves as the sum of encrypted metadata.
	HashKey *archive.WrappedKey `json:"hash_key,omitempty"`
}

// Part describes a catalog.
type Part struct {
	Dir    string  `json:"dir"`
	Layers []Layer `json:"layers,omitempty"` // Layers begins with the oldest layer.
	// Counts covers the saved objects, without lock records. Its field Bytes is the size of their frames.
	Counts archive.Counts `json:"counts,omitzero"`
	Locks  uint64         `json:"locks,omitempty"` // Locks counts the lock records.
	Files  int            `json:"files,omitempty"` // Files counts the layers and packs.
	Size   int64          `json:"size,omitempty"`  // Size is the size of the layers and packs.
}

// Layer describes a file of a catalog.
type Layer struct {
	Name   string `json:"name"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	// CRC32C locates a flipped bit in the file. It is zero in some old backups.
	CRC32C uint32 `json:"crc32c,omitempty"`
}

func (p *Part) path(name string) string { return dataDir + "/" + p.Dir + "/" + name }

// NewParts returns n empty parts whose directories begin with a prefix.
func NewParts(prefix string, n int) []Part {
	parts := make([]Part, n)
	for i := range parts {
		parts[i].Dir = fmt.Sprintf("%s%d_%d", prefix, n, i)
	}
	return parts
}

// NewVolume returns an empty volume with n parts for the blocks. The directories have random names, because even an encrypted
// repository shows the names of its files.
func NewVolume(n int) Volume {
	dir := "fs_" + strings.ToLower(rand.Text()[:16])
	return Volume{Parts: append([]Part{{Dir: dir}}, NewParts(dir+"_", n)...)}
}

// PartOf returns the index of the part, among n, that holds the IDs with a prefix.
func PartOf(prefix uint64, n int) int {
	i, _ := bits.Mul64(prefix, uint64(n))
	return int(i)
}

// AllParts yields the parts of the ring, and then the parts of the file systems.
func (m *Manifest) AllParts() iter.Seq[Part] {
	all := slices.Clone(m.Parts)
	for _, name := range slices.Sorted(maps.Keys(m.Volumes)) {
		all = append(all, m.Volumes[name].Parts...)
	}
	return slices.Values(all)
}

// SameSeries reports whether two backups cover the same buckets of the same cluster.
func (m *Manifest) SameSeries(o *Manifest) bool {
	return m.SameCluster(o) && slices.Equal(m.Buckets, o.Buckets)
}

// SameCluster reports whether two backups come from the same cluster.
func (m *Manifest) SameCluster(o *Manifest) bool {
	return m.Cluster == o.Cluster && slices.ContainsFunc(m.Nodes, func(id foci.NodeID) bool { return slices.Contains(o.Nodes, id) })
}

// envelope is the content of a manifest's file.
type envelope struct {
	Format   int             `json:"format"`
	Manifest json.RawMessage `json:"manifest"`
	SHA256   string          `json:"sha256"`
}

func checksum(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

func (m *Manifest) encode() ([]byte, error) {
	b, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	e := envelope{format, b, checksum(b)}
	if b, err = json.Marshal(e); len(b) >= maxManifest {
		return nil, foci.Errorf(foci.TooLarge, "the manifest has %d bytes, which is too large", len(b))
	}
	return append(b, '\n'), err
}

func parseManifest(b []byte) (*Manifest, error) {
	var e envelope
	switch err := json.Unmarshal(b, &e); {
	case err != nil:
		return nil, corrupt("%w", err)
	case e.Format > format:
		return nil, &foci.Error{Kind: foci.Invalid, Msg: "the repository has a backup from a later version of foci", Fix: "use that version"}
	case checksum(e.Manifest) != e.SHA256:
		return nil, corrupt("the manifest's checksum does not match its content")
	}
	m := new(Manifest)
	if err := json.Unmarshal(e.Manifest, m); err != nil {
		return nil, corrupt("%w", err)
	}
	return m, m.check()
}

func (m *Manifest) check() error {
	if bits.OnesCount(uint(len(m.Parts))) != 1 {
		return corrupt("the number of parts is not a power of two")
	}
	for name, v := range m.Volumes {
		if len(v.Parts) < 2 || foci.ValidateBucket(name) != nil {
			return corrupt("file system %q has an invalid name or too few parts", foci.Clip(name))
		}
	}
	for i := range m.FileSystems {
		if _, ok := m.Volumes[m.FileSystems[i].Bucket]; !ok {
			return corrupt("file system %d has no parts", i+1)
		}
	}
	for p := range m.AllParts() {
		invalid := func(l Layer) bool { return !dataName.MatchString(l.Name) || l.Size <= 0 }
		if !dirName.MatchString(p.Dir) || len(p.Layers) > maxLayers || slices.ContainsFunc(p.Layers, invalid) {
			return corrupt("part %q has an invalid name or invalid layers", foci.Clip(p.Dir))
		}
	}
	return nil
}
