package cryptrepo

import (
	"bytes"
	"context"
	"encoding/json"
	"reflect"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/cluster/recoverykey"
)

const (
	// HeaderPrefix begins the names of the header's copies, which are the first files of an encrypted repository.
	HeaderPrefix = "foci-encryption"

	format    = 1
	maxHeader = 4 << 10
)

var headerNames = [...]string{HeaderPrefix + ".json", HeaderPrefix + ".copy"}

// storedHeader is the content of a header's file.
type storedHeader struct {
	Format int `json:"format"`
	recoverykey.Header
}

func encodeHeader(h *recoverykey.Header) []byte {
	text, _ := json.Marshal(storedHeader{format, *h}) // A header has only bytes.
	return append(text, '\n')
}

// readHeaders returns the distinct headers that are well formed. It also reports whether any copy exists.
func readHeaders(ctx context.Context, raw repo.Store) (all []*recoverykey.Header, exists bool, err error) {
	var texts [][]byte
	for _, name := range headerNames {
		contents, err := contentsOf(ctx, raw, name, maxHeader)
		if err != nil {
			return nil, false, err
		}
		texts = append(texts, contents...)
	}
	isNewer := false
	for _, text := range texts {
		var h storedHeader
		if json.Unmarshal(text, &h) != nil {
			continue
		}
		isNewer = isNewer || h.Format > format
		if h.Format == format && !slices.ContainsFunc(all, func(has *recoverykey.Header) bool { return reflect.DeepEqual(*has, h.Header) }) {
			all = append(all, &h.Header)
		}
	}
	if isNewer && len(all) == 0 {
		return nil, true, &foci.Error{Kind: foci.Invalid, Where: raw.String(), Msg: "a later version of foci has encrypted the repository", Fix: "use that version"}
	}
	return all, len(texts) > 0, nil
}

// staleHeaders returns the names of the copies that are missing or differ from h.
func staleHeaders(ctx context.Context, raw repo.Store, h *recoverykey.Header) (names []string, err error) {
	for _, name := range headerNames {
		text, err := raw.Get(ctx, name, 0, maxHeader)
		if err != nil && !isUnusable(err) {
			return nil, err
		}
		if !bytes.Equal(text, encodeHeader(h)) {
			names = append(names, name)
		}
	}
	return names, nil
}

func putHeaders(ctx context.Context, raw repo.Store, h *recoverykey.Header, names []string) error {
	for _, name := range names {
		if err := raw.Put(ctx, name, encodeHeader(h)); err != nil {
			return err
		}
	}
	return nil
}

func isMissing(err error) bool { return err != nil && foci.KindOf(err) == foci.NotFound }

// isUnusable reports whether an error describes a missing or damaged file, and not a failure of the store.
func isUnusable(err error) bool { return isMissing(err) || repo.IsDamage(err) }
