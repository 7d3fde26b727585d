package archive

import (
	"bytes"
	"io"
	"slices"
	"syscall"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// salvaged returns the offsets of the intact records of a file, and the number of its gaps.
func salvaged(t *testing.T, file io.ReaderAt, size int) (offsets []int64, gaps int) {
	t.Helper()
	err := Salvage(file, int64(size), func(f *Frame) error {
		if f.Damage != nil {
			gaps++
		} else {
			offsets = append(offsets, f.Offset)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return offsets, gaps
}

func sampleFile(t testing.TB, records []record.Record) []byte {
	fs := vfs.NewCrashable()
	return content(t, fs, write(t, fs, records).Name)
}

// The first record's content is a whole backup file, whose frames must never count as frames of the outer file.
func TestFlippedBitCostsOneFrame(t *testing.T) {
	t.Parallel()
	records := sample()
	outer := &records[slices.IndexFunc(records, func(r record.Record) bool { return r.Op == record.OpPut && !r.Manifest })]
	outer.Payload = sampleFile(t, sample())
	outer.Size = uint64(len(outer.Payload))
	outer.Seal()
	intact := sampleFile(t, records)
	all, gaps := salvaged(t, bytes.NewReader(intact), len(intact))
	if len(all) != len(records) || gaps > 0 {
		t.Fatalf("the intact file has %d records and %d gaps", len(all), gaps)
	}
	for at := range intact {
		b := slices.Clone(intact)
		b[at] ^= 1 << (at % 8)
		got, gaps := salvaged(t, bytes.NewReader(b), len(b))
		foreign := slices.ContainsFunc(got, func(offset int64) bool { return !slices.Contains(all, offset) })
		if lost := len(all) - len(got); foreign || lost > 1 || gaps < lost {
			t.Fatalf("a flipped bit in byte %d leaves the records at %v of %v, and %d gaps", at, got, all, gaps)
		}
		if got, gaps = salvaged(t, bytes.NewReader(intact[:at]), len(intact)); !slices.Equal(got, all[:len(got)]) || gaps == 0 && len(got) < len(all) {
			t.Fatalf("the first %d bytes have the records at %v of %v, and %d gaps", at, got, all, gaps)
		}
	}
}

// badDisk fails every read of the file's second sector.
type badDisk []byte

func (d badDisk) ReadAt(b []byte, offset int64) (int, error) {
	if offset < 2*sectorSize && offset+int64(len(b)) > sectorSize {
		return 0, syscall.EIO
	}
	return bytes.NewReader(d).ReadAt(b, offset)
}

func TestBadSectorCostsItsFrames(t *testing.T) {
	t.Parallel()
	var p Packer
	var want []int64
	for r := sample()[0]; len(p.Data) < 3*sectorSize; {
		start := len(p.Data)
		if _, err := p.Add(&r, "", nil); err != nil {
			t.Fatal(err)
		}
		if len(p.Data) <= sectorSize || start >= 2*sectorSize {
			want = append(want, int64(start))
		}
	}
	if got, gaps := salvaged(t, badDisk(p.Data), len(p.Data)); !slices.Equal(got, want) || gaps != 1 {
		t.Errorf("the pack has the records at %v and %d gaps, want %v and one gap", got, gaps, want)
	}
}

// The second fragment of an object looks like a complete object once the first fragment is lost.
func TestSalvageReturnsOnlyCompleteObjects(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashable()
	want := map[string][]byte{"a": []byte("first"), "b": make([]byte, foci.MaxPayload+1), "c": make([]byte, foci.MaxPayload), "d": []byte("last")}
	f := writeObjects(t, fs, want)
	intact, err := vfs.ReadFile(fs, "/"+f.Name, f.Size)
	if err != nil {
		t.Fatal(err)
	}
	for at, keys := range map[int][]string{foci.MaxPayload / 2: {"a", "c", "d"}, 3 * foci.MaxPayload / 2: {"a", "b", "d"}} {
		b := slices.Clone(intact)
		b[at] ^= 1
		var got []string
		losses := 0
		err := SalvageFileSystem(bytes.NewReader(b), f.Size, nil, func(key string, data []byte, _ string) error {
			if got = append(got, key); !bytes.Equal(data, want[key]) {
				t.Errorf("object %s has %d bytes, want %d", key, len(data), len(want[key]))
			}
			return nil
		}, func(error) { losses++ })
		if err != nil || !slices.Equal(got, keys) || losses == 0 {
			t.Errorf("a flipped bit in byte %d leaves %q and reports %d losses, want %q: %v", at, got, losses, keys, err)
		}
	}
}

func FuzzSalvage(f *testing.F) {
	fs := vfs.NewCrashable()
	f.Add(sampleFile(f, sample()))
	f.Add(content(f, fs, writeObjects(f, fs, map[string][]byte{"a": []byte("first"), "b": nil}).Name))
	f.Fuzz(func(t *testing.T, b []byte) {
		end := int64(0)
		err := Salvage(bytes.NewReader(b), int64(len(b)), func(f *Frame) error {
			if f.Offset < end || f.Length <= 0 || f.Offset+f.Length > int64(len(b)) {
				t.Errorf("the frame %+v overlaps the previous frame, or lies outside the file", f)
			}
			end = f.Offset + f.Length
			return nil
		})
		if err != nil {
			t.Error(err)
		}
		_ = SalvageFileSystem(bytes.NewReader(b), int64(len(b)), nil, func(key string, _ []byte, _ string) error {
			if err := foci.ValidateKey(key); err != nil {
				t.Error(err)
			}
			return nil
		}, func(error) {}) // A malformed key frame is an error.
	})
}
