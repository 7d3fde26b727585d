package bucketfs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/filesys/diskcache"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func mountCached(t *testing.T, encrypted bool) (*fixture, *diskcache.Cache) {
	cache, err := diskcache.Open(diskcache.Options{Dir: t.TempDir(), Encrypted: encrypted, Patience: patience})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cache.Close)
	return mountBucket(t, 1, Options{DiskCache: cache}), cache
}

func noise(seed byte, size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b) // never fails
	return b
}

// openUncached opens a file whose reads bypass the page cache.
func (f *fixture) openUncached(key string) *os.File {
	file, err := os.OpenFile(f.path(key), os.O_RDONLY|unix.O_DIRECT, 0)
	f.check(err)
	f.t.Cleanup(func() { _ = file.Close() })
	return file
}

// fetchedToRead reads a file with one call, and returns how many bytes came from the cluster.
func (f *fixture) fetchedToRead(file *os.File, want []byte) int64 {
	f.t.Helper()
	before, got := f.Stats().ReadBytes, make([]byte, len(want)+1)
	if n, err := file.ReadAt(got, 0); err != io.EOF || !bytes.Equal(got[:n], want) {
		f.t.Fatalf("%s: read %d bytes, %v; want %d bytes of other content", file.Name(), n, err, len(want))
	}
	f.check(f.fs.opts.DiskCache.Flush(f.t.Context()))
	return f.Stats().ReadBytes - before
}

func TestDiskCacheServesOnlyTheOpenVersion(t *testing.T) {
	t.Parallel()
	f, cache := mountCached(t, false)
	for i, size := range []int{100, 100, 200_000, 200_000, 5 << 20} {
		want := noise(byte(i), size)
		f.put("key", want)
		f.fetchedToRead(f.openUncached("key"), want)
		file := f.openUncached("key")
		if n := f.fetchedToRead(file, want); n != 0 && size < blockSize { // The read-ahead of the first pass may end late.
			t.Errorf("the second pass over %d bytes fetched %d", size, n)
		}
	}

	// A file that was opened from the cache keeps its version if both the object and the cache go away.
	for _, size := range []int{100, 200_000} {
		for _, remove := range []bool{false, true} {
			want := noise(9, size)
			f.put("key", want)
			f.fetchedToRead(f.openUncached("key"), want)
			hits, file := cache.Stats().Hits, f.openUncached("key")
			if cache.Stats().Hits == hits {
				t.Errorf("the open of %d bytes did not use the cache", size)
			}
			f.put("key", noise(10, size))
			if remove {
				_, err := f.session.Remove(t.Context(), foci.Name{Bucket: bucket, Key: "key"})
				f.check(err)
			}
			f.check(os.RemoveAll(cache.Dir()))
			f.fetchedToRead(file, want)
		}
	}
}

// TestDiskCacheMissAfterAChange changes an object and deletes the cache under two open files. The first file was opened
// in the cluster, and the second from the cache. Both must keep their content, unless their version is deleted for good.
func TestDiskCacheMissAfterAChange(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	f, cache := mountCached(t, false)
	for _, versioning := range []bool{false, true} {
		if versioning {
			f.check(f.client.SetBucket(t.Context(), bucket, client.BucketSettings{Versioning: client.VersioningEnabled}))
		}
		for _, changes := range []string{"append", "put", "append put", "remove", "delete-version", "put delete-version"} {
			name, want := foci.Name{Bucket: bucket, Key: fmt.Sprint(changes, " ", versioning)}, noise(1, 300_000)
			f.put(name.Key, want)
			info, err := f.session.Stat(t.Context(), name)
			f.check(err)
			first := f.openUncached(name.Key)
			f.fetchedToRead(first, want)
			second := f.openUncached(name.Key)
			for change := range strings.FieldsSeq(changes) {
				switch {
				case change == "append" && !versioning:
					_, err = f.session.Append(t.Context(), name, strings.NewReader("more"), 4)
				case change == "put":
					f.put(name.Key, noise(2, len(want)))
				case change == "remove":
					_, err = f.session.Remove(t.Context(), name)
				case change == "delete-version":
					_, err = f.session.DeleteVersion(t.Context(), name, info.VersionID)
				}
				f.check(err)
			}
			for i, file := range []*os.File{first, second} {
				f.check(errors.Join(cache.Flush(t.Context()), os.RemoveAll(cache.Dir())))
				got := make([]byte, len(want))
				_, err := file.ReadAt(got, 0)
				if versioning && strings.HasSuffix(changes, "delete-version") && errors.Is(err, syscall.ESTALE) {
					continue
				}
				if err != nil || !bytes.Equal(got, want) {
					t.Errorf("%s: file %d has lost its content: %v", name.Key, i, err)
				}
			}
		}
	}
}

func TestDiskCacheTakesEncryptedObjectsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	for _, requested := range []bool{false, true} {
		f, cache := mountCached(t, requested)
		plain, master, data := f.session, client.Encryption{Key: client.DefaultKey}, noise(1, 1000)
		check := func(key string, want []byte) {
			t.Helper()
			before := cache.Stats().WrittenBytes
			f.fetchedToRead(f.openUncached(key), want)
			if cache.Stats().WrittenBytes > before != requested {
				t.Errorf("%s, requested %v: %+v", key, requested, cache.Stats())
			}
		}
		f.put("older", data)
		f.put("log", data)
		f.session = plain.With(client.SessionOptions{Encryption: master})
		f.put("server", data)
		check("server", data)
		_, err := f.session.Append(t.Context(), foci.Name{Bucket: bucket, Key: "log"}, bytes.NewReader(data), int64(len(data)))
		f.check(err)
		check("log", bytes.Repeat(data, 2))
		f.session = plain.With(client.SessionOptions{Encryption: client.Encryption{Customer: true}})
		f.put("customer", data)
		if _, err := os.ReadFile(f.path("customer")); !errors.Is(err, syscall.EACCES) {
			t.Errorf("an object with a customer's key gives %v", err)
		}
		f.check(f.client.SetBucket(t.Context(), bucket, client.BucketSettings{Encryption: &master}))
		check("older", data)
	}
}
