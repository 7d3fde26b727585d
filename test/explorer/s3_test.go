package explorer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/check"
)

const (
	// clientUser is the user of the S3 clients. All users have the same secret key.
	clientUser = "client"
	// adminUser has the admin right, which a bypass of a retention and the end of a legal hold need.
	adminUser = "boss"
	secretKey = "the-secret-key-of-the-explorer"
	// scratchPrefix holds the objects that the model ignores, such as the sources of copies.
	scratchPrefix = "scratch/"
	// valueHeader is the metadata in which each object repeats its value.
	valueHeader = "Value"
	// minPart is the least size of a part that is not the last part.
	minPart = 5 << 20
)

// s3Client sends requests to one gateway, repeats none of them, and records them in the model. Its methods return nil
// if the gateway has done the work, or has refused it for a reason that the model accepts.
type s3Client struct {
	*life
	core      minio.Core
	transport *http.Transport
	gateway   *machine
}

func (m *machine) s3(user string) *s3Client {
	transport := &http.Transport{DialContext: m.site.clients.Dial}
	core, err := minio.NewCore(m.ip+":9000", &minio.Options{
		Creds: credentials.NewStaticV4(user, secretKey, ""), Transport: transport, Region: "us-east-1", MaxRetries: 1,
	})
	must(err)
	return &s3Client{m.site.life, *core, transport, m}
}

func (c *s3Client) close() { c.transport.CloseIdleConnections() }

func codeOf(err error) string {
	response, _ := errors.AsType[minio.ErrorResponse](err)
	return response.Code
}

// outcome returns what a response says about its request. A refusal is a violation unless its code is expected.
func (c *s3Client) outcome(err error, expected ...string) (check.Outcome, error) {
	response, _ := errors.AsType[minio.ErrorResponse](err)
	netErr, _ := errors.AsType[*net.OpError](err)
	switch {
	case err == nil:
		return check.Acknowledged, nil
	case slices.Contains(expected, response.Code):
		return check.Failed, nil
	case response.StatusCode/100 == 4:
		c.fail("refusal", "a valid request for %s/%s got %s: %v", response.BucketName, response.Key, response.Code, err)
	case response.StatusCode == http.StatusInsufficientStorage && c.fullDisks.Load() > 0:
		return check.Unknown, nil
	case netErr != nil && netErr.Op == "dial":
		return check.Failed, err
	}
	return check.Unknown, err
}

// upload is one way to store content under a key. It returns the ID of the new version.
type upload func(c *s3Client, ctx context.Context, b *bucket, key string, content []byte, o minio.PutObjectOptions) (string, error)

// errUnsent marks the failure of a request that only prepares a write.
var errUnsent = errors.New("the write was not attempted")

func (c *s3Client) putWhole(ctx context.Context, b *bucket, key string, content []byte, o minio.PutObjectOptions) (string, error) {
	o.DisableContentSha256, o.DisableMultipart, o.SendContentMd5 = true, true, b.IsLocked
	info, err := c.core.Client.PutObject(ctx, b.Name, key, bytes.NewReader(content), int64(len(content)), o)
	return info.VersionID, err
}

func (c *s3Client) putParts(ctx context.Context, b *bucket, key string, content []byte, o minio.PutObjectOptions) (string, error) {
	return c.assemble(ctx, b, key, content, o, func(id string, number int, data []byte) (minio.CompletePart, error) {
		options := minio.PutObjectPartOptions{DisableContentSha256: true}
		part, err := c.core.PutObjectPart(ctx, b.Name, key, id, number, bytes.NewReader(data), int64(len(data)), options)
		return minio.CompletePart{PartNumber: part.PartNumber, ETag: part.ETag}, err
	})
}

// addPart stores one part of the upload with the given ID.
type addPart func(id string, number int, data []byte) (minio.CompletePart, error)

