package volume

import (
	"context"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/diskcache"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// The content of a small file is a row of its inode page, so the disk cache also keeps the pages that have such rows.
//
// A page changes, so the key of a copy includes the version of the page's object. A copy is used only if the cluster has
// reported that version: either during the request, or when the machine last validated the page. An entry holds the
// length of the page and then the page, because the cache may return only a part of an entry.
//
// A page's label says that the cache may have some version of the page. Without a label, the store reads the page
// directly from the cluster, instead of asking for its version first.

// pageLabel is the content of the label of every page.
var pageLabel = []byte{1}

// pageHeader is the size of the length at the start of an entry.
const pageHeader = 4

// inodePageOf returns the inode page that a key names, either as the live page or as a saved copy.
func inodePageOf(key string) (fsformat.PageID, bool) {
	if strings.HasPrefix(key, fsformat.SavedPrefix) { // The key ends with the key of the live page.
		key = key[strings.Index(key, "/"+fsformat.PagePrefix)+1:]
	}
	id, ok := fsformat.ParsePageKey(key)
	return id, ok && id.Kind == fsformat.InodePage
}

func (s *store) pageLabelKey(key string) diskcache.Key {
	return diskcache.NewKey("page label", s.disk.id, s.bucket, s.origin, key)
}

func (s *store) pageKey(key string, version foci.Version) diskcache.Key {
	return diskcache.NewKey("page", s.disk.id, s.bucket, s.origin, key, version.String())
}

func pageEntry(page []byte) []byte {
	return append(binary.BigEndian.AppendUint32(make([]byte, 0, pageHeader+len(page)), uint32(len(page))), page...)
}

// mayHavePage reports whether the disk cache may have a copy of an object.
func (s *store) mayHavePage(key string) bool {
	if s.disk.cache == nil {
		return false
	}
	_, ok := inodePageOf(key)
	return ok && s.mayCache(false) && s.disk.cache.Label(s.pageLabelKey(key)) != nil
}

// cachedPage returns one version of a page from the disk cache, or nil.
func (s *store) cachedPage(key string, version foci.Version) []byte {
	entry := s.disk.cache.Get(s.pageKey(key, version), 0, pageHeader, diskcache.MaxEntry)
	if entry == nil {
		return nil
	}
	defer entry.Free()
	if page := entry.B[pageHeader:]; int64(binary.BigEndian.Uint32(entry.B)) == int64(len(page)) {
		return slices.Clone(page)
	}
	return nil
}

// getLocal serves [mount.GetLocal]. It needs no check of the permit, because the result is the same as if the machine
// had kept the page in memory.
func (s *store) getLocal(r *mount.Request) mount.Response {
	if s.mayCache(false) {
		if page := s.cachedPage(r.Key, r.Version); page != nil {
			return mount.Response{Data: page, Version: r.Version}
		}
	}
	return mount.Response{Status: mount.NotFound}
}

// keepPage adds an object to the disk cache if the object is a page with the content of small files.
func (s *store) keepPage(key string, info *client.Info, data []byte) {
	if s.disk.cache == nil {
		return
	}
	id, ok := inodePageOf(key)
	if !ok || !s.mayCache(!info.Encryption.IsZero()) {
		return
	}
	page, err := fsformat.DecodePage(id, data)
	if err == nil && slices.ContainsFunc(page.Rows, func(r fsformat.Row) bool { return r.Kind() == fsformat.InlineRow }) {
		s.disk.cache.Put(s.pageKey(key, info.Version), 0, pageEntry(data))
		s.disk.cache.Put(s.pageLabelKey(key), 0, pageLabel)
	}
}

// warmPage copies the page of a small file into the disk cache, unless the cache has the page.
func (s *store) warmPage(ctx context.Context, w *diskcache.Warming, p mount.InlinePage) mount.Status {
	if !s.mayCache(false) {
		w.Encrypted += int64(p.Len)
		return mount.OK
	}
	cache, labelKey := s.disk.cache, s.pageLabelKey(p.Key)
	var entry diskcache.Warming
	if page := s.cachedPage(p.Key, p.Version); page != nil {
		entry.AddPresent(pageHeader + len(page))
	} else {
		page, info, err := getWithInfo(ctx, s.metadata, s.name(p.Key), s.owner.checkSize)
		switch status := s.finish(ctx, &mount.Request{Kind: mount.Get, Key: p.Key}, err); {
		case status == mount.NotFound:
			return mount.OK // The page is still in a journal.
		case status != mount.OK:
			return status
		case !s.mayCache(!info.Encryption.IsZero()):
			w.Encrypted += int64(p.Len)
			return mount.OK
		}
		cache.Fill(ctx, &entry, s.pageKey(p.Key, info.Version), 0, pageEntry(page))
	}
	cache.KeepLabel(ctx, &entry, labelKey, pageLabel, cache.Label(labelKey) == nil)
	w.AddShare(p.Len, labelKey, &entry)
	return mount.OK
}
