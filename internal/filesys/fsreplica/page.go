package fsreplica

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// A replica's page has metadata, so that a listing shows which pages differ. The metadata is the digest of the page's
// rows. For a vacant page, the metadata is instead the span of the snapshots that may need the page's saved copies.

// digest identifies a page and its rows. It is zero for a page without rows.
type digest [16]byte

func digestOf(p *fsformat.Page) digest {
	if len(p.Rows) == 0 {
		return digest{}
	}
	sum := sha256.Sum256((&fsformat.Page{ID: p.ID, Rows: p.Rows}).Encode())
	return digest(sum[:])
}

func (d *digest) add(o digest) { subtle.XORBytes(d[:], d[:], o[:]) }

func vacantMeta(s fsformat.Span) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(s.From)), uint32(s.To))
}

// vacancy returns the span in the metadata of a vacant page.
func vacancy(meta []byte) (s fsformat.Span, vacant bool) {
	if len(meta) != 8 {
		return s, false
	}
	return fsformat.Span{From: fsformat.Generation(binary.BigEndian.Uint32(meta)), To: fsformat.Generation(binary.BigEndian.Uint32(meta[4:]))}, true
}

// stagedPrefix begins the keys of staged objects. The generation and the object's own key follow.
const stagedPrefix = "m/"

func stagedKey(g fsformat.Generation, key string) string {
	return fmt.Sprintf("%s%08x/%s", stagedPrefix, uint32(g), key)
}

// unstaged returns the key under which a staged object is applied.
func unstaged(staged string) string {
	_, key, _ := strings.Cut(strings.TrimPrefix(staged, stagedPrefix), "/")
	return key
}

// storedPage is a page with its object.
type storedPage struct {
	fsformat.Page
	object fscopy.Object
}

// page reads a page from the given key. The key may name the page itself, a staged copy or a saved copy.
func (r *Replica) page(ctx context.Context, id fsformat.PageID, key string) (p storedPage, err error) {
	if p.object, err = r.get(ctx, key); err == nil {
		p.Page, err = fsformat.DecodePage(id, p.object.Data)
	}
	return p, err
}

func blocksOf(p *fsformat.Page) []fsformat.BlockID { return fscopy.ContentOf(p).Blocks }
