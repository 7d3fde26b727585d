package cryptrepo

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/cluster/recoverykey"
)

// contentsOf returns the content of a file, or nothing if the file is missing. A damaged file may seem empty. In a
// [repo.Past], contentsOf returns all versions, newest first, because only the repository's key reveals the forged versions.
func contentsOf(ctx context.Context, raw repo.Store, name string, limit int64) (all [][]byte, err error) {
	stores := []repo.Store{raw}
	past, isPast := raw.(repo.Past)
	if isPast {
		stores = nil
		for _, c := range past.File(name).Contents {
			stores = append(stores, past.Reading(c))
		}
	}
	for _, s := range stores {
		switch content, err := s.Get(ctx, name, 0, limit); {
		case err == nil || repo.IsDamage(err):
			all = append(all, content)
		case !isMissing(err) && !(isPast && isRefused(err)):
			return nil, err
		}
	}
	return all, nil
}

// isRefused reports whether the store refuses to serve one version, for example because its writer has used SSE-C.
func isRefused(err error) bool { return err != nil && foci.KindOf(err) == foci.Invalid }

// authenticate is a [repo.Authenticator].
func (s *keyed) authenticate(ctx context.Context, raw repo.Store, name string) (err error) {
	var content []byte
	isAuthentic := true
	switch {
	case name == repo.MarkerName: // The content has no meaning.
	case slices.Contains(headerNames[:], name):
		content, err = raw.Get(ctx, name, 0, maxHeader)
		isAuthentic = s.header != nil && bytes.Equal(content, encodeHeader(s.header))
	case strings.HasPrefix(name, keysDir+"/"):
		content, err = raw.Get(ctx, name, 0, recoverykey.MaxBundle)
		prefix, _, _ := strings.Cut(name, "-")
		isAuthentic = name == s.nameOf(prefix+"-", content)
	default:
		err = (&encrypted{raw, s.key}).readThrough(ctx, name)
	}
	if isMissing(err) || isRefused(err) || err == nil && !isAuthentic {
		return foci.Errorf(foci.Corrupt, "the file is not authentic")
	}
	return err
}

// readThrough decrypts a whole file, and returns the worst flaw. Because of the stream's prefix, each read ends in the first
// block of the next read, so a truncation between two reads is a flaw too.
func (s *encrypted) readThrough(ctx context.Context, name string) (flaw error) {
	const step = 64 * payloadSize
	for offset := int64(0); ; offset += step {
		data, err := s.Get(ctx, name, offset, step)
		if err != nil && !repo.IsRepaired(err) {
			return err
		}
		if err != nil {
			flaw = err
		}
		if len(data) < step {
			return flaw
		}
	}
}
