package fsreplica

import (
	"bytes"
	"cmp"
	"context"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Problem is a finding of [Replica.Verify].
type Problem struct {
	Key     string // Key names an object of the file system's bucket.
	Missing bool
	Detail  string
}

// verifier is one call of Verify.
type verifier struct {
	*Replica
	source  *Replica
	content bool
	at      fsformat.Generation

	mu     sync.Mutex // mu guards the fields below.
	sum    digest
	report func(Problem)
}

// Verify checks that the pages of the last snapshot are those that the source sent, and that their blocks exist. If the
// content argument is set, Verify also reads the blocks, and compares each block with the source's copy if that still
// exists. It changes nothing, and calls the report function for one problem at a time.
func (r *Replica) Verify(ctx context.Context, from *client.Client, bucket string, content bool, report func(Problem)) error {
	s, err := r.state(ctx)
	if err != nil {
		return err
	}
	if s.Commit == nil {
		report(Problem{Key: fsformat.CatalogKey, Missing: true, Detail: "the destination has no complete snapshot yet"})
		return nil
	}
	v := &verifier{Replica: r, source: Open(from, bucket), content: content, at: s.Commit.Snapshot.Generation, report: report}
	if err := v.requireSnapshot(ctx); err != nil {
		return err
	}
	err = each(ctx, r.list(ctx, fsformat.PagePrefix), v.checkPage)
	if err = cmp.Or(err, v.requireSnapshot(ctx)); err == nil && v.sum != s.Commit.Digest {
		report(Problem{Key: fsformat.PagePrefix, Detail: "the metadata differs from that of snapshot " + s.Commit.Snapshot.Name})
	}
	return err
}

func (v *verifier) requireSnapshot(ctx context.Context) error {
	catalog, _, err := v.catalog(ctx)
	if err == nil && catalog.Find(v.at) == nil {
		return &foci.Error{Kind: foci.Busy, Msg: "the mirror is changing the snapshot that is being verified", Fix: "try again; for a large file system, pause the mirror between two snapshots"}
	}
	return err
}

// found reports an object that is missing or damaged, and returns any other error.
func (v *verifier) found(ctx context.Context, key string, err error) error {
	if !is(foci.NotFound, err) && !is(foci.Corrupt, err) {
		return err
	}
	if err := v.requireSnapshot(ctx); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.report(Problem{Key: key, Missing: is(foci.NotFound, err), Detail: err.Error()})
	return nil
}

func (v *verifier) checkPage(ctx context.Context, item client.Item) error {
	id, ok := fsformat.ParsePageKey(item.Key)
	if !ok {
		return nil
	}
	p, err := v.page(ctx, id, item.Key)
	key, existed := p.KeyAt(v.at)
	switch {
	case err != nil: // A vacant page may just have been deleted. If any other page is missing, the digest reveals it.
		return v.found(ctx, item.Key, foci.Except(err, foci.NotFound))
	case !existed:
		return nil
	case key != item.Key:
		if p, err = v.page(ctx, id, key); err != nil {
			return v.found(ctx, key, err)
		}
	}
	v.mu.Lock()
	v.sum.add(digestOf(&p.Page))
	v.mu.Unlock()
	for _, b := range sorted(blocksOf(&p.Page)) {
		if err := v.found(ctx, b.Key(), v.checkBlock(ctx, b.Key())); err != nil {
			return err
		}
	}
	return nil
}

func (v *verifier) checkBlock(ctx context.Context, key string) error {
	if !v.content {
		_, err := v.meta.Stat(ctx, v.name(key))
		return err
	}
	block, err := v.get(ctx, key)
	if err != nil {
		return err
	}
	original, err := v.source.get(ctx, key)
	// A recovery may store a block again with more or fewer uncommitted bytes at its end.
	if n := min(len(block.Data), len(original.Data)); err == nil && (n == 0 || !bytes.Equal(block.Data[:n], original.Data[:n])) {
		return foci.Errorf(foci.Corrupt, "the block differs from the source's block")
	}
	return foci.Except(err, foci.NotFound)
}
