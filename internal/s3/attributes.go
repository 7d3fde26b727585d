package s3

import (
	"net/http"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// getObjectACL handles GetObjectAcl.
func (c *call) getObjectACL() error {
	id, err := c.asked()
	if err != nil {
		return err
	}
	if _, _, err := c.stat(c.name(), id); err != nil {
		return err
	}
	return c.answer(http.StatusOK, s3xml.NewACL(owner, nil))
}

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
	info, a, err := c.stat(c.name(), id)
	if s3err.Of(err).Code == s3err.MethodNotAllowed.Code {
		return s3err.NoSuchKey // The version is a delete marker.
	}
	if err != nil {
		return err
	}
	if err := objmeta.CheckConditions(c.r.Header, "", &info, a); err != nil {
		return err
	}
	out := new(s3xml.Attributes)
	for _, name := range wanted {
		switch strings.TrimSpace(name) {
		case "ETag":
			out.ETag = a.ETag(&info)
		case "StorageClass":
			out.StorageClass = standard
		case "ObjectSize":
			out.ObjectSize = &info.Size
		case "Checksum":
			sums := new(s3xml.Checksums)
			if at := sums.At(string(a.Algorithm)); at != nil && a.Sum != "" {
				*at, sums.ChecksumType = a.Sum, objmeta.SumType(a.Sum)
				out.Checksum = sums
			}
		case "ObjectParts":
			if sizes, err := objmeta.ParseSizes(a.Parts); err == nil && a.Joined != "" {
				out.ObjectParts = &s3xml.PartCount{TotalPartsCount: sizes.Count()}
			}
		}
	}
	showVersion(c.w.Header(), a)
	c.w.Header().Set("Last-Modified", a.Modified(&info).UTC().Format(http.TimeFormat))
	return c.answer(http.StatusOK, out)
}

// getObjectTagging handles GetObjectTagging.
func (c *call) getObjectTagging() error {
	id, err := c.asked()
	if err != nil {
		return err
	}
	_, a, err := c.stat(c.name(), id)
	if err != nil {
		return err
	}
	tags, err := objmeta.ParseTags(a.Tags)
	if err != nil {
		return err
	}
	showVersion(c.w.Header(), a)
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
	return c.tag(tags.Encode(), http.StatusOK)
}

// deleteObjectTagging handles DeleteObjectTagging.
func (c *call) deleteObjectTagging() error { return c.tag("", http.StatusNoContent) }

// tag replaces an object's tags and keeps its content and other attributes.
func (c *call) tag(tags string, status int) error {
	id, err := c.asked()
	if err != nil {
		return err
	}
	ticket, err := c.budget.Reads.Admit(c.r.Context(), foci.MaxPayload, nil)
	if err != nil {
		return err
	}
	defer ticket.Release()
	for range readTries {
		o, a, err := c.open(c.name(), id)
		if err != nil {
			return c.missing(err)
		}
		a.Tags = tags
		info := o.Info()
		a.KeepAge(&info)
		when := client.PutOptions{}
		if info.Appends == 0 {
			when.IfVersion = info.Version // Otherwise tagging could overwrite a concurrent put.
		}
		_, err = c.describe(o, a, when)
		_ = o.Close() // never fails
		switch {
		case err == nil:
			showVersion(c.w.Header(), a)
			c.w.WriteHeader(status)
			return nil
		case foci.KindOf(err) != foci.PreconditionFailed:
			return err
		}
	}
	return s3err.SlowDown
}

// describe writes the content of an open object again with new attributes.
func (c *call) describe(o *client.Object, a *objmeta.Attributes, options client.PutOptions) (client.Result, error) {
	meta, err := a.EncodeCopy()
	if err != nil {
		return client.Result{}, err
	}
	options.Meta = client.Meta(meta)
	return o.Redescribe(c.r.Context(), options)
}
