package transfer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// This file decides whether a sync may skip a file. Different sizes always mean different content. If
// the sizes match, the sync looks for cheap evidence of equal content:
//
//  1. A small file has the hash that the listing reports for the object.
//  2. A large file has the object's modification time.
//  3. Two objects have the same hash, or they are large and one is marked as a copy of the other.
//
// Missing evidence proves nothing, because encrypted, multipart, appended and versioned objects have no
// comparable hash. The sync then compares the bytes. If large content turns out to be equal, the sync
// records the evidence in the target, so that the next sync does not read the content again.

// isLarge reports whether an object is too large to compare its content in every sync.
func (l *Listed) isLarge() bool { return isLarge(l.Size, l.Coded) }

// isLarge reports whether a put stores content as chunks, so that the listing has no hash of the content.
func isLarge(size int64, coded bool) bool {
	return size > foci.MaxPayload || coded && size > record.MinCoded
}

// sameContent reports whether the file at path and the object j.item have the same content. If it reads
// the object, it updates j.item to describe the version that was read.
func (o *Options) sameContent(ctx context.Context, j *job, path string) (bool, error) {
	if j.file.Size() != j.item.Size {
		return false, nil
	}
	// Versions from different times may record the same modification time, so --at does not trust it.
	if a, _ := j.item.restored(); j.item.isLarge() && !o.Checksum && !o.Past && sameTime(j.file.ModTime(), a.mtime) {
		return true, nil
	}
	f, _, err := openRegular(path)
	switch {
	case !o.To.Remote && errors.Is(err, fs.ErrPermission): // A restored mode may forbid reading the target.
		return false, nil
	case err != nil:
		return false, err
	case o.To.Remote && !o.NoPreserve:
		awaitNextTick(j.file)
	}
	defer f.Close()
	var local io.Reader = f
	if !j.item.isLarge() && j.item.Hash != [16]byte{} {
		content, err := io.ReadAll(io.LimitReader(f, foci.MaxPayload+1))
		if err != nil || record.ContentHash(record.OpPut, false, j.item.Meta, content) == j.item.Hash {
			return err == nil, err
		}
		local = bytes.NewReader(content)
	}
	return hasContent(ctx, o.Objects, j.name, j.item, local)
}

// sameObject reports whether the objects j.item and j.target have the same content and metadata. If it
// reads the objects, it updates both entries to describe the versions that were read.
func (o *Options) sameObject(ctx context.Context, j *job) (bool, error) {
	source, target := j.item, j.target
	switch {
	case target == nil || source.Size != target.Size:
		return false, nil
	case o.identical(source, target):
		return true, nil
	case !isCopiedMeta(source.Meta, target.Meta):
		return false, nil
	case source.isLarge() && !o.Checksum && knownCopies(source, target):
		return true, nil
	}
	content, err := o.Objects.Open(ctx, j.name)
	if err != nil {
		return false, err
	}
	defer content.Close()
	*source = content.Listed()
	return hasContent(ctx, o.Objects.Current(), j.to, target, content)
}

// identical reports whether the listing proves that two objects have the same content, metadata and encryption.
func (o *Options) identical(source, target *Listed) bool {
	return source.Hash != [16]byte{} && source.Hash == target.Hash || o.inPlace() && source.Written == target.Written
}

// knownCopies reports whether one of two objects of equal size is marked as a copy of the other.
func knownCopies(a, b *Listed) bool {
	return objmeta.Decode(a.Meta).CopyOf == b.Written.String() || objmeta.Decode(b.Meta).CopyOf == a.Written.String()
}

// isCopiedMeta reports whether two objects have equal metadata, apart from the fields in which a copy differs from its
// source. A copy can be private although its source has no ACL; see [ReplaceOptions].
func isCopiedMeta(source, target []byte) bool {
	ignoresACL := objmeta.Decode(source).ACL == ""
	normalize := func(meta []byte) []byte {
		meta = reserved.CopiedMeta(meta)
		plain, err := editMeta(meta, func(a *objmeta.Attributes) {
			a.CopyOf = ""
			if ignoresACL {
				a.ACL = ""
			}
		})
		if err != nil {
			return meta
		}
		return plain
	}
	return bytes.Equal(normalize(source), normalize(target))
}

// hasContent reports whether an object exists and holds the same bytes as the want argument. It sets *item to the
// version that it has read.
func hasContent(ctx context.Context, o Objects, name foci.Name, item *Listed, want io.Reader) (bool, error) {
	content, err := o.Open(ctx, name)
	if foci.KindOf(err) == foci.NotFound {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer content.Close()
	*item = content.Listed()
	size := min(item.Size+1, 256<<10)
	got, wanted := make([]byte, size), make([]byte, size)
	for {
		n, gotErr := fill(content, got)
		m, wantErr := fill(want, wanted)
		if err := errors.Join(gotErr, wantErr); err != nil || !bytes.Equal(got[:n], wanted[:m]) {
			return false, err
		}
		if n < len(got) {
			return true, nil
		}
	}
}

// fill reads until b is full or r ends. Unlike [io.ReadFull], it distinguishes the end of r from an
// [io.ErrUnexpectedEOF] that r returns.
func fill(r io.Reader, b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var more int
		more, err = r.Read(b[n:])
		n += more
	}
	if err == io.EOF {
		err = nil
	}
	return n, err
}

