package scrubber

import (
	"errors"
	"hash/crc32"
	"io/fs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/scrub"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/vfs"
)

const (
	magic      = "FOCI SCR"
	fileFormat = 1
	maxFile    = 128 << 10 // maxFile leaves room for a full list of damaged records.
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// saved is the content of the position file.
type saved struct {
	backend foci.BackendID
	state   scrub.State
	bad     *damage.List
}

func (d *saved) append(b []byte) []byte {
	b = codec.AppendU32(append(b, magic...), fileFormat)
	return appendChecksum(d.bad.Append(d.state.Append(append(b, d.backend[:]...))))
}

func appendChecksum(b []byte) []byte { return codec.AppendU32(b, crc32.Checksum(b, castagnoli)) }

// parse decodes the position file.
func (d *saved) parse(b []byte) error {
	n := len(b) - 4
	if n < len(magic) || string(b[:len(magic)]) != magic {
		return foci.Errorf(foci.Corrupt, "not a scrub position file")
	}
	if codec.NewReader(b[n:]).U32() != crc32.Checksum(b[:n], castagnoli) {
		return foci.Errorf(foci.Corrupt, "the saved scrub position does not match its checksum")
	}
	r := codec.NewReader(b[len(magic):n])
	if f := r.U32(); f != fileFormat {
		return foci.Errorf(foci.Corrupt, "the saved scrub position has format %d, but this program supports %d", f, fileFormat)
	}
	r.Fixed(d.backend[:])
	d.state.Decode(r)
	d.bad.Decode(r)
	if r.Bad() || r.More() {
		return foci.Errorf(foci.Corrupt, "the saved scrub position is malformed")
	}
	return nil
}

func (s *Scrubber) path() string { return s.cfg.FS.PathJoin(s.cfg.Dir, FileName) }

// load returns the saved state and fills the list of damaged records. If the position file is
// missing or unusable, the scrub starts over.
func (s *Scrubber) load() scrub.State {
	b, err := vfs.ReadFile(s.cfg.FS, s.path(), maxFile)
	if errors.Is(err, fs.ErrNotExist) {
		return scrub.State{}
	}
	d := saved{bad: new(damage.List)}
	if err == nil {
		err = d.parse(b)
	}
	if err == nil && d.backend != s.cfg.Backend {
		err = foci.Errorf(foci.Corrupt, "the scrub position file belongs to backend %v", d.backend)
	}
	if err != nil {
		s.cfg.Log.Warn("cannot use the saved scrub position; the scrub starts over", "err", err)
		return scrub.State{}
	}
	listed, over := d.bad.All()
	s.cfg.Damage.Restore(listed, over)
	return d.state
}

// save saves the state and the list of bad records.
func (s *Scrubber) save() {
	s.mu.Lock()
	d := saved{backend: s.cfg.Backend, state: s.m.State(), bad: s.cfg.Damage}
	s.m.Saved(s.now(), true)
	s.mu.Unlock()
	s.savedList = d.bad.Append(nil)
	if err := vfs.WriteFile(s.cfg.FS, s.path(), d.append(nil)); err != nil {
		s.cfg.Log.Warn("cannot save the scrub position; after a restart the scrub resumes from an earlier position", "err", err)
		s.mu.Lock()
		s.m.Saved(s.now(), false)
		s.mu.Unlock()
	}
}