// assemble runs a multipart upload.
func (c *s3Client) assemble(ctx context.Context, b *bucket, key string, content []byte, o minio.PutObjectOptions, add addPart) (string, error) {
	id, err := c.core.NewMultipartUpload(ctx, b.Name, key, o)
	if err != nil {
		return "", errors.Join(errUnsent, err)
	}
	var parts []minio.CompletePart
	for data := range slices.Chunk(content, minPart) {
		part, err := add(id, len(parts)+1, data)
		if err != nil {
			return "", errors.Join(errUnsent, err)
		}
		parts = append(parts, part)
	}
	info, err := c.core.CompleteMultipartUpload(ctx, b.Name, key, id, parts, minio.PutObjectOptions{})
	return info.VersionID, err
}

// putCopy copies an object and deletes the source, whose chunks the copy shares.
func (c *s3Client) putCopy(ctx context.Context, b *bucket, key string, content []byte, o minio.PutObjectOptions) (string, error) {
	source, store := fmt.Sprint(scratchPrefix, "source-", len(content)), c.putWhole
	if len(content)%3 != 0 {
		store = c.putParts
	}
	sourceID, err := store(ctx, b, source, content, minio.PutObjectOptions{UserMetadata: o.UserMetadata})
	if err != nil {
		return "", errors.Join(errUnsent, err)
	}
	to := minio.CopyDestOptions{Bucket: b.Name, Object: key, Mode: o.Mode, RetainUntilDate: o.RetainUntilDate, LegalHold: o.LegalHold}
	info, err := c.core.Client.CopyObject(ctx, to, minio.CopySrcOptions{Bucket: b.Name, Object: source})
	if err = copyError(info.ETag, err); err == nil {
		c.discard(ctx, b, source, sourceID)
	}
	return info.VersionID, err
}

// putRanges copies each part from a range of a longer object, which may be in another bucket.
func (c *s3Client) putRanges(ctx context.Context, b *bucket, key string, content []byte, o minio.PutObjectOptions) (string, error) {
	from, source, offset := b, fmt.Sprint(scratchPrefix, "source-", len(content)), len(content)%1000
	if !b.isEncrypted { // Another bucket would hold the content in plaintext.
		from = c.buckets[len(content)%len(c.buckets)]
	}
	sourceID, err := c.putWhole(ctx, from, source, slices.Concat(make([]byte, offset), content, []byte("end")), minio.PutObjectOptions{})
	if err != nil {
		return "", errors.Join(errUnsent, err)
	}
	defer c.discard(ctx, from, source, sourceID)
	return c.assemble(ctx, b, key, content, o, func(id string, number int, data []byte) (minio.CompletePart, error) {
		first := int64(offset + (number-1)*minPart)
		part, err := c.core.CopyObjectPart(ctx, from.Name, source, b.Name, key, id, number, first, int64(len(data)), nil)
		return part, copyError(part.ETag, err)
	})
}

// copyError returns the error of a copy. As at AWS, a slow copy reports its failure in the body of a response with status 200.
// The client library takes that body for a result without an ETag.
func copyError(etag string, err error) error {
	if err == nil && etag == "" {
		return errors.New("the copy has failed after its response had begun")
	}
	return err
}

// discard deletes a scratch object. The end of the life deletes the objects that stay.
func (c *s3Client) discard(ctx context.Context, b *bucket, key, id string) {
	_ = c.core.RemoveObject(ctx, b.Name, key, minio.RemoveObjectOptions{VersionID: id})
}

