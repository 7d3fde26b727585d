package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/core/mirrorplan"
	"github.com/foci-store/foci/internal/jobs/importer"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/remote/table"
)

// S3 cannot add a stamp to an existing version. For the versions that a mirror inherits, the ledger therefore has one
// record per key, and a read gives those versions their stamps in memory.

// inheritedCopy replaces the stamp of one version or delete marker. Its encoding is a stored format.
type inheritedCopy struct {
	Copy    []byte       `json:"copy"` // Copy is the result of [identityOf].
	Version foci.Version `json:"version"`
	Sum     []byte       `json:"sum,omitempty"`
	High    foci.Version `json:"high,omitzero"`
}

// inheritance is the ledger's record of one key.
type inheritance struct {
	copies  map[mirrorplan.Sum]inheritedCopy // copies is nil until the record has been read.
	version foci.Version
	changed bool
}

// versions returns the IDs of the versions whose copies are recorded. Any other copy of such a version was made by a
// client.
func (in *inheritance) versions() map[foci.Version]bool {
	ids := make(map[foci.Version]bool, len(in.copies))
	for _, c := range in.copies {
		ids[c.Version] = true
	}
	return ids
}

// identityOf identifies a version of the destination. The null version can be replaced, so its ID is not enough.
func identityOf(c *mirrorplan.Copy) mirrorplan.Sum {
	return mirrorplan.SumOf(c.ID, c.Fingerprint, c.Modified)
}

func wholeSeconds(t time.Time) int64 { return t.Truncate(time.Second).UnixNano() }

// lineage holds the facts by which a version of the source is recognized at the destination.
type lineage struct {
	written, size int64
	modified      int64          // modified is the time that S3 clients see, rounded down to a second.
	headers       mirrorplan.Sum // headers is the result of [headerSum].
	imported      bool
}

func lineageOf(info *client.Info, a *objmeta.Attributes) lineage {
	return lineage{
		written: info.Written.Time, size: info.Size, modified: wholeSeconds(a.Modified(info)),
		headers: headerSum(a), imported: importer.IsImported(a),
	}
}

// headerSum covers the metadata that a mirror sends and every store returns.
func headerSum(a *objmeta.Attributes) mirrorplan.Sum {
	metadata := map[string]string{}
	for name, value := range a.Metadata {
		if decoded, err := new(mime.WordDecoder).DecodeHeader(value); err == nil { // AWS encodes values outside ASCII.
			value = decoded
		}
		metadata[strings.ToLower(name)] = strings.TrimSpace(value)
	}
	delete(metadata, stampName)
	expires, _ := http.ParseTime(a.Expires) // A copy has no Expires header that is not a date.
	return mirrorplan.SumOf(cmp.Or(a.ContentType, "binary/octet-stream"), a.CacheControl, a.ContentDisposition, a.ContentEncoding,
		a.ContentLanguage, expires.Unix(), queryOf(metadata))
}

// storedHeaderSum returns the [headerSum] of a response, or zero if Foci cannot store its metadata.
func storedHeaderSum(response http.Header) mirrorplan.Sum {
	h := response.Clone()
	h.Del("X-Amz-Meta-" + stampName)
	a, err := objmeta.FromHeaders(h)
	if err != nil {
		return mirrorplan.Sum{}
	}
	return headerSum(a)
}

// maxInheritance has room for a key with [maxVersions] versions.
const maxInheritance = 32 << 20

func (k *s3Key) inheritanceTable() (t table.Table[[]inheritedCopy], key string) {
	t = table.New[[]inheritedCopy](k.src.Session, job.LedgerBucket, k.spec.ID+"/")
	t.Decode, t.MaxSize, t.Encryption = decodeInheritance, maxInheritance, k.src.Settings().Encryption
	return t, job.LedgerKey(k.work.Key, foci.Version{}) + "/s3"
}

func decodeInheritance(_ string, data []byte) (all []inheritedCopy, _ error) {
	if json.Unmarshal(data, &all) != nil {
		return nil, nil // A damaged record proves nothing.
	}
	size := len(mirrorplan.Sum{})
	return slices.DeleteFunc(all, func(c inheritedCopy) bool { return len(c.Copy) != size || len(c.Sum) != size && len(c.Sum) != 0 }), nil
}

func (k *s3Key) readInheritance(ctx context.Context) error {
	t, key := k.inheritanceTable()
	all, version, err := t.Get(ctx, key)
	k.inherited = inheritance{copies: make(map[mirrorplan.Sum]inheritedCopy, len(all)), version: version}
	for _, c := range all {
		k.inherited.copies[mirrorplan.Sum(c.Copy)] = c
	}
	return err
}

