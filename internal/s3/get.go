package s3

import (
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
)

// getObject handles GetObject.
func (c *call) getObject() error {
	want, id, err := c.wanted()
	if err != nil {
		return err
	}
	ticket, err := c.budget.Reads.Admit(c.r.Context(), limit.MaxRequest, nil)
	if err != nil {
		return err
	}
	defer ticket.Release()
	if want != nil || id != "" || c.sse.customer != nil {
		return c.getRange(want, id, ticket.Shrink)
	}
	r, err := c.s.Get(c.r.Context(), c.name(), client.GetOptions{})
	if err != nil {
		return c.missing("", err)
	}
	defer r.Close()
	a := objmeta.Of(&r.Info)
	if err := c.confirm(c.name(), a); err != nil {
		return err
	}
	c.showVersion(r.VersionID)
	if _, err := checkCustomerKey(nil, &r.Info, a); err != nil {
		return err
	}
	if err := c.checkRead(&r.Info, a); err != nil {
		return err
	}
	c.show(&r.Info, a, id)
	c.showChecksum(a)
	ticket.Shrink(r.Size)
	c.send(http.StatusOK, r.Size, r)
	return nil
}

// checkRead evaluates the conditional headers of a read. If the object is not modified, checkRead
// sets the headers with which a cache refreshes its copy. Otherwise it sets the lock headers.
func (c *call) checkRead(info *client.Info, a *objmeta.Attributes) error {
	err := objmeta.CheckConditions(c.r.Header, "", info, a)
	if errors.Is(err, s3err.NotModified) {
		a.ShowCaching(c.w.Header(), info, c.query)
	}
	if err != nil {
		return err
	}
	return c.showLock(info, c.query.Get("versionId"))
}

// show sets the response headers that describe an object. id is the version ID in the request, or "".
func (c *call) show(info *client.Info, a *objmeta.Attributes, id string) {
	a.Show(c.w.Header(), info, c.query)
	if c.client.Link != nil {
		sandboxShared(c.w.Header())
	}
	c.showEncryption(info.Encryption, a.KMS)
	if id == "" && info.Appends == 0 { // Expiration applies only to current objects without appends.
		c.showExpiration(a.Created(info), info.Size, a)
	}
}

// showRangeChecksum adds the checksum of the requested part or, if the range covers the whole object,
// the object's checksum. It adds nothing unless the client asked for a checksum.
func (c *call) showRangeChecksum(a *objmeta.Attributes, want *objmeta.Range, whole bool) {
	switch sum := a.PartSum(want.Part()); {
	case sum != "" && c.wantsChecksum():
		c.w.Header().Set(a.Algorithm.Header(), sum)
		c.w.Header().Set("X-Amz-Checksum-Type", objmeta.SumType(a.Sum))
	case whole:
		c.showChecksum(a)
	}
}

func (c *call) wantsChecksum() bool {
	return strings.EqualFold(c.r.Header.Get("X-Amz-Checksum-Mode"), "ENABLED")
}

// showChecksum adds the object's checksum to the response if the client asked for it.
func (c *call) showChecksum(a *objmeta.Attributes) {
	if c.wantsChecksum() {
		a.ShowSum(c.w.Header())
	}
}

// send writes the status and size bytes of content. If reading fails, the status has already been
// sent, so the connection closes short of Content-Length and the client notices the failure.
func (c *call) send(status int, size int64, from io.Reader) {
	c.w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
	c.w.WriteHeader(status)
	if n, err := io.Copy(c.w, from); err != nil || n != size {
		c.cfg.Log.Debug("an S3 download ended before the whole object was sent", "id", c.id, "sent", n, "size", size, "err", err)
	}
}

// wanted returns the requested range (nil for the whole object) and version ID.
func (c *call) wanted() (*objmeta.Range, string, error) {
	id, err := c.asked()
	if err != nil {
		return nil, "", err
	}
	want, err := objmeta.Wanted(c.r.Header, c.query)
	return want, id, err
}

// describe returns the description of an open object as S3 clients see it. a is the object's attributes.
func describe(o *client.Object, a *objmeta.Attributes) client.Info {
	info := o.Info()
	if a.Customer != nil {
		info.Size = *a.Size
	}
	return info
}

