package mount

import (
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// pageStore reads the stored pages, and writes their copies for snapshots. It has no state of its own.
type pageStore struct {
	*env
	cache   *pageCache
	session *session
}

// fetch reads a page's object. The argument named "known" is a cached copy of the page, or nil. If that copy is still
// current, fetch reuses its rows, unless calls are waiting for rows that the copy has dropped.
func (ps *pageStore) fetch(t *task, id fsformat.PageID, known *fetched) fetched {
	var s fetched
	if known != nil && known.state == pageLoaded &&
		(known.shed == nil || !ps.cache.pages[id].wantLease && !ps.cache.pages[id].wantContent) {
		s = *known
	}
	obj := t.getChanged(id.Key(), s.revision)
	if obj.unchanged {
		s.validAt = obj.asked
		return s
	}
	return ps.decode(id, id.Key(), obj)
}

// decode decodes a page, or a saved copy of the page, that was read from a key.
func (ps *pageStore) decode(id fsformat.PageID, key string, obj object) fetched {
	ps.stats.PagesRead++
	content, err := fsformat.DecodePage(id, obj.data)
	switch {
	case obj.missing():
		return unusable(id, pageMissing, obj.asked)
	case err != nil:
		ps.reportDamage(key)
		return unusable(id, pageDamaged, obj.asked)
	}
	return fetched{Page: content, key: key, revision: obj.revision, state: pageLoaded, validAt: obj.asked}
}

func unusable(id fsformat.PageID, state pageState, at time.Duration) fetched {
	return fetched{Page: fsformat.Page{ID: id}, state: state, validAt: at}
}

// completeImage returns the encoding of an image, including the rows that its page had shed.
func (ps *pageStore) completeImage(t *task, im image) []byte {
	if im.shed == nil || mutant.On(mutant.CheckpointWithoutContent) {
		return im.encoded
	}
	content, err := fsformat.DecodePage(im.page.ID, im.encoded)
	if err != nil {
		t.abandon(EIO)
	}
	stored := ps.fetch(t, content.ID, nil)
	ps.copyShed(t, &content, &stored, im.shed)
	return content.Encode()
}

// copyShed copies rows from a stored page. The session is lost if that page is unreadable or has another lease.
func (ps *pageStore) copyShed(t *task, to *fsformat.Page, stored *fetched, keys []string) {
	if stored.state != pageLoaded || stored.Holder != ps.session.id || stored.Tenure != to.Tenure {
		t.abandon(EIO)
	}
	for _, key := range keys {
		to.Set(key, stored.Get(key))
	}
}
