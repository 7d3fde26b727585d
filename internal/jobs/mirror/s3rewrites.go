package mirror

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"io"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/core/mirrorplan"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/remote/s3store"
	"github.com/foci-store/foci/internal/remote/table"
)

// s3Rewrite links a rewritten object to the copy that has its content.
type s3Rewrite struct {
	match inheritedCopy
	// saved reports that the ledger has the match. The version field is the version of the ledger's record, or zero.
	saved   bool
	version foci.Version
}

// rewriteTable returns the ledger's record of the key's latest match.
func (k *s3Key) rewriteTable() (t table.Table[[]inheritedCopy], key string) {
	t, key = k.inheritanceTable()
	return t, key + "-rewrite"
}

// matchRewritten looks for a copy that has the content of a rewritten object. S3 cannot change a stamp, so matchRewritten
// changes the stamp in memory, and the plan then pairs that copy with the object.
func (k *s3Key) matchRewritten(ctx context.Context) error {
	k.rewrite = nil
	p := mirrorplan.Pair{Source: len(k.Source) - 1, Copy: k.newestOwnCopy()}
	if p.Source < 0 || p.Copy < 0 || !k.details[p.Source].rewritten {
		return nil
	}
	v, c := &k.Source[p.Source], &k.Copies[p.Copy]
	if v.Skip || !c.Stamp.Version.Less(v.ID) {
		return nil
	}
	t, key := k.rewriteTable()
	all, version, err := t.Get(ctx, key)
	if err != nil {
		return err
	}
	identity := identityOf(c)
	match := inheritedCopy{Copy: identity[:], Version: v.ID, Sum: slices.Clone(v.Sum[:])}
	saved := len(all) == 1 && all[0].Version == v.ID && bytes.Equal(all[0].Copy, match.Copy) && bytes.Equal(all[0].Sum, match.Sum)
	if !saved {
		// A failback gives a paired object the tags of its copy, which would undo any new tags that the mirror has not
		// sent yet.
		if k.run != nil && !k.run.hasArrived(k.work.Key, v.ID.Time) {
			return nil
		}
		if same, err := k.holdsRewritten(ctx, p); err != nil || !same {
			return err
		}
	}
	stamp := *c.Stamp // The cache shares the original.
	stamp.Version, stamp.Sum = v.ID, v.Sum
	c.Stamp, k.rewrite = &stamp, &s3Rewrite{match: match, saved: saved, version: version}
	return nil
}

// saveRewrite enters a new match in the ledger, or removes the record of a key whose copies the sync has deleted. The sync
// must have succeeded.
func (k *s3Key) saveRewrite(ctx context.Context) (err error) {
	t, key := k.rewriteTable()
	switch {
	case k.rewrite != nil && !k.rewrite.saved:
		_, err = t.Put(ctx, key, []inheritedCopy{k.rewrite.match}, k.rewrite.version)
	case k.Delete && len(k.Source) == 0 && len(k.Copies) > 0:
		var version foci.Version
		if _, version, err = t.Get(ctx, key); err == nil {
			err = t.DeleteIf(ctx, key, version)
		}
	}
	if isKind(foci.PreconditionFailed, err) {
		return errChanged
	}
	return err
}

// holdsRewritten reports whether a copy of an earlier write differs from the object in nothing but its tags.
func (k *s3Key) holdsRewritten(ctx context.Context, p mirrorplan.Pair) (bool, error) {
	stamp := k.Copies[p.Copy].Stamp
	r, err := k.src.rewritesOf(ctx, k.work.Key)
	if err != nil || r.Version.Cursor != k.Source[p.Source].ID || !r.covers(stamp.Version) {
		return false, sourceFailed(err)
	}
	// The sum covers the headers that S3 cannot change in place, and the origin covers the ETag.
	info := objmeta.VersionInfo(k.src.Bucket, &r.Version)
	info.Written = stamp.Version
	earlier, _, _ := k.versionOf(&info, stamp.Version)
	if want := k.StampFor(&earlier, stamp.High); want.Sum != stamp.Sum || want.Origin != stamp.Origin {
		return false, nil
	}
	return k.hasContentOf(ctx, p)
}

// hasContentOf reports whether a copy has the content of its version. It downloads the copy only if the copy's ETag is not
// the hash of that content, as with SSE-KMS. A copy that the store refuses to return counts as different.
func (k *s3Key) hasContentOf(ctx context.Context, p mirrorplan.Pair) (bool, error) {
	obj, v, a, err := k.open(ctx, p.Source)
	if err != nil {
		return false, err
	}
	defer obj.Close()
	if v.Sum != k.Source[p.Source].Sum {
		return false, nil
	}
	etag, err := k.etagOf(obj, a)
	if err != nil {
		return false, sourceFailed(err)
	}
	if mirrorplan.Fingerprint(obj.Info().Size, etag) == k.Copies[p.Copy].Fingerprint {
		return true, nil
	}
	same, err := k.sameContent(ctx, p)
	if runner.IsRefused(err) || s3store.Code(err) == "InvalidObjectState" { // The copy may be archived.
		return false, nil
	}
	return same && err == nil, err
}

// etagOf computes the ETag that an upload of the object gets.
func (k *s3Key) etagOf(obj *client.Object, a *objmeta.Attributes) (string, error) {
	size, content := obj.Info().Size, obj.Range(0, -1)
	defer content.Close()
	part, parts := partSize(size, a), 0
	var sums []byte
	for offset := int64(0); offset < size || parts == 0; offset += part {
		h := md5.New()
		if _, err := io.CopyN(k.comparing(h), content, min(part, size-offset)); err != nil {
			return "", err
		}
		sums = h.Sum(sums)
		parts++
	}
	if parts == 1 {
		return hex.EncodeToString(sums), nil
	}
	return fmt.Sprintf("%x-%d", md5.Sum(sums), parts), nil
}

// comparing returns a writer that reports a comparison of the key's content whenever it makes progress.
func (k *s3Key) comparing(w io.Writer) io.Writer {
	return reportingWriter{w, k.src, "comparing " + k.work.Key}
}

type reportingWriter struct {
	io.Writer
	src      *Source
	activity string
}

func (w reportingWriter) Write(p []byte) (int, error) {
	w.src.Report(w.activity)
	return w.Writer.Write(p)
}

// newestOwnCopy returns the index of the newest copy that this mirror wrote, or -1.
func (k *s3Key) newestOwnCopy() int {
	for i := range slices.Backward(k.Copies) {
		if k.Owns(&k.Copies[i]) {
			return i
		}
	}
	return -1
}

// mayHaveNewTags reports whether the tags of a pair's version may have changed, although Work.Updated does not list the
// version. The feed cannot always tell new tags from a new version.
func (k *s3Key) mayHaveNewTags(p mirrorplan.Pair) bool {
	return k.work.Full || k.rewrite != nil || slices.Contains(k.work.Added, k.Source[p.Source].ID)
}
