package sealing

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// Load reads a record as JSON. The returned version is zero if the record does not exist.
func Load(ctx context.Context, s *client.Session, n foci.Name, v any) (foci.Version, error) {
	r, err := s.Get(ctx, n, client.GetOptions{})
	if err != nil {
		if foci.KindOf(err) == foci.NotFound {
			err = nil
		}
		return foci.Version{}, err
	}
	defer r.Close()
	text, err := io.ReadAll(r)
	if err == nil && json.Unmarshal(text, v) != nil { // The JSON error is dropped because it might quote the record.
		err = foci.Errorf(foci.Corrupt, "%v is not a record that this version of Foci can read", n)
	}
	return r.Version, err
}

// LoadAll returns the records under a prefix of the reserved bucket, in the order of their names. The function get reads
// one record by its name, and fails with NotFound if the record has been removed since the listing.
func LoadAll[T any](ctx context.Context, s *client.Session, prefix string, get func(context.Context, string) (T, error)) (all []T, err error) {
	for item, err := range s.List(ctx, reserved.Bucket, client.ListOptions{Prefix: prefix}) {
		if err != nil {
			return nil, err
		}
		switch v, err := get(ctx, strings.TrimPrefix(item.Key, prefix)); {
		case err == nil:
			all = append(all, v)
		case foci.KindOf(err) != foci.NotFound:
			return nil, err
		}
	}
	return all, nil
}

// Save writes a record only if the stored record still has the given version. If version is zero, the
// record must not exist.
func Save(ctx context.Context, s *client.Session, n foci.Name, v any, version foci.Version) error {
	text, err := json.Marshal(v)
	if err != nil {
		return foci.Errorf(foci.Internal, "%v: %w", n, err)
	}
	_, err = s.Put(ctx, n, bytes.NewReader(text), int64(len(text)), client.PutOptions{IfAbsent: version.IsZero(), IfVersion: version})
	return err
}