// applyRecord gives an inherited version its stamp.
func (k *s3Key) applyRecord(c *mirrorplan.Copy) {
	if len(k.inherited.copies) == 0 || c.Marker {
		return
	}
	if r := k.inherited.copies[identityOf(c)]; len(r.Sum) > 0 {
		origin := mirrorplan.Origin{ID: r.Version, Fingerprint: c.Fingerprint}
		c.Stamp = &mirrorplan.Stamp{Path: []uint64{k.id}, Version: r.Version, Sum: mirrorplan.Sum(r.Sum), High: r.High, Origin: origin}
		c.Adopted = k.spec.sparesAdopted() && !k.spec.claims(c.Modified)
	}
}

func (k *s3Key) isForeign(c mirrorplan.Copy) bool { return !c.Marker && !k.Owns(&c) }

// load reads both sides, and gives the inherited versions their stamps.
func (k *s3Key) load(ctx context.Context) error {
	k.inherited = inheritance{}
	if k.spec.mayHaveInherited() { // A ledger record can also replace the stamp of this mirror's own copy, if a client has restored that copy.
		if err := k.readInheritance(ctx); err != nil {
			return err
		}
	}
	if err := k.read(ctx); err != nil || !slices.ContainsFunc(k.Copies, k.isForeign) {
		return err
	}
	if k.inherited.copies == nil {
		if err := k.readInheritance(ctx); err != nil {
			return err
		}
	}
	for i := range k.Copies {
		if k.isForeign(k.Copies[i]) {
			k.applyRecord(&k.Copies[i])
		}
	}
	twins, recorded := map[int]mirrorplan.Version{}, k.inherited.versions()
	for _, p := range k.Twins(func(p mirrorplan.Pair) bool { return !recorded[k.Source[p.Source].ID] && k.isTwin(p) }) {
		twins[p.Copy] = k.Source[p.Source]
	}
	k.inherit(twins)
	k.claim()
	return nil
}

// isTwin reports whether the mirror inherits a copy that has the content of a version. The mirror inherits the copies
// that [Spec.Inherit] covers. It also inherits a later write to the destination, if an import has brought that write
// into the source.
func (k *s3Key) isTwin(p mirrorplan.Pair) bool {
	c, v := &k.Copies[p.Copy], &k.details[p.Source]
	imported := v.imported && v.modified == c.Modified && c.Modified >= wholeSeconds(k.spec.Created)
	return c.Headers == v.headers && (imported || k.spec.inherits(v.written))
}

// inherit records which version each of the given copies holds. The keys of the map are indexes of k.Copies.
func (k *s3Key) inherit(versions map[int]mirrorplan.Version) {
	var high foci.Version
	raise := func(id foci.Version) { high = slices.MaxFunc([]foci.Version{high, id}, foci.Version.Compare) }
	for i := range k.Copies {
		c := &k.Copies[i]
		if k.Owns(c) {
			raise(c.Stamp.High)
		}
		v, ok := versions[i]
		if !ok {
			continue
		}
		identity := identityOf(c)
		r := inheritedCopy{Copy: identity[:], Version: v.ID}
		if !c.Marker {
			raise(v.ID)
			r.Sum, r.High = v.Sum[:], high
		}
		k.inherited.copies[identity], k.inherited.changed = r, true
		k.applyRecord(c)
	}
}

// claim stamps the data that the mirror may overwrite, so that the data looks like the mirror's copy of a deleted
// version.
func (k *s3Key) claim() {
	if k.spec.Overwrite.IsZero() {
		return
	}
	replacing := !k.Versioned && len(k.Source) > 0 && !k.Source[0].Marker
	for _, i := range k.Plan().Foreign {
		if c := &k.Copies[i]; k.spec.claims(c.Modified) || replacing && k.spec.replaces(c.Modified) {
			c.Stamp = &mirrorplan.Stamp{Path: []uint64{k.id}}
		}
	}
}

// saveInherited stores the record if it has changed. It leaves out the entries that concern neither side any more.
func (k *s3Key) saveInherited(ctx context.Context) error {
	if !k.inherited.changed {
		return nil
	}
	copies, versions := map[mirrorplan.Sum]bool{}, map[foci.Version]bool{}
	for i := range k.Copies {
		copies[identityOf(&k.Copies[i])] = true
	}
	for _, v := range k.Source {
		versions[v.ID] = true
	}
	maps.DeleteFunc(k.inherited.copies, func(identity mirrorplan.Sum, c inheritedCopy) bool {
		return !k.bounded && !copies[identity] && !versions[c.Version]
	})
	t, key := k.inheritanceTable()
	_, err := t.Put(ctx, key, slices.Collect(maps.Values(k.inherited.copies)), k.inherited.version)
	if isKind(foci.PreconditionFailed, err) {
		return errChanged
	}
	return err
}