// encryptedAsWanted reports whether an object in the target has the encryption that the options ask for.
func (o *Options) encryptedAsWanted(ctx context.Context, target foci.Name) (bool, error) {
	if o.Encryption.IsZero() && !o.NoEncrypt {
		return true, nil
	}
	has, err := o.Objects.Current().Encryption(ctx, target)
	if foci.KindOf(err) == foci.NotFound {
		return false, nil
	}
	return has == o.Encryption, err
}

// encryptedLikeCopy reports whether j.target, which has the content of j.item, is encrypted if a new copy would be. Any
// master key is enough, because a copy may take its key from the target or from the target's bucket.
func (o *Options) encryptedLikeCopy(ctx context.Context, j *job) (bool, error) {
	switch {
	case !o.Encryption.IsZero():
		return o.encryptedAsWanted(ctx, j.to)
	case o.identical(j.item, j.target):
		return true, nil
	}
	source, err := o.Objects.Encryption(ctx, j.name)
	if err != nil || source.IsZero() {
		return err == nil, err
	}
	target, err := o.Objects.Current().Encryption(ctx, j.to)
	if foci.KindOf(err) == foci.NotFound {
		return false, nil
	}
	return !target.IsZero(), err
}

// updateObject gives an object the attributes of a file with the same content. It returns the outcome of
// the job. If the object has no attributes yet, updateObject adds them only if they speed up the next sync.
func (o *Options) updateObject(ctx context.Context, j *job) error {
	recorded, _ := j.item.recorded()
	effective, _ := j.item.restored()
	changed := recorded.differsFrom(j.file)
	// If only a folder's mode has changed and the bucket refuses the new metadata, print no warning. The warning would
	// repeat for every file in the folder.
	folderChanged := hasModes && recorded.hasMode && !slices.Equal(recorded.folders, j.folders)
	switch {
	case o.NoPreserve, j.item.Appends > 0: // New metadata would make the store copy the appends.
		return errSame
	case !changed && !folderChanged && (o.DryRun || !j.item.isLarge() || !effective.differsFrom(j.file)):
		return errSame
	case o.DryRun:
		return errUpdated
	}
	err := o.Objects.Describe(ctx, j.name, j.item, func(meta *objmeta.Attributes) { attributesOf(j.file, j.folders).addTo(meta, j.item.Size) })
	switch {
	case err == nil && folderChanged:
	case !changed:
		return errSame // After an error, the next sync compares the content again.
	case errors.Is(err, foci.ErrLocked):
		return &warning{errSame, errors.New("the content is unchanged, but object lock prevents storing the new time and permissions; use foci cp to upload a new version")}
	case errors.Is(err, errForeignMeta):
		return &warning{errSame, fmt.Errorf("the content is unchanged, but the new time and permissions are not stored: %w", errForeignMeta)}
	case err != nil:
		return err
	}
	return errUpdated
}

// updateFile is like [Options.updateObject] for a download. The folder is unused in a dry run.
func (o *Options) updateFile(folder localFolder, j *job) error {
	if o.NoPreserve {
		return errSame
	}
	recorded, _ := j.item.recorded()
	recorded, withheld := recorded.replacing(filepath.Join(o.To.Path, j.path), j.file)
	want, outcome := recorded, errUpdated
	if j.item.isLarge() {
		restored, _ := j.item.restored()
		want.mtime = restored.mtime
	}
	if !recorded.differsFrom(j.file) {
		outcome = errSame
	}
	if o.DryRun || !want.differsFrom(j.file) {
		return &warning{outcome, withheld}
	}
	// Setting the time would hide a write that happened during the comparison.
	if now, err := folder.Lstat(j.path); err != nil || !unchanged(j.file, now) {
		return &warning{errSame, errors.New("the file changed during the comparison; run the command again")}
	}
	if err := want.apply(folder, j.path); err != nil && outcome == errUpdated {
		return &warning{errSame, err}
	}
	return &warning{outcome, withheld}
}

func unchanged(before, now fs.FileInfo) bool {
	return now.Mode().IsRegular() && now.Size() == before.Size() && now.ModTime().Equal(before.ModTime())
}

// markCopy records that the large object j.target has the content of j.item. A failure is harmless,
// because the next sync compares the content again.
func (o *Options) markCopy(ctx context.Context, j *job) {
	source, target := j.item, j.target
	known := knownCopies(source, target) || source.Hash != [16]byte{} && source.Hash == target.Hash
	if source.isLarge() && !known && !o.DryRun && !o.inPlace() && target.Appends == 0 {
		_ = o.Objects.Describe(ctx, j.to, target, func(meta *objmeta.Attributes) { meta.CopyOf = source.Written.String() })
	}
}
