package s3

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// attributes lists the attribute names that GetObjectAttributes accepts.
var attributes = []string{"ETag", "StorageClass", "ObjectSize", "Checksum", "ObjectParts"}

// getObjectAttributes handles GetObjectAttributes and returns the requested attributes.
func (c *call) getObjectAttributes() error {
	id, err := c.asked()
	if err != nil {
		return err
	}
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	wanted := strings.Split(strings.Join(c.r.Header.Values("X-Amz-Object-Attributes"), ","), ",")
	if wanted[0] == "" {
		return s3err.InvalidRequest.With("The x-amz-object-attributes header specifying the attributes to be retrieved is either missing or empty")
	}
	for _, name := range wanted {
		if !slices.Contains(attributes, strings.TrimSpace(name)) {
			return s3err.Argument("x-amz-object-attributes", name, "Invalid attribute name specified.")
		}
	}
	info, a, err := c.stat(id)
	if s3err.Of(err).Code == s3err.MethodNotAllowed.Code {
		return s3err.NoSuchKey // The version is a delete marker.
	}
	if err == nil {
		_, err = checkCustomerKey(c.sse.customer, &info, a)
	}
	if err != nil {
		return err
	}
	if err := c.checkRead(&info, a); err != nil {
		return err
	}
	out := new(s3xml.Attributes)
	for _, name := range wanted {
		switch strings.TrimSpace(name) {
		case "ETag":
			out.ETag = a.ETag(&info)
		case "StorageClass":
			out.StorageClass = a.Class()
		case "ObjectSize":
			out.ObjectSize = &info.Size
		case "Checksum":
			sums := new(s3xml.Checksums)
			if at := sums.At(string(a.Algorithm)); at != nil && a.Sum != "" {
				*at, sums.ChecksumType = a.Sum, objmeta.SumType(a.Sum)
				out.Checksum = sums
			}
		case "ObjectParts":
			if out.ObjectParts, err = c.objectParts(a); err != nil {
				return err
			}
		}
	}
	c.w.Header().Set("Last-Modified", a.Modified(&info).UTC().Format(http.TimeFormat))
	return c.answer(http.StatusOK, out)
}

// getObjectTagging handles GetObjectTagging.
func (c *call) getObjectTagging() error {
	id, err := c.asked()
	if err != nil {
		return err
	}
	_, a, err := c.stat(id)
	if err != nil {
		return err
	}
	tags, err := objmeta.ParseTags(a.Tags)
	if err != nil {
		return err
	}
	return c.answer(http.StatusOK, s3xml.NewTagging(tags))
}

// putObjectTagging handles PutObjectTagging.
func (c *call) putObjectTagging() error {
	in, err := c.content("")
	if err != nil {
		return err
	}
	tags, err := s3xml.ReadTagging(in)
	if err != nil {
		return err
	}
	if err := in.rest(); err != nil {
		return err
	}
	if _, err := objmeta.ParseTags(tags.Encode()); err != nil {
		return err
	}
	if err := c.authorizeTags(tags.Encode()); err != nil {
		return err
	}
	return c.tag(tags.Encode(), http.StatusOK)
}

// deleteObjectTagging handles DeleteObjectTagging.
func (c *call) deleteObjectTagging() error { return c.tag("", http.StatusNoContent) }

// tag replaces an object's tags and keeps its content and other attributes.
func (c *call) tag(tags string, status int) error {
	return c.changeObject(func(a *objmeta.Attributes) { a.Tags = tags }, status)
}

// changeObject applies a change to the attributes of the requested version, and sends the status.
func (c *call) changeObject(change func(*objmeta.Attributes), status int) error {
	id, err := c.asked()
	if err != nil {
		return err
	}
	ticket, err := c.budget.Reads.Admit(c.r.Context(), foci.MaxPayload, nil)
	if err != nil {
		return err
	}
	defer ticket.Release()
	changed, err := c.changeAttributes(id, change)
	if err != nil {
		return c.missing(id, err)
	}
	c.showVersion(changed)
	c.w.WriteHeader(status)
	return nil
}

// changeAttributes changes the attributes of a version, and returns its ID. An empty text selects the current
// version.
func (c *call) changeAttributes(text string, change func(*objmeta.Attributes)) (client.VersionID, error) {
	if err := c.requireMigrated(c.r.Context(), versionScope{bucket: c.bucket, key: c.key}); err != nil {
		return "", err
	}
	for range writeAttempts {
		if c.versioned(c.bucket) {
			return c.changeVersion(text, change)
		}
		if err := c.changeUnversioned(text, change); !errors.Is(err, errChanged) {
			return client.NullVersion, err
		}
	}
	return "", errContended
}

// changeVersion changes attributes in a versioned bucket. The version keeps its ID and its write time.
func (c *call) changeVersion(text string, change func(*objmeta.Attributes)) (client.VersionID, error) {
	var id client.VersionID
	if text != "" { // A delete marker has its own error.
		info, err := c.lookUp(c.name(), text)
		if err != nil {
			return "", err
		}
		id = info.VersionID
	}
	v, err := c.s.SetMeta(c.r.Context(), c.name(), id, func(old []byte) ([]byte, error) {
		a := objmeta.Decode(old)
		if err := c.confirm(c.name(), a); err != nil {
			return nil, err
		}
		change(a)
		return a.EncodeChanged()
	})
	return v.ID, err
}

var errChanged = errors.New("the object or the versioning of its bucket changed during the request")

// changeUnversioned changes attributes in an unversioned bucket. The store has no write time for such an
// object other than its version, so the age is saved in the metadata. The write is conditional,
// because that age must not be applied to newer content.
func (c *call) changeUnversioned(id string, change func(*objmeta.Attributes)) error {
	o, a, err := c.open(c.name(), id)
	if err != nil {
		return err
	}
	defer o.Close()
	if c.versioned(c.bucket) { // The read fetched a layout in which the bucket is versioned.
		return errChanged
	}
	info := o.Info()
	change(a)
	a.KeepAge(&info)
	options := client.PutOptions{Meta: a.EncodeChanged}
	if info.Appends == 0 {
		options.IfVersion = info.Version
	}
	if _, err = o.Redescribe(c.r.Context(), options); foci.KindOf(err) == foci.PreconditionFailed {
		return errChanged
	}
	return err
}
