package volume

import (
	"context"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// The methods in this file bypass the machine and the caches. They do not retry, and return the errors of the client.

// FetchPiece reads a piece that [mount.Call.Read] has returned into p, which must have the piece's length. It fails with
// NotFound or Gone if the block has been deleted or stored again.
func (v *Volume) FetchPiece(ctx context.Context, piece mount.Piece, p []byte) error {
	s, end := v.store, int64(piece.BlockOff+piece.Len)
	s.requests.Add(1)
	r, err := s.accepted.Get(ctx, s.name(piece.Block.Key()), client.GetOptions{Offset: int64(piece.BlockOff), Length: int64(piece.Len)})
	if err == nil {
		defer r.Close()
	}
	switch {
	case foci.KindOf(err) == foci.Invalid || err == nil && r.Size < end:
		return foci.Errorf(foci.Corrupt, "block %s is shorter than its file says; run foci fs check %s", piece.Block.Key(), s.bucket)
	case err != nil:
		return err
	}
	s.fetched.Add(uint64(len(p)))
	return readFull(r, p)
}

// DirVersions returns the versions of up to limit stored pages of a directory.
func (v *Volume) DirVersions(ctx context.Context, dir mount.Ino, limit int) (map[fsformat.PageID]foci.Version, error) {
	v.store.requests.Add(1)
	versions := map[fsformat.PageID]foci.Version{}
	o := client.ListOptions{Prefix: fmt.Sprintf("%sd/%x/", fsformat.PagePrefix, dir.Page().Num), Limit: limit}
	for item, err := range v.store.metadata.List(ctx, v.store.bucket, o) {
		if err != nil {
			return nil, err
		}
		if id, ok := fsformat.ParsePageKey(item.Key); ok {
			versions[id] = item.Version
		}
	}
	return versions, nil
}

// ObjectVersion returns the current version of one object of a file system, or zero if the object does not exist.
func ObjectVersion(ctx context.Context, c *client.Client, bucket, key string) (foci.Version, error) {
	info, err := session(c).Stat(ctx, foci.Name{Bucket: bucket, Key: key})
	if foci.KindOf(err) == foci.NotFound {
		return foci.Version{}, nil
	}
	return info.Version, err
}
