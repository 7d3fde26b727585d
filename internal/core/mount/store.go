package mount

import (
	"bytes"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/version"
)

// revision identifies one state of an object. The zero value stands for a missing object.
type revision struct {
	version foci.Version
	sum     uint64 // sum is a hash of the content.
}

func (r revision) exists() bool { return !r.version.IsZero() }

// object is the result of reading an object.
type object struct {
	revision
	data      []byte
	unchanged bool          // unchanged reports that the object has the revision that the reader knew. data is then nil.
	damaged   bool          // damaged reports that the store cannot read the object.
	asked     time.Duration // asked is when the successful request was sent.
}

func (o *object) missing() bool { return !o.exists() && !o.damaged }

// do repeats a request until it has a definite result, and returns that result and the time of the last
// attempt. A conditional write that reports Conflict may have been applied by an earlier attempt.
func (t *task) do(r Request) (Response, time.Duration) { return t.sched.retrier.do(t, r) }

func (t *task) get(key string) object { return t.getChanged(key, revision{}) }

// getChanged reads an object. It skips the content if the object still has the known revision.
func (t *task) getChanged(key string, known revision) object {
	r, asked := t.do(Request{Kind: Get, Key: key, Version: known.version})
	switch {
	case r.Status != OK:
		return object{damaged: r.Status != NotFound, asked: asked}
	case r.Unchanged:
		return object{revision: known, unchanged: true, asked: asked}
	}
	return object{revision: revision{r.Version, xxhash.Sum64(r.Data)}, data: r.Data, asked: asked}
}

// swap replaces an object if it has the content of the old revision. It returns the new revision and true on success.
// It returns false if the object has other content. Even then, an attempt with an unknown outcome may have been applied
// and later overwritten by the other content.
func (t *task) swap(key string, old revision, data []byte) (revision, bool) {
	return t.swapInOrder(key, old, data, version.Order{})
}

// swapInOrder is like swap, and sets [Request.Order].
func (t *task) swapInOrder(key string, old revision, data []byte, order version.Order) (revision, bool) {
	for {
		r, _ := t.do(Request{Kind: Swap, Key: key, Data: data, Version: old.version, Priority: Essential, Order: order})
		if r.Status == OK {
			return revision{r.Version, xxhash.Sum64(data)}, true
		}
		current := t.get(key)
		if bytes.Equal(current.data, data) {
			return current.revision, true
		}
		if !current.sameContent(old) {
			return revision{}, false
		}
		old = current.revision
	}
}

// sameContent reports whether the object has the content of a revision. The versions may differ,
// because the store writes content again under a new version when it confirms a compare-and-set.
func (o *object) sameContent(r revision) bool {
	return !o.damaged && o.exists() == r.exists() && o.sum == r.sum
}

// removeIf removes an object unless its content differs from that of the old revision.
func (t *task) removeIf(key string, old revision) {
	for old.exists() {
		if r, _ := t.do(Request{Kind: Remove, Key: key, Version: old.version, Priority: Essential}); r.Status == OK {
			return
		}
		current := t.get(key)
		if !current.sameContent(old) {
			return
		}
		old = current.revision
	}
}

func (t *task) remove(key string) { t.do(Request{Kind: Remove, Key: key, Priority: Essential}) }

// await waits until an object is newer than the known version, at most for d. It returns the newest version.
func (t *task) await(key string, known foci.Version, d time.Duration) foci.Version {
	r, _ := t.do(Request{Kind: Await, Key: key, Version: known, Wait: d})
	return foci.Later(known, r.Version)
}

const listLimit = 1000

// list passes the keys with a prefix to f, one page at a time, until f returns false.
func (t *task) list(prefix, after string, f func(keys []string) bool) {
	for {
		r, _ := t.do(Request{Kind: List, Key: prefix, After: after, Limit: listLimit})
		if !f(r.Keys) || len(r.Keys) < listLimit {
			return
		}
		after = r.Keys[len(r.Keys)-1]
	}
}
