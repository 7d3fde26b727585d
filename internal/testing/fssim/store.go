package fssim

import (
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mount"
)

// object is the state of one key. A removed object keeps a version, like a tombstone.
type object struct {
	data    []byte
	exists  bool
	version foci.Version
	decided uint64 // decided is the serial number of the latest CAS that got a definite result.
	order   slotOrder
	waiters []func() // waiters run at the next change of the version.
	// copies holds each version that has been read, like a disk cache that all hosts share.
	copies map[foci.Version][]byte
}

// store is a linearizable object store without faults.
type store struct {
	objects map[string]*object
	clock   int64 // clock is the timestamp of the newest version.
	wall    func() int64
	changed func(key string, o *object) // changed runs after each write or removal.
}

func (st *store) object(key string) *object {
	o := st.objects[key]
	if o == nil {
		o = &object{copies: map[foci.Version][]byte{}}
		st.objects[key] = o
	}
	return o
}

// newVersion gives an object a newer version, without changing its content.
func (st *store) newVersion(o *object) {
	st.clock = max(st.clock+1, st.wall())
	o.version = foci.Version{Time: st.clock, Nonce: 1}
	waiters := o.waiters
	o.waiters = nil
	for _, wake := range waiters {
		wake()
	}
}

func (st *store) write(key string, data []byte, exists bool) foci.Version {
	o := st.object(key)
	o.data, o.exists = slices.Clone(data), exists
	st.newVersion(o)
	st.changed(key, o)
	return o.version
}

// keys returns the sorted keys of the existing objects that have the prefix.
func (st *store) keys(prefix string) []string {
	var keys []string
	for key := range maps.Keys(st.objects) {
		if strings.HasPrefix(key, prefix) && st.objects[key].exists {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// conditional reports whether a request is a CAS.
func conditional(r *mount.Request) bool {
	return r.Kind == mount.Swap || r.Kind == mount.Remove && r.Version != foci.Version{}
}

// perform executes a request. An Await responds at once.
func (st *store) perform(r *mount.Request) mount.Response {
	if r.Kind == mount.List {
		keys := slices.DeleteFunc(st.keys(r.Key), func(key string) bool { return key <= r.After })
		listing := mount.Response{Status: mount.OK, Keys: keys[:min(len(keys), r.Limit)]}
		for _, key := range listing.Keys {
			listing.Versions = append(listing.Versions, st.objects[key].version)
		}
		return listing
	}
	o := st.object(r.Key)
	var current foci.Version
	if o.exists {
		current = o.version
	}
	switch {
	case conditional(r) && r.Version != current:
		return mount.Response{Status: mount.Conflict}
	case r.Kind == mount.Await:
		return mount.Response{Status: mount.OK, Version: o.version}
	case r.Kind == mount.GetLocal && o.copies[r.Version] != nil:
		return mount.Response{Status: mount.OK, Data: slices.Clone(o.copies[r.Version])}
	case r.Kind == mount.GetLocal:
		return mount.Response{Status: mount.NotFound}
	case r.Kind != mount.Get && r.Kind != mount.Stat:
		return mount.Response{Status: mount.OK, Version: st.write(r.Key, r.Data, r.Kind != mount.Remove)}
	case !o.exists:
		return mount.Response{Status: mount.NotFound}
	case r.Kind == mount.Stat:
		return mount.Response{Status: mount.OK, Size: len(o.data)}
	}
	o.copies[current] = o.data
	return mount.Response{Status: mount.OK, Version: current, Data: slices.Clone(o.data)}
}
