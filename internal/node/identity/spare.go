package identity

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io/fs"
	"path/filepath"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// The spare file holds a node's identity when the disk is too full for a new node.json, because an
// incarnation must be durable before it is used. The file is preallocated. Its two slots are
// overwritten alternately, so a crash leaves one slot intact. The newest identity among node.json
// and the slots wins.
const (
	spareFile = "node.spare"
	spareSlot = 16 << 10 // bytes: length, checksum, and the identity as JSON
	spareHead = 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// MakeSpare creates the spare file unless it exists with the right size.
func MakeSpare(fsys vfs.FS, dir string) error {
	path := filepath.Join(dir, spareFile)
	if info, err := fsys.Stat(path); err == nil && info.Size() == 2*spareSlot {
		return nil
	}
	return vfs.WriteFile(fsys, path, bytes.Repeat([]byte{0xff}, 2*spareSlot)) // nonzero bytes prevent a sparse file
}

// LoadSpare returns the newest identity in the spare file, or the zero Identity. It ignores damaged
// slots.
func LoadSpare(fsys vfs.FS, dir string) (last Identity, err error) {
	b, err := vfs.ReadFile(fsys, filepath.Join(dir, spareFile), 2*spareSlot)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return last, nil
	case err != nil:
		return last, err
	}
	for len(b) >= spareSlot {
		if id, ok := parseSlot(b[:spareSlot]); ok && id.Saved > last.Saved {
			last = id
		}
		b = b[spareSlot:]
	}
	return last, nil
}

func parseSlot(b []byte) (id Identity, ok bool) {
	if len(b) < spareHead {
		return id, false
	}
	n, sum := binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:])
	if b = b[spareHead:]; uint64(n) > uint64(len(b)) || crc32.Checksum(b[:n], castagnoli) != sum {
		return id, false
	}
	return id, json.Unmarshal(b[:n], &id) == nil && !id.Node.IsZero()
}

// SaveSpare writes an identity durably over the older slot.
func (id *Identity) SaveSpare(fsys vfs.FS, dir string) (err error) {
	text, err := json.Marshal(id)
	if err != nil {
		return err
	}
	if len(text) > spareSlot-spareHead {
		return foci.Errorf(foci.TooLarge, "the node's identity has %d bytes, but only %d fit into %s", len(text), spareSlot-spareHead, spareFile)
	}
	b := binary.LittleEndian.AppendUint32(nil, uint32(len(text)))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(text, castagnoli))
	path := filepath.Join(dir, spareFile)
	if info, err := fsys.Stat(path); err != nil || info.Size() != 2*spareSlot {
		return errors.Join(err, errors.New("the spare identity file "+path+" is missing or has the wrong size"))
	}
	f, err := fsys.OpenReadWrite(path, "")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if _, err := f.WriteAt(append(b, text...), int64(id.Saved%2)*spareSlot); err != nil {
		return err
	}
	return f.Sync()
}

// Newer returns the argument if it belongs to the same node as id and was saved later. Otherwise it
// returns id.
func (id Identity) Newer(other Identity) Identity {
	if other.Saved > id.Saved && other.Node == id.Node && other.Cluster == id.Cluster {
		return other
	}
	return id
}