// write stores new content. Unless expected is nil, the options make the write conditional on that value.
func (c *s3Client) write(ctx context.Context, b *bucket, key string, size int, how upload, o minio.PutObjectOptions, expected []string) error {
	size = c.model.newSize(size)
	value := strconv.Itoa(size)
	o.UserMetadata = map[string]string{valueHeader: value}
	op := &check.VersionOp{Key: b.path(key), Action: check.AddVersion, Name: value, Value: value, Null: !b.isVersioned.Load(), Expected: expected}
	end := c.model.begin(op)
	id, sendErr := how(c, ctx, b, key, contentOf(size), o)
	refusals := b.refusals()
	if expected != nil {
		refusals = append(refusals, "PreconditionFailed", "ConditionalRequestConflict", minio.NoSuchKey)
	}
	if o.Mode != "" && time.Now().After(o.RetainUntilDate) { // The retention has ended before the gateway has checked its date.
		refusals = append(refusals, minio.InvalidArgument)
	}
	if errors.Is(sendErr, errUnsent) { // The preparation may have written to any bucket.
		for _, other := range c.buckets {
			refusals = append(refusals, other.refusals()...)
		}
	}
	outcome, err := c.outcome(sendErr, refusals...)
	if errors.Is(sendErr, errUnsent) {
		outcome = check.Failed
	}
	end(outcome)
	if outcome == check.Acknowledged {
		c.noteVersion(b, op, newVersion(key, value, id, o))
	}
	return err
}

// noteVersion remembers a version that a write has added.
func (c *s3Client) noteVersion(b *bucket, op *check.VersionOp, v version) {
	if isNull := v.id == "" || v.id == "null"; isNull != op.Null {
		c.fail("versioning", "%v returned the version ID %q for %s", op, v.id, op.Key)
	}
	if !op.Null {
		b.addVersion(v)
	}
}

// swap reads a key, and replaces the content on the condition that the content has not changed.
func (c *s3Client) swap(ctx context.Context, b *bucket, key string, size int) error {
	since := now()
	value, etag, err := c.read(ctx, b, key)
	if err != nil {
		return err
	}
	var o minio.PutObjectOptions
	if value == "" {
		o.SetMatchETagExcept("*")
	} else {
		o.SetMatchETag(etag)
	}
	var code string
	err = c.write(ctx, b, key, size, func(c *s3Client, ctx context.Context, b *bucket, key string, content []byte, o minio.PutObjectOptions) (string, error) {
		id, err := c.putWhole(ctx, b, key, content, o)
		code = codeOf(err)
		return id, err
	}, o, []string{value})
	if code == minio.PreconditionFailed && !c.model.mayHaveChanged(b.path(key), since) {
		c.fail("refusal", "the condition that %s is %q has failed, although nothing has changed that key", b.path(key), value)
	}
	return err
}

func (c *s3Client) remove(ctx context.Context, b *bucket, key string) error {
	op := &check.VersionOp{Key: b.path(key), Action: check.AddVersion, Null: !b.isVersioned.Load(), Vanishes: !b.wasVersioned.Load()}
	end := c.model.begin(op)
	outcome, err := c.outcome(c.core.RemoveObject(ctx, b.Name, key, minio.RemoveObjectOptions{}))
	end(outcome)
	return err
}

// fetch returns the value of an object or of a version, which is "" if the object or version does not exist.
func (c *s3Client) fetch(ctx context.Context, bucket, key, id string) (value, etag string, err error) {
	body, info, _, err := c.core.GetObject(ctx, bucket, key, minio.GetObjectOptions{VersionID: id})
	if code := codeOf(err); code == minio.NoSuchKey || code == minio.NoSuchVersion {
		return "", "", nil
	}
	if err != nil {
		_, _ = c.outcome(err) // The call only reports an invalid refusal.
		return "", "", err
	}
	defer body.Close()
	content, err := io.ReadAll(body)
	if err != nil {
		return "", "", err
	}
	value = c.valueOf(bucket+"/"+key, content)
	if got := info.UserMetadata[valueHeader]; got != value {
		c.fail("content", "%s/%s has the content %s, but the metadata of %q", bucket, key, value, got)
	}
	return value, info.ETag, nil
}

