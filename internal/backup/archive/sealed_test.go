package archive

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// testKey stands in for a node. It derives the key from the name, and wraps nothing.
func testKey(name string) ([]byte, WrappedKey, error) {
	return bytes.Repeat([]byte(name[:1]), 32), WrappedKey{Name: name, DataKey: [8]byte{1}, Wrapped: []byte("wrapped")}, nil
}

func testUnwrap(w WrappedKey) ([]byte, error) {
	key, _, err := testKey(w.Name)
	return key, err
}

// sealedFile returns a file with the sample records under two keys.
func sealedFile(t testing.TB) ([]byte, File) {
	t.Helper()
	fs := vfs.NewCrashable()
	f := writeRecords(t, fs, sample(), testKey, "default", "payroll")
	return content(t, fs, f.Name), f
}

func readSealed(b []byte, unwrap UnwrapFunc) (all []record.Record, f File, err error) {
	r, err := NewReader(bytes.NewReader(b))
	for err == nil {
		var rec *record.Record
		r.Unwrap = unwrap
		if rec, err = r.Next(false); err == nil {
			all = append(all, *rec)
		}
	}
	if errors.Is(err, io.EOF) {
		return all, r.File(), nil
	}
	return nil, File{}, err
}

func TestSealedRecordsVerifyWithoutKeysAndOpenWithThem(t *testing.T) {
	b, want := sealedFile(t)
	if _, got, err := readSealed(b, nil); err != nil || got != want {
		t.Errorf("without keys: %+v, %v, want %+v", got, err, want)
	}
	got, _, err := readSealed(b, testUnwrap)
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range sample() {
		if got[i].Entry != r.Entry || !bytes.Equal(got[i].Payload, r.Payload) || !bytes.Equal(got[i].Meta, r.Meta) {
			t.Errorf("record %d is %+v, want %+v", i, got[i], r)
		}
		if bytes.Contains(b, r.Hash[:]) || len(r.Payload) > 3 && !r.Manifest && bytes.Contains(b, r.Payload) {
			t.Errorf("the file has the content or the hash of record %d", i)
		}
	}
	refusal := errors.New("no master key")
	_, _, err = readSealed(b, func(WrappedKey) ([]byte, error) { return nil, refusal })
	if noKey := new(KeyError); !errors.As(err, &noKey) || noKey.Err != refusal {
		t.Errorf("with a missing key: %v", err)
	}
}

// The checksums are recomputed, so only the authentication tags can detect these changes.
func TestChangedSealedRecordIsNeverReturned(t *testing.T) {
	testmain.Slow(t)
	b, _ := sealedFile(t)
	want, _, _ := readSealed(b, testUnwrap)
	for i := range b {
		changed := bytes.Clone(b)
		changed[i] ^= 1
		if got, _, err := readSealed(sealed(changed), testUnwrap); err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("changing byte %d changed the records", i)
		}
	}
}

func sealedObjects(t testing.TB, fs vfs.FS, data []byte) FileSystemFile {
	return writeFileSystem(t, fs, fileSystemObject{"sealed", data, "payroll"}, fileSystemObject{"plain", []byte("abc"), ""}, fileSystemObject{"empty", nil, "default"})
}

func TestSealedObjectsVerifyWithoutKeysAndOpenWithThem(t *testing.T) {
	fs, data := vfs.NewCrashable(), bytes.Repeat([]byte("secret"), foci.MaxPayload/4)
	f := sealedObjects(t, fs, data)
	if b, err := vfs.ReadFile(fs, "/"+f.Name, 2*foci.MaxPayload); err != nil || bytes.Contains(b, []byte("secret")) {
		t.Errorf("the file has plain text, or cannot be read: %v", err)
	}
	if r, err := ReadFileSystemFile(fs, "/", f.Name, nil, func(string, []byte, string) error { return nil }); err != nil || r.File != f {
		t.Errorf("without keys: %+v, %v, want %+v", r, err, f)
	}
	got := map[string]string{}
	_, err := ReadFileSystemFile(fs, "/", f.Name, testUnwrap, func(key string, data []byte, sealedWith string) error {
		got[key] = sealedWith + ":" + string(data)
		return nil
	})
	if want := map[string]string{"sealed": "payroll:" + string(data), "plain": ":abc", "empty": "default:"}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("with keys: %.30q, %v", got, err)
	}
}

func FuzzSealedFrames(f *testing.F) {
	records, _ := sealedFile(f)
	fs := vfs.NewCrashable()
	f.Add(records)
	f.Add(content(f, fs, sealedObjects(f, fs, []byte("secret")).Name))
	f.Fuzz(func(t *testing.T, b []byte) {
		b = sealed(b)
		_, _, without := readSealed(b, nil)
		_, _, with := readSealed(b, testUnwrap)
		for _, err := range []error{without, with, drain(b)} {
			if k := foci.KindOf(err); err != nil && k != foci.Corrupt && k != foci.Invalid {
				t.Fatalf("%v: %v", k, err)
			}
		}
	})
}
