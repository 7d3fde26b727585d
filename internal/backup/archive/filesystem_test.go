package archive

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

var home = Source{Bucket: "my-home", ID: [16]byte{9}}

func writeObjects(t testing.TB, fs vfs.FS, objects map[string][]byte) FileSystemFile {
	var all []fileSystemObject
	for _, key := range slices.Sorted(maps.Keys(objects)) {
		all = append(all, fileSystemObject{key: key, data: objects[key]})
	}
	return writeFileSystem(t, fs, all...)
}

// drain reads all objects of a file, and returns nil if the file is intact.
func drain(b []byte) error {
	r, err := NewFileSystemReader(bytes.NewReader(b))
	for err == nil {
		_, _, err = r.Next()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func TestFileSystemFileIsWhatWasWritten(t *testing.T) {
	fs := vfs.NewCrashable()
	want := map[string][]byte{
		"empty": {}, "small": []byte("abc"),
		"one frame": bytes.Repeat([]byte{1}, foci.MaxPayload), "two frames": bytes.Repeat([]byte{1, 2, 3}, foci.MaxPayload/2),
	}
	f := writeObjects(t, fs, want)
	got := map[string][]byte{}
	r, err := ReadFileSystemFile(fs, "/", f.Name, nil, func(key string, data []byte, _ string) error {
		got[key] = data
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if !maps.EqualFunc(got, want, bytes.Equal) || r.File != f || r.Source != home {
		t.Errorf("read %d objects of %+v from %+v, want %d from %+v", len(got), r.Source, r.File, len(want), f)
	}
}

func TestDamagedFileSystemFileIsNoticed(t *testing.T) {
	fs := vfs.NewCrashable()
	good := content(t, fs, writeObjects(t, fs, map[string][]byte{"a": []byte("one"), "b": nil}).Name)
	for i := range good {
		bad := slices.Clone(good)
		bad[i] ^= 0x10
		if drain(bad) == nil || drain(good[:i]) == nil {
			t.Errorf("a change or a cut at byte %d was not noticed", i)
		}
	}
	if drain(append(good, 0)) == nil || drain(content(t, fs, write(t, fs, sample()).Name)) == nil {
		t.Error("an extra byte or the file of a token range was accepted")
	}
}

func TestManifestWithFileSystems(t *testing.T) {
	fs := vfs.NewCrashable()
	m, f := manifest(t, fs), writeObjects(t, fs, nil)
	m.FileSystems = []FileSystem{{Bucket: home.Bucket, Superblock: []byte("s"), Files: []FileSystemFile{f}}}
	writeManifest(t, fs, m)
	if got, err := ReadManifest(fs, "/"); err != nil || got.Format != manifestFormat || !slices.Equal(got.FileSystemFiles(), []FileSystemFile{f}) {
		t.Errorf("manifest %+v, %v", got, err)
	}
	for _, name := range []string{"../" + f.Name, "fs-../x-000001.foci", FileSystemFileName("other", 1), m.Files[0].Name} {
		m.FileSystems[0].Files[0].Name = name
		if m.check() == nil {
			t.Errorf("the file name %q was accepted", name)
		}
	}
}

func FuzzFileSystemReader(f *testing.F) {
	fs := vfs.NewCrashable()
	f.Add(content(f, fs, writeObjects(f, fs, map[string][]byte{"a": []byte("one"), "b": nil}).Name))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, err := range []error{drain(b), drain(sealed(b))} {
			if k := foci.KindOf(err); err != nil && k != foci.Corrupt && k != foci.Invalid {
				t.Fatalf("%v: %v", k, err)
			}
		}
	})
}
