package upload

import (
	"crypto/md5"
	"encoding/base64"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// startStore returns a Store that spreads its records over several nodes. The nodes respond to a listing at different times.
func startStore(t *testing.T) Store {
	c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(4), Groups: 1})
	cl, err := client.Dial(t.Context(), client.Config{Network: c.Network, Remotes: c.Addrs, Logger: testcluster.Logger()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cl.Close() })
	return Store{cl.Session(client.SessionOptions{})}
}

// uploadPart records an empty part with the number 1. Each attempt has its own record.
func uploadPart(t *testing.T, s Store, id, masterKey string, attempt int) {
	object := foci.ObjectID(foci.Name{Bucket: "bucket", Key: strconv.Itoa(attempt)})
	text := base64.RawURLEncoding.AppendEncode(nil, append([]byte{1, 1, 0, 0, 0}, object[:]...))
	sum := md5.Sum([]byte(strconv.Itoa(attempt)))
	p := &Part{MD5: sum[:], MasterKey: masterKey}
	err := p.UnmarshalText(text)
	var earlier []string
	if err == nil {
		earlier, err = s.Earlier(t.Context(), id, p.Number)
	}
	if err == nil {
		_, err = s.AddPart(t.Context(), id, p, earlier)
	}
	if err != nil {
		t.Error(err)
	}
}

// hasParts reports whether an upload lists exactly want parts, each with a digest.
func hasParts(t *testing.T, s Store, id string, want int) bool {
	got := 0
	for p, err := range s.PartsOf(t.Context(), &Upload{ID: id}, 0) {
		if err != nil || len(p.MD5) != md5.Size {
			t.Errorf("the listing yields %+v and %v", p, err)
			return false
		}
		got++
	}
	if got != want {
		t.Errorf("the listing has %d parts, want %d", got, want)
	}
	return got == want
}

func TestPartIsListedWhileItIsUploadedAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startStore(t)
		for _, masterKey := range []string{"", testcluster.NamedKey} {
			id := newID(time.Now())
			uploadPart(t, s, id, masterKey, 0)
			var listing sync.WaitGroup
			var isDone atomic.Bool
			for range 4 {
				listing.Go(func() {
					for !isDone.Load() && hasParts(t, s, id, 1) {
					}
				})
			}
			for attempt := 1; attempt <= 200; attempt++ {
				uploadPart(t, s, id, masterKey, attempt)
			}
			isDone.Store(true)
			listing.Wait()
		}
	})
}

// A part's record is older than its pointer, so the record may expire first.
func TestExpiredPartIsNotListed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, id := startStore(t), newID(time.Now())
		uploadPart(t, s, id, "", 0)
		for _, prefix := range []string{parts + id + "/", parts + id + "."} {
			if err := s.removeAll(t.Context(), prefix, time.Now().Add(time.Hour)); err != nil {
				t.Fatal(err)
			}
			hasParts(t, s, id, 0)
		}
	})
}

// A record that a concurrent upload has left behind must not hide the latest record from a listing that misses it.
func TestLeftoverRecordIsNotTheLatest(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, id := startStore(t), newID(time.Now())
		uploadPart(t, s, id, "", 0)
		listed := &partRecords{number: 1, live: []*Part{{Record: "leftover"}}, hasTombstone: true}
		want := md5.Sum([]byte("0"))
		if p, err := s.latest(t.Context(), id, listed); err != nil || p == nil || string(p.MD5) != string(want[:]) {
			t.Errorf("got %+v and %v, want the part that the pointer names", p, err)
		}
	})
}