// open opens a version of an object. An empty text selects the current version.
func (c *call) open(n foci.Name, text string) (*client.Object, *objmeta.Attributes, error) {
	id, err := c.selectVersion(n, text)
	if err != nil {
		return nil, nil, err
	}
	o, err := c.s.Open(c.r.Context(), n, client.OpenOptions{VersionID: id})
	if err != nil {
		return nil, nil, err
	}
	info := o.Info()
	if id != "" && info.VersionID != id {
		_ = o.Close() // never fails
		return nil, nil, errOtherVersion
	}
	a := objmeta.Of(&info)
	if err := c.confirm(n, a); err != nil {
		_ = o.Close() // never fails
		return nil, nil, err
	}
	return o, a, nil
}

// lookUp describes a version of an object. An empty text selects the current version.
func (c *call) lookUp(n foci.Name, text string) (client.Info, error) {
	id, err := c.selectVersion(n, text)
	if err != nil {
		return client.Info{}, err
	}
	if id == "" {
		return c.s.Stat(c.r.Context(), n)
	}
	v, err := c.s.StatVersion(c.r.Context(), n, id)
	switch {
	case err != nil:
	case v.ID != id:
		err = errOtherVersion
	case v.DeleteMarker:
		err = errDeleteMarker(&v)
	}
	return objmeta.VersionInfo(n.Bucket, &v), err
}

// stat describes a version of the request's object, and sets the response headers that identify the
// version. An empty id selects the current version.
func (c *call) stat(id string) (client.Info, *objmeta.Attributes, error) {
	info, err := c.lookUp(c.name(), id)
	if err != nil {
		return info, nil, c.missing(id, err)
	}
	a := objmeta.Of(&info)
	if err := c.confirm(c.name(), a); err != nil {
		return info, nil, err
	}
	c.showVersion(info.VersionID)
	return info, a, nil
}

// getRange handles a GetObject for a range, for a specific version or with a customer key.
func (c *call) getRange(want *objmeta.Range, id string, shrink func(int64)) error {
	o, a, err := c.open(c.name(), id)
	if err != nil {
		return c.missing(id, err)
	}
	defer o.Close()
	info := describe(o, a)
	shrink(info.Size)
	c.showVersion(info.VersionID)
	if !c.wantsChecksum() {
		a.Sum, a.PartSums = "", nil // Decrypting them would cost a key derivation each.
	}
	key, err := checkCustomerKey(c.sse.customer, &info, a)
	if err != nil {
		return err
	}
	if err := c.checkRead(&info, a); err != nil {
		return err
	}
	content, err := decrypt(o, a, key)
	if err != nil {
		return err
	}
	status, from, length := http.StatusOK, int64(0), info.Size
	if want != nil && objmeta.RangeIsOld(c.r.Header, &info, a) {
		want = nil
	}
	if want != nil {
		if from, length, err = want.Resolve(c.w.Header(), &info, a); err != nil {
			return err
		}
		if length > 0 { // Part 1 and the last bytes of an empty object get status 200.
			status = http.StatusPartialContent
		}
	}
	r, err := content.read(from, length)
	if err != nil {
		c.w.Header().Del("Content-Range")
		return err
	}
	defer r.Close()
	c.show(&info, a, id)
	c.showRangeChecksum(a, want, length == info.Size)
	c.send(status, length, r)
	return nil
}

// headObject handles HeadObject.
func (c *call) headObject() error {
	want, id, err := c.wanted()
	if err != nil {
		return err
	}
	info, a, err := c.stat(id)
	if err != nil {
		return err
	}
	if _, err := checkCustomerKey(c.sse.customer, &info, a); err != nil {
		return err
	}
	if err := c.checkRead(&info, a); err != nil {
		return err
	}
	status, length := http.StatusOK, info.Size
	if want != nil && objmeta.RangeIsOld(c.r.Header, &info, a) {
		want = nil
	}
	if want != nil {
		if _, length, err = want.Resolve(c.w.Header(), &info, a); err != nil {
			return err
		}
		if length > 0 {
			status = http.StatusPartialContent
		}
	}
	c.show(&info, a, id)
	c.showRangeChecksum(a, want, length == info.Size)
	c.w.Header().Set("Content-Length", strconv.FormatInt(length, 10))
	c.w.WriteHeader(status)
	return nil
}
