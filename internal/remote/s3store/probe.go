package s3store

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// Feature is a part of S3 that some stores lack.
type Feature uint8

// The features that [Store.Probe] tests.
const (
	Versioning Feature = iota
	ObjectLock
	DefaultEncryption
	Tags
	// EncryptionHeader is the header x-amz-server-side-encryption. Cloudflare R2 encrypts every object, but refuses the header.
	EncryptionHeader
	// Redirects are the values of the header x-amz-website-redirect-location.
	Redirects
	// FolderKeys are keys that end in a slash. rclone stores such a key as a file without the slash, which then blocks
	// every key in the folder.
	FolderKeys
)

var limits = [...]string{
	Versioning:        "the destination does not support versioning, so a mirror keeps only current versions there",
	ObjectLock:        "the destination does not support object lock, so retention and legal holds are not copied",
	DefaultEncryption: "the destination does not support default encryption, so it cannot encrypt a mirror's copies",
	Tags:              "the destination does not support tags, so tags are not copied",
	EncryptionHeader:  "the destination refuses requests for encryption, so only the bucket's default encrypts the copies",
	Redirects:         "the destination does not support website redirects, so redirect locations are not copied",
	FolderKeys:        "the destination does not support keys that end in a slash, so folder markers are not copied",
}

// Limit returns a message that explains to an administrator what happens if a store lacks the feature.
func (f Feature) Limit() string { return limits[f] }

// Support is the result of a probe. A feature counts as present unless the store has shown that it lacks the feature.
// If the key pair lacks a permission, the feature therefore counts as present, and later requests fail. Nothing is
// omitted silently.
type Support struct{ lacks [len(limits)]bool }

// Lacks reports whether the store has shown that it lacks a feature.
func (s Support) Lacks(f Feature) bool { return s.lacks[f] }

// Limits returns the [Feature.Limit] of each feature that the store lacks.
func (s Support) Limits() (all []string) {
	for f, lacks := range s.lacks {
		if lacks {
			all = append(all, limits[f])
		}
	}
	return all
}

// ProbeOptions configures a probe. With the zero value, a probe only reads.
type ProbeOptions struct {
	// Key is a key that never has an object, and that the key pair may write. If it is set, the probe also starts and aborts
	// uploads, which create no object. Only an upload shows which headers a store refuses.
	Key string
	// Encryption is the encryption that the caller would request, or nil.
	Encryption encrypt.ServerSide
	// During, unless it is nil, is called once while an upload of Key is open. Its error ends the probe.
	During func() error
}

// Probe finds out which features a store lacks, by sending requests for one bucket. It fails if the store is down, or if the
// store refuses even the simplest upload. The result then holds the findings so far.
func (s *Store) Probe(ctx context.Context, bucket string, o ProbeOptions) (Support, error) {
	p := &probe{Store: s, bucket: bucket, options: o}
	if err := p.read(ctx); err != nil || o.Key == "" {
		return p.found, s.Explain(err, "probe", bucket, "")
	}
	err := p.testHeaders(ctx)
	if err == nil {
		err = p.testFolderKeys(ctx)
	}
	return p.found, err
}

// probe is one call of Probe.
type probe struct {
	*Store
	bucket  string
	options ProbeOptions
	found   Support
}

// outage returns err if the store is down or the caller has given up, and otherwise nil. The status 500 does not count
// as an outage here, because a store can send it for a request that it does not expect, and the probe would then never
// succeed.
func outage(err error) error {
	if class := Classify(err); class == Down && statusCode(err) != http.StatusInternalServerError || class == Local {
		return err
	}
	return nil
}

