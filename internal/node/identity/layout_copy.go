package identity

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
)

// CopyFile is the file in the main backend of each disk that holds a [Copy]; see [Identity.CopiesLayout].
const CopyFile = "layout-copy"

const (
	copyPrefix    = "foci-layout-copy:1:"
	maxCopyHeader = 1 << 10
)

// Copy is the part of a node's directory that the node also keeps on its data disks. It contains no secret.
type Copy struct {
	Node foci.NodeID `json:"node"`
	// Written shows which copy is newer if two copies have the same layout but different keys.
	Written time.Time `json:"written"`
	// KeyFingerprints identifies the cluster keys, with the key in use first; see [FingerprintKeys].
	KeyFingerprints []string       `json:"key_marks"`
	Layout          *layout.Layout `json:"-"`
}

// FingerprintKeys returns a fingerprint of each cluster key. A fingerprint identifies the key without revealing it.
func FingerprintKeys(keys []auth.Key) (fingerprints []string) {
	for _, k := range keys {
		fingerprint := k.Derive("foci key mark")
		fingerprints = append(fingerprints, hex.EncodeToString(fingerprint[:8]))
	}
	return fingerprints
}

// Marshal returns the content of [CopyFile]: a line with the format and a checksum, a line of JSON, and the layout.
// The argument must encode c.Layout.
func (c *Copy) Marshal(l Marshaler) ([]byte, error) {
	header, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	text, err := l.Marshal()
	if err != nil {
		return nil, err
	}
	body := slices.Concat(header, []byte("\n"), text)
	return append(firstLineOf(body), body...), nil
}

func firstLineOf(body []byte) []byte {
	return fmt.Appendf(nil, "%s%x\n", copyPrefix, sha256.Sum256(body))
}

// LoadCopy reads the copy in a backend's directory.
func LoadCopy(fsys vfs.FS, dir string) (*Copy, error) {
	text, err := vfs.ReadFile(fsys, filepath.Join(dir, CopyFile), layout.MaxSize+maxCopyHeader)
	if err != nil {
		return nil, err
	}
	return parseCopy(text)
}

func parseCopy(text []byte) (c *Copy, err error) {
	_, body, _ := bytes.Cut(text, []byte("\n"))
	header, rest, _ := bytes.Cut(body, []byte("\n"))
	c = new(Copy)
	if !bytes.HasPrefix(text, firstLineOf(body)) || json.Unmarshal(header, c) != nil || c.Node.IsZero() {
		return nil, foci.Errorf(foci.Corrupt, "the file %s is damaged, or has the format of a later release", CopyFile)
	}
	if c.Layout, err = layout.Parse(rest); err != nil {
		return nil, err
	}
	return c, nil
}

// DataDisks returns the disks of a node that own token ranges. A copy of the layout is stored on a majority of these disks.
// A new or vacant disk does not count, so its failure blocks no layout.
func DataDisks(l *layout.Layout, node foci.NodeID) (disks []foci.BackendID) {
	for i := range l.Backends {
		if b := &l.Backends[i]; b.Node == node && len(b.Points) > 0 && !slices.Contains(disks, b.DiskID()) {
			disks = append(disks, b.DiskID())
		}
	}
	return disks
}

// HasMajority reports whether the given function returns true for more than half of the disks. It also returns true if
// there are no disks.
func HasMajority(disks []foci.BackendID, has func(foci.BackendID) bool) bool {
	lacking := slices.DeleteFunc(slices.Clone(disks), has)
	return len(disks) == 0 || 2*len(lacking) < len(disks)
}
