package objects

import (
	"cmp"
	"errors"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/lifecycle"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/lookup"
	"github.com/foci-store/foci/internal/s3/objlock"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/sse"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Reads handles the operations that return the content or the description of an object.
type Reads struct {
	Req     *request.Request
	Session *client.Session
	Catalog *catalog.Catalog
	Budget  *limit.Budget
	Access  *access.Checker
	SSE     *sse.State
	Finder  *lookup.Finder
	Locks   *objlock.Locks

	// Redirects makes Get and Head fail with a [Redirect] for an object that has a website redirect location.
	Redirects bool
	// Status, unless it is 0, replaces the status of a successful Get or Head.
	Status int
}

// Redirect is the website redirect location of an object that the client may read.
type Redirect string

// Error implements error.
func (r Redirect) Error() string { return "the object redirects to " + string(r) }

// Get handles GetObject.
func (h Reads) Get() error {
	want, id, err := h.wanted()
	if err != nil {
		return err
	}
	ticket, err := h.Budget.Download(h.Req.Context(), h.Req.W)
	if err != nil {
		return err
	}
	defer ticket.Release()
	if ticket == nil || want != nil || id != "" || h.SSE.Customer != nil || h.Catalog.IsExport(h.Req.Bucket) {
		return h.getRange(want, id, ticket)
	}
	r, err := h.Session.Get(h.Req.Context(), h.Req.Name(), client.GetOptions{})
	if err != nil && h.Catalog.IsExport(h.Req.Bucket) { // The read has updated the layout.
		return h.getRange(nil, "", ticket)
	}
	if err != nil {
		return h.Finder.Missing("", err)
	}
	defer r.Close()
	a := objmeta.Of(&r.Info)
	if err := h.Access.Confirm(h.Req.Name(), a); err != nil {
		return err
	}
	h.Finder.ShowVersion(r.VersionID)
	if _, err := sse.CheckCustomerKey(nil, &r.Info, a); err != nil {
		return err
	}
	if err := h.checkRead(&r.Info, a); err != nil {
		return err
	}
	ticket.Shrink(r.Size)
	to, err := h.Req.Body.Pass.Writer(h.Req.W, r.Size, ticket)
	if err != nil {
		return err
	}
	h.show(&r.Info, a, id)
	h.showChecksum(a)
	h.send(http.StatusOK, r.Size, to, r)
	return nil
}

// getRange handles a GetObject in any of these cases: the request names a range or a version, it has a customer key,
// the bucket is an export, or the download has no memory reservation (ticket).
func (h Reads) getRange(want *objmeta.Range, id string, ticket *limit.Ticket) error {
	o, err := h.Finder.Find(h.Req.Name(), id)
	if err != nil {
		return h.Finder.Missing(id, err)
	}
	defer o.Close()
	info, a := o.Info, o.Attributes
	ticket.Shrink(info.Size)
	h.Finder.ShowVersion(info.VersionID)
	if !h.wantsChecksum() {
		a.Sum, a.PartSums = "", nil // Decrypting the checksums would cost a key derivation each.
	}
	key, err := sse.CheckCustomerKey(h.SSE.Customer, &info, a)
	if err != nil {
		return err
	}
	if err := h.checkRead(&info, a); err != nil {
		return err
	}
	content, err := o.Decrypt(key)
	if err != nil {
		return err
	}
	status, from, length := http.StatusOK, int64(0), info.Size
	if want != nil && objmeta.RangeIsOld(h.Req.HTTP.Header, &info, a) {
		want = nil
	}
	if want != nil {
		if from, length, err = want.Resolve(h.Req.W.Header(), &info, a); err != nil {
			return err
		}
		if length > 0 { // Part 1 and the last bytes of an empty object get status 200.
			status = http.StatusPartialContent
		}
	}
	var r io.ReadCloser
	to, err := h.Req.Body.Pass.Writer(h.Req.W, length, ticket)
	if err == nil && ticket == nil {
		r, err = h.Budget.InSteps(h.Req.W, content, from, length)
	} else if err == nil {
		r, err = content.ReadRange(from, length)
	}
	if err != nil {
		h.Req.W.Header().Del("Content-Range")
		return err
	}
	defer r.Close()
	h.show(&info, a, id)
	h.showRangeChecksum(a, want, length == info.Size)
	h.send(status, length, to, r)
	return nil
}

// Head handles HeadObject.
func (h Reads) Head() error {
	want, id, err := h.wanted()
	if err != nil {
		return err
	}
	info, a, err := h.Finder.Stat(id)
	if err != nil {
		return err
	}
	if _, err := sse.CheckCustomerKey(h.SSE.Customer, &info, a); err != nil {
		return err
	}
	if err := h.checkRead(&info, a); err != nil {
		return err
	}
	status, length := http.StatusOK, info.Size
	if want != nil && objmeta.RangeIsOld(h.Req.HTTP.Header, &info, a) {
		want = nil
	}
	if want != nil {
		if _, length, err = want.Resolve(h.Req.W.Header(), &info, a); err != nil {
			return err
		}
		if length > 0 {
			status = http.StatusPartialContent
		}
	}
	h.show(&info, a, id)
	h.showRangeChecksum(a, want, length == info.Size)
	h.Req.W.Header().Set("Content-Length", strconv.FormatInt(length, 10))
	h.Req.W.WriteHeader(cmp.Or(h.Status, status))
	return nil
}

// wanted returns the requested range (nil for the whole object) and version ID.
func (h Reads) wanted() (*objmeta.Range, string, error) {
	id, err := h.Req.VersionID()
	if err != nil {
		return nil, "", err
	}
	want, err := objmeta.Wanted(h.Req.HTTP.Header, h.Req.Query)
	return want, id, err
}

// checkRead evaluates the conditional headers of a read. If the object is not modified, checkRead
// sets the headers with which a cache refreshes its copy. Otherwise it sets the lock headers.
func (h Reads) checkRead(info *client.Info, a *objmeta.Attributes) error {
	if h.Redirects && a.Redirect != "" {
		return Redirect(a.Redirect)
	}
	err := objmeta.CheckConditions(h.Req.HTTP.Header, "", info, a)
	if errors.Is(err, s3err.NotModified) {
		a.ShowCaching(h.Req.W.Header(), info, h.Req.Query)
	}
	if err != nil {
		return err
	}
	return h.Locks.Show(info, h.Req.Query.Get("versionId"))
}

// show sets the response headers that describe an object. id is the version ID in the request, or "".
func (h Reads) show(info *client.Info, a *objmeta.Attributes, id string) {
	a.Show(h.Req.W.Header(), info, h.Req.Query)
	if h.Req.Client.IsShareLink() {
		sandboxShared(h.Req.W.Header())
	}
	h.SSE.Show(h.Catalog.StoredEncryption(h.Req.Context(), info), a.KMS)
	if id == "" { // Expiration applies only to current objects.
		rules, _ := h.Catalog.Rules(h.Req.Context(), h.Req.Bucket) // An informational header must not fail the request.
		lifecycle.ShowExpiry(h.Req.W.Header(), rules, h.Req.Key, a.Created(info), info.Size, a.Tags)
	}
}

// showRangeChecksum adds the checksum of the requested part or, if the range covers the whole object,
// the object's checksum. It adds nothing unless the client asked for a checksum.
func (h Reads) showRangeChecksum(a *objmeta.Attributes, want *objmeta.Range, whole bool) {
	switch sum := a.PartSum(want.Part()); {
	case sum != "" && h.wantsChecksum():
		h.Req.W.Header().Set(a.Algorithm.Header(), sum)
		h.Req.W.Header().Set("X-Amz-Checksum-Type", objmeta.SumType(a.Sum))
	case whole:
		h.showChecksum(a)
	}
}

func (h Reads) wantsChecksum() bool {
	return strings.EqualFold(h.Req.HTTP.Header.Get("X-Amz-Checksum-Mode"), "ENABLED")
}

// showChecksum adds the object's checksum to the response if the client asked for it.
func (h Reads) showChecksum(a *objmeta.Attributes) {
	if h.wantsChecksum() {
		a.ShowSum(h.Req.W.Header())
	}
}

// send writes the status and size bytes of content. If reading fails, the status has already been
// sent, so the connection closes short of Content-Length and the client notices the failure.
func (h Reads) send(status int, size int64, to io.Writer, from io.Reader) {
	h.Req.W.Header().Set("Content-Length", strconv.FormatInt(size, 10))
	h.Req.W.WriteHeader(cmp.Or(h.Status, status))
	if n, err := io.Copy(to, from); err != nil || n != size {
		h.Req.Log.Debug("an S3 download ended before the whole object was sent", "id", h.Req.ID, "sent", n, "size", size, "err", err)
	}
}

// sandboxShared sandboxes a page that is opened through a link, so that the page does not run in the gateway's origin.
// All buckets share that origin. Some browsers do not show PDF, audio and video in a sandbox, so these types are
// exempt.
func sandboxShared(h http.Header) {
	h.Set("X-Content-Type-Options", "nosniff")
	t, _, err := mime.ParseMediaType(h.Get("Content-Type"))
	exempt := t == "application/pdf" || strings.HasPrefix(t, "audio/") || strings.HasPrefix(t, "video/")
	if err != nil || !exempt || strings.HasSuffix(t, "+xml") {
		h.Set("Content-Security-Policy", "sandbox allow-scripts")
	}
}