// read makes the requests that change nothing.
func (p *probe) read(ctx context.Context) (err error) {
	key := cmp.Or(p.options.Key, "foci-probe")
	for _, err = range p.List(ctx, p.bucket, ListOptions{Prefix: key, Versions: true, PageSize: 1}) {
		break
	}
	if outage(err) != nil {
		return err
	}
	p.found.lacks[Versioning] = IsUnsupported(err)
	get := func(key, subresource string) error {
		return discard(p.fetch(ctx, http.MethodGet, p.bucket, key, url.Values{subresource: {""}}, nil))
	}
	for f, subresource := range map[Feature]string{ObjectLock: "object-lock", DefaultEncryption: "encryption"} {
		if err = get("", subresource); outage(err) != nil {
			return err
		}
		p.found.lacks[f] = IsUnsupported(err)
	}
	// A store can support tags on objects but not on buckets, so a request for the bucket's tags is conclusive only in
	// the two cases below.
	err = get("", "tagging")
	switch response, _ := errors.AsType[minio.ErrorResponse](err); {
	case outage(err) != nil:
		return err
	case response.Code == ignoredSubresource: // The store would mistake a request that sets an object's tags for a put.
		p.found.lacks[Tags] = true
		return nil
	case strings.HasPrefix(response.Server, "SeaweedFS"): // SeaweedFS supports tags, but takes 12 s to respond for a missing key.
		return nil
	}
	err = get(key, "tagging")
	p.found.lacks[Tags] = IsUnsupported(err)
	return outage(err)
}

// discard closes a response, and returns the error of its request.
func discard(res *http.Response, err error) error {
	if err == nil {
		_ = res.Body.Close() // Only the status matters.
	}
	return err
}

// testHeaders finds the headers that the store refuses. Most stores accept all of them, which takes one upload.
func (p *probe) testHeaders(ctx context.Context) error {
	base := http.Header{}
	if e := p.options.Encryption; e != nil {
		e.Marshal(base)
	}
	optional := map[Feature]http.Header{Tags: {"X-Amz-Tagging": {"probe=1"}}, Redirects: {"X-Amz-Website-Redirect-Location": {"/"}}}
	upload := func(headers ...http.Header) error {
		all := http.Header{}
		for _, h := range headers {
			maps.Copy(all, h)
		}
		_, err := p.upload(ctx, p.options.Key, all)
		return err
	}
	err := upload(append(slices.Collect(maps.Values(optional)), base)...)
	if !errors.As(err, new(*Error)) || outage(err) != nil {
		return err
	}
	// The encryption header is tested first and stays in the later test uploads, because a bucket policy can require
	// that header.
	if err = upload(base); len(base) > 0 && refusesHeader(err) {
		base = nil
		err = upload(base)
		p.found.lacks[EncryptionHeader] = err == nil
	}
	if err != nil {
		return err
	}
	for f, header := range optional {
		err := upload(base, header)
		if outage(err) != nil {
			return err
		}
		p.found.lacks[f] = p.found.lacks[f] || refusesHeader(err)
	}
	return nil
}

// refusesHeader reports whether an error can mean that the store does not know a header. Backblaze B2 sends the status 400.
func refusesHeader(err error) bool {
	return IsUnsupported(err) || Classify(err) == Refused && statusCode(err) == http.StatusBadRequest
}

// testFolderKeys checks whether the store drops the slash at the end of an upload's key.
func (p *probe) testFolderKeys(ctx context.Context) error {
	started, err := p.upload(ctx, p.options.Key+"/", nil)
	p.found.lacks[FolderKeys] = started == p.options.Key
	return outage(err)
}

// upload starts an upload and aborts it. It returns the key that the store's response names.
func (p *probe) upload(ctx context.Context, key string, header http.Header) (started string, err error) {
	res, err := p.fetch(ctx, http.MethodPost, p.bucket, key, url.Values{"uploads": {""}}, header)
	if err != nil {
		return "", p.Explain(err, "test the right to write to", p.bucket, "")
	}
	defer res.Body.Close()
	document, err := io.ReadAll(res.Body)
	if err != nil {
		return "", err
	}
	defer p.abort(ctx, p.bucket, key, element(document, "UploadId"))
	if during := p.options.During; during != nil {
		p.options.During = nil
		err = during()
	}
	return element(document, "Key"), err
}