// readRange reads a part of an object.
func (c *s3Client) readRange(ctx context.Context, b *bucket, key string, first, last int) error {
	var o minio.GetObjectOptions
	must(o.SetRange(int64(first), int64(last)))
	op := &check.VersionOp{Key: b.path(key), Action: check.ReadCurrent}
	end := c.model.begin(op)
	body, _, header, err := c.core.GetObject(ctx, b.Name, key, o)
	if err != nil {
		end(check.Failed)
		_, err = c.outcome(err, minio.NoSuchKey, minio.InvalidRange)
		return err
	}
	defer body.Close()
	got, err := io.ReadAll(body)
	_, op.Value, _ = strings.Cut(header.Get("Content-Range"), "/")
	end(outcomeOfRead(err))
	size, _ := strconv.Atoi(op.Value) // Without a size, the comparison fails.
	if err == nil && (size <= first || !bytes.Equal(got, contentOf(size)[first:min(last+1, size)])) {
		c.fail("content", "the bytes %d to %d of %s are wrong: %s", first, last, op.Key, header.Get("Content-Range"))
	}
	return err
}

func (c *s3Client) read(ctx context.Context, b *bucket, key string) (value, etag string, err error) {
	op := &check.VersionOp{Key: b.path(key), Action: check.ReadCurrent}
	end := c.model.begin(op)
	op.Value, etag, err = c.fetch(ctx, b.Name, key, "")
	end(outcomeOfRead(err))
	return op.Value, etag, err
}

func outcomeOfRead(err error) check.Outcome {
	if err != nil {
		return check.Failed
	}
	return check.Acknowledged
}

func (c *s3Client) readVersion(ctx context.Context, b *bucket, v version) error {
	id, err := foci.ParseVersion(v.id)
	c.require("versioning", err)
	op := &check.VersionOp{Key: b.path(v.key), Action: check.FindVersion, Name: v.name}
	end := c.model.begin(op)
	value, _, err := c.fetch(ctx, b.Name, v.key, v.id)
	if value != "" {
		op.Seen = []check.Version{{Name: v.name, ID: id, Content: []string{value}}}
	}
	end(outcomeOfRead(err))
	return err
}

// list returns the objects of a bucket, or all its versions and delete markers.
func (c *s3Client) list(ctx context.Context, bucket string, o minio.ListObjectsOptions) (all []minio.ObjectInfo, _ error) {
	o.Recursive = true
	for item := range c.core.ListObjectsIter(ctx, bucket, o) {
		if item.Err != nil {
			_, _ = c.outcome(item.Err) // The call only reports an invalid refusal.
			return nil, item.Err
		}
		all = append(all, item)
	}
	return all, ctx.Err() // The iterator ends silently when the context ends.
}

// takeInventory lists a bucket. With shouldRead, it also reads each listed item, so nothing may change the bucket meanwhile.
func (c *s3Client) takeInventory(ctx context.Context, bucket string, o minio.ListObjectsOptions, shouldRead bool) (inventory, error) {
	got := inventory{current: map[string]string{}}
	if o.WithVersions {
		got.versions = map[string][]string{}
	}
	items, err := c.list(ctx, bucket, o)
	if err != nil {
		return got, err
	}
	for _, item := range items {
		if item.IsDeleteMarker || strings.HasPrefix(item.Key, scratchPrefix) {
			continue
		}
		value := strconv.FormatInt(item.Size, 10)
		if shouldRead {
			read, _, err := c.fetch(ctx, bucket, item.Key, item.VersionID)
			if err != nil {
				return got, fmt.Errorf("reading %s/%s: %w", bucket, item.Key, err)
			}
			value = read // A listing may show a write with an unknown outcome, which a read then discards.
		}
		if item.IsLatest || !o.WithVersions {
			got.current[item.Key] = value
		} else if _, ok := got.current[item.Key]; !ok {
			got.current[item.Key] = ""
		}
		if o.WithVersions && value != "" {
			got.versions[item.Key] = append(got.versions[item.Key], value)
		}
	}
	return got, nil
}

// checkListing lists a bucket of the cluster under test, and compares the listing with the model.
func (c *s3Client) checkListing(ctx context.Context, b *bucket, o minio.ListObjectsOptions, shouldRead bool) error {
	from := now()
	got, err := c.takeInventory(ctx, b.Name, o, shouldRead)
	if err == nil {
		c.require("listing", c.model.checkInventory(b.Name, got, window{from, now()}))
	}
	return err
}
