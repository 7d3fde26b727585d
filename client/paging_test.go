package client_test

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// bulkyLog returns a log whose content needs several fetches, and that content.
func bulkyLog() (*logServer, []byte) {
	l := &logServer{}
	var content []byte
	for i := range 10 {
		b := random(1<<20, uint64(i+1))
		l.add(record.OpAppend, int64(10*(i+1)), string(b))
		content = append(content, b...)
	}
	return l, content
}

// TestGetSkipsLateAppends stores an append below the newest record after a get
// has begun. The get must return exactly the records that it resolved.
func TestGetSkipsLateAppends(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	for what, log := range map[string]func() (*logServer, []byte){
		"large records": bulkyLog,
		"many records":  func() (*logServer, []byte) { return longLog(3 * wire.MaxFetchEntries) },
	} {
		for _, offset := range []int64{0, 5} {
			bubble.Run(t, fmt.Sprintf("%s from %d", what, offset), func(t *testing.T) {
				l, content := log()
				r, err := liar(t, l.answer).Get(t.Context(), name("k"), client.GetOptions{Offset: offset})
				if err != nil {
					t.Fatal(err)
				}
				defer r.Close()
				l.mu.Lock()
				l.add(record.OpAppend, l.replicaState().Newest.Time-5, strings.Repeat("late", 1<<18))
				l.mu.Unlock()
				if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content[offset:]) {
					t.Errorf("got %d bytes that end in %q, want %d that end in %q: %v",
						len(got), got[max(len(got)-12, 0):], len(content[offset:]), content[len(content)-12:], err)
				}
			})
		}
	}
}

// TestRangeOfChangedLog stores an append between the version query and the first
// fetch of a range. The bytes must belong to the size that the get reports.
func TestRangeOfChangedLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		l, content := longLog(2 * wire.MaxFetchEntries)
		s := liar(t, func(in *mesh.Incoming) {
			l.mu.Lock()
			if in.Method == wire.MethodFetch && l.fetches.Load() == 0 {
				l.add(record.OpAppend, 5+l.log[0].Version.Time, "late")
			}
			l.mu.Unlock()
			l.answer(in)
		})
		r, err := s.Get(t.Context(), name("k"), client.GetOptions{Offset: 100, Length: 20})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		shift := int(r.Size) - len(content) // the length of the late append, if the get includes it
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content[100-shift:120-shift]) {
			t.Errorf("got %q of an object of %d bytes, want %q: %v", got, r.Size, content[100-shift:120-shift], err)
		}
	})
}

// TestStatOfReplacedObject replaces an object between the version query and the
// fetch of its metadata. Stat must not report the old version without metadata.
func TestStatOfReplacedObject(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		l, _ := longLog(3)
		s := liar(t, func(in *mesh.Incoming) {
			l.mu.Lock()
			if in.Method == wire.MethodFetch && l.fetches.Load() == 0 {
				l.log = l.log[1:]
				l.add(record.OpPut, 1000, "new")
			}
			l.mu.Unlock()
			l.answer(in)
		})
		if info, err := s.Stat(t.Context(), name("k")); err != nil || info.Base.Time != 1000 {
			t.Errorf("got %+v, want the new version: %v", info, err)
		}
	})
}

// TestGetIgnoresMetadataOfLatePut stores a put below the appends of an object without a
// base, between the version query and the first fetch. The get leaves out the put's
// content, so it must leave out its metadata too.
func TestGetIgnoresMetadataOfLatePut(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		l := &logServer{}
		l.add(record.OpAppend, 10, "a")
		l.add(record.OpAppend, 20, "b")
		s := liar(t, func(in *mesh.Incoming) {
			l.mu.Lock()
			if in.Method == wire.MethodFetch && l.fetches.Load() == 0 {
				l.add(record.OpPut, 5, "late")
				l.log[0].Meta = []byte("late")
				l.log[0].Seal()
			}
			l.mu.Unlock()
			l.answer(in)
		})
		r, err := s.Get(t.Context(), name("k"), client.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if got, err := io.ReadAll(r); err != nil || string(got) != "ab" || len(r.Meta) > 0 {
			t.Errorf("got %q with metadata %q, want \"ab\" and no metadata: %v", got, r.Meta, err)
		}
	})
}
