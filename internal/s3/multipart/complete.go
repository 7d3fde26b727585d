package multipart

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/s3/objwrite"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// minPart is the minimum size of every part except the last.
const minPart = 5 << 20

// completion describes the object that an upload created.
type completion struct {
	*objmeta.Attributes
	id      client.VersionID
	written foci.Version
	label   client.Encryption
	// used holds the record keys of the object's parts. It is nil if another request completed the upload.
	used map[string]bool
}

// Complete handles CompleteMultipartUpload by writing one record that references the chunks
// of the parts. A repeated or concurrent completion succeeds as long as the current object is the
// one that this upload created.
func (h Handlers) Complete() error {
	when, err := objmeta.ExpectedBy(h.Req.HTTP.Header)
	if err != nil {
		return err
	}
	want, err := checkHeaders(h.Req.HTTP.Header)
	if err != nil {
		return err
	}
	in, err := h.Req.PlainContent() // The checksum in the headers describes the object, not the body.
	if err != nil {
		return err
	}
	named, err := s3xml.ReadComplete(in, foci.MaxParts)
	if err != nil {
		return err
	}
	if err := in.Drain(); err != nil {
		return err
	}
	u, err := h.upload()
	if err != nil {
		if done, ok := h.completed(); ok {
			return h.answerCompleted(done, want)
		}
		return err
	}
	if err := h.SSE.ResumeUpload(u); err != nil {
		return err
	}
	return h.completeOnce(u, want, func() (*completion, error) { return h.assemble(u, named, when, want) })
}

// completeOnce completes an upload and sends the response. A concurrent request may complete the
// same upload and remove its records, so that the complete callback fails with InvalidPart or
// NoSuchUpload. completeOnce then sends the same response as that request.
func (h Handlers) completeOnce(u *upload.Upload, want objectSum, complete func() (*completion, error)) error {
	a, ok := h.completed()
	if !ok {
		var err error
		if a, err = complete(); err != nil {
			if a, ok = h.completed(); !ok {
				return err
			}
			return h.answerCompleted(a, want)
		}
	}
	h.end(u, a.used)
	return h.answerCompleted(a, want)
}

// assemble validates the parts that the client listed and makes them the object's content.
func (h Handlers) assemble(u *upload.Upload, named []s3xml.Part, when *objmeta.Expected, want objectSum) (*completion, error) {
	parts, err := h.choose(u, named)
	if err != nil {
		return nil, err
	}
	a, err := joined(u, parts)
	if err == nil {
		err = h.completeACL(u, a)
	}
	if err == nil {
		err = h.Writer.ResumeLock(u.Headers)
	}
	if err == nil {
		err = h.checkObjectSum(u, a, parts, want)
	}
	if err != nil {
		return nil, err
	}
	res, err := h.join(u, parts, a, when)
	done := &completion{Attributes: a, id: res.VersionID, written: res.Version, label: res.Encryption, used: map[string]bool{}}
	for _, p := range parts {
		done.used[p.Record] = true
	}
	return done, err
}

// completed describes the current object if this upload created it.
func (h Handlers) completed() (*completion, bool) {
	info, err := h.Session.Stat(h.Req.Context(), h.Req.Name())
	if err != nil {
		return nil, false
	}
	a := objmeta.Of(&info)
	if a.Upload == "" || a.Upload != h.Req.Query.Get("uploadId") {
		return nil, false
	}
	h.SSE.UnsealCompleted(&info, a)
	label := h.Catalog.StoredEncryption(h.Req.Context(), &info)
	return &completion{Attributes: a, id: info.VersionID, written: info.Written, label: label}, true
}

// end removes the records of a completed upload and frees its unused parts. If the upload's record cannot be removed
// now, the removal is repeated in the background, because a leftover record would make the upload count as open again
// after its object is replaced.
func (h Handlers) end(u *upload.Upload, used map[string]bool) {
	store, n, id := h.Uploads, u.Name, u.ID
	if err := store.End(h.Req.Context(), n, id); err == nil {
		h.discardParts(u, used)
		return
	}
	h.Cleaner.Go(id, func(ctx context.Context) error {
		if err := store.End(ctx, n, id); err != nil {
			return err
		}
		return store.Discard(ctx, n, id, used)
	})
}

// answerCompleted sends the response. It first checks the checksum in the want argument, because another request may
// have completed the upload without that checksum.
func (h Handlers) answerCompleted(a *completion, want objectSum) error {
	if want.algorithm == a.Algorithm && a.Sum != "" && !want.matches(a.Sum) {
		return want.mismatch()
	}
	objwrite.ShowVersion(h.Req.W.Header(), a.id)
	h.SSE.Show(a.label, a.KMS)
	h.Writer.ShowExpiration(a.written, a.Attributes)
	out := &s3xml.Completed{Location: h.Req.BaseURL() + h.Req.HTTP.URL.EscapedPath(), Bucket: h.Req.Bucket, Key: h.Req.Key, ETag: objmeta.Quoted(a.Joined)}
	if at := out.At(string(a.Algorithm)); at != nil && a.Sum != "" {
		*at, out.ChecksumType = a.Sum, objmeta.SumType(a.Sum)
	}
	return h.Req.SendXML(http.StatusOK, out)
}

// choose looks up and validates the parts that the client listed. They must be in ascending order.
func (h Handlers) choose(u *upload.Upload, named []s3xml.Part) ([]*upload.Part, error) {
	stored := make(map[int]*upload.Part, len(named))
	for i := range named {
		if i > 0 && named[i].PartNumber > 0 && named[i].PartNumber <= named[i-1].PartNumber {
			return nil, s3err.InvalidPartOrder // Check the order first, or a misplaced last part would be reported as too small.
		}
		stored[named[i].PartNumber] = nil
	}
	for p, err := range h.Uploads.PartsOf(h.Req.Context(), u, 0) {
		if err == nil {
			err = h.SSE.UnsealPart(p)
		}
		if err != nil {
			return nil, err
		}
		if _, wanted := stored[p.Number]; wanted { // Memory was reserved only for the parts that the request lists.
			stored[p.Number] = p
		}
	}
	chosen := make([]*upload.Part, len(named))
	for i := range named {
		n := &named[i]
		p := stored[n.PartNumber]
		switch {
		case n.ETag == "" || n.PartNumber == 0:
			return nil, s3err.MalformedXML
		case n.PartNumber < 0:
			return nil, s3err.Argument("PartNumber", strconv.Itoa(n.PartNumber), "PartNumber must be >= 1")
		case p == nil || strings.Trim(n.ETag, `"`) != p.ETag():
			return nil, s3err.InvalidPart.About("UploadId", u.ID).About("PartNumber", n.PartNumber).About("ETag", strings.Trim(n.ETag, `"`))
		case i < len(named)-1 && u.ContentSize(p) < minPart:
			return nil, s3err.EntityTooSmall.About("ProposedSize", u.ContentSize(p)).About("MinSizeAllowed", minPart)
		}
		if err := sameSum(u, n, p); err != nil {
			return nil, err
		}
		chosen[i] = p
	}
	return chosen, nil
}

// sameSum compares the checksum that the client listed for a part with the stored one. If the
// upload has no checksum algorithm, the listed checksum is ignored; any checksum sent with the part
// was verified on upload.
func sameSum(u *upload.Upload, named *s3xml.Part, stored *upload.Part) error {
	if u.Algorithm == "" {
		return nil
	}
	var kind checksum.Algorithm
	all := ""
	for _, a := range checksum.All {
		if sum := *named.At(string(a)); sum != "" {
			if all += fmt.Sprintf("%s:%s;", a, sum); kind != "" || !a.Valid(sum) {
				return s3err.Argument("Checksum", all, "Invalid Base64 or multiple checksums present in request")
			}
			kind = a
		}
	}
	switch {
	case kind == "" && !u.Whole:
		return s3err.InvalidRequest.With("The upload was created using a %s checksum. The complete request must include the checksum for each part. It was missing for part %d in the request.", strings.ToLower(string(u.Algorithm)), stored.Number)
	case kind != "" && kind != u.Algorithm:
		return s3err.BadDigest.With("The %s you specified for part %d did not match what we received.", strings.ToLower(string(kind)), stored.Number)
	case kind != "" && *named.At(string(kind)) != stored.Sum:
		return s3err.InvalidPart.About("UploadId", u.ID).About("PartNumber", stored.Number).About("ETag", stored.ETag())
	}
	return nil
}

// joined returns the attributes of the object that consists of the given parts.
func joined(u *upload.Upload, parts []*upload.Part) (*objmeta.Attributes, error) {
	a := new(objmeta.Attributes)
	if err := json.Unmarshal(u.Object, a); err != nil {
		return nil, foci.Errorf(foci.Corrupt, "the attributes of upload %s cannot be read: %w", u.ID, err)
	}
	all := md5.New()
	var sizes objmeta.Sizes
	var size int64
	sums := make([]checksum.Part, len(parts))
	for i, p := range parts {
		all.Write(p.MD5)
		length := u.ContentSize(p)
		sizes, size = sizes.Add(length, 1), size+length
		sums[i] = checksum.Part{Sum: p.Sum, Size: length}
	}
	a.Size, a.Upload, a.Joined = &size, u.ID, hex.EncodeToString(all.Sum(nil))+"-"+strconv.Itoa(len(parts))
	if len(sizes) <= objmeta.MaxSizes {
		a.Parts = sizes.String()
	}
	switch {
	case u.Algorithm == "" && !slices.ContainsFunc(sums, func(p checksum.Part) bool { return p.Sum == "" }):
		a.Algorithm, a.Sum = checksum.Default, checksum.Default.Whole(sums)
	case u.Algorithm == "": // Shared parts, and parts that an older release stored, may have no checksum.
	case u.Whole:
		a.Algorithm, a.Sum = u.Algorithm, u.Algorithm.Whole(sums)
	default:
		a.Algorithm, a.Sum = u.Algorithm, u.Algorithm.Composite(sums)
	}
	if u.Algorithm != "" { // The default checksum describes only the whole object.
		a.KeepPartSums(sums)
	}
	return a, nil
}

// join makes the parts the content of the object. It fails if the upload has ended, because another request may have
// completed it, and a second completion would overwrite any later writes.
func (h Handlers) join(u *upload.Upload, parts []*upload.Part, a *objmeta.Attributes, when *objmeta.Expected) (client.Result, error) {
	one, err := h.Writer.ContentSession().Upload(u.Name)
	if err != nil {
		return client.Result{}, err
	}
	all := make([]client.Part, len(parts))
	for i, p := range parts {
		all[i] = p.Part
	}
	if a, all, err = h.sealObject(u, a, all); err != nil {
		return client.Result{}, err
	}
	var open *upload.Upload
	var unannounced error
	one.Announce(func(ctx context.Context, limit time.Time) error {
		unannounced = h.Uploads.Announce(ctx, open, limit)
		return unannounced
	})
	return h.Writer.Commit(func(info *client.Info, now *objmeta.Attributes) (err error) {
		open, err = h.mayReplace(u, info, now, when)
		return err
	}, a, func(o client.PutOptions) (client.Result, error) {
		res, err := one.Complete(h.Req.Context(), all, o)
		if unannounced != nil {
			return res, unannounced
		}
		if err != nil && foci.KindOf(err) == foci.Gone { // Repeating the request would not help.
			err = s3err.InvalidPart.Because(err).About("UploadId", u.ID)
		}
		return res, h.explainNewDefault(u, err)
	})
}

// mayReplace checks that an upload is open and may replace the current object, and returns the upload's present record.
// The info argument is nil if there is no object.
func (h Handlers) mayReplace(u *upload.Upload, info *client.Info, now *objmeta.Attributes, when *objmeta.Expected) (*upload.Upload, error) {
	if info != nil && now.Upload == u.ID {
		return nil, s3err.NoSuchUpload
	}
	open, err := h.upload()
	if err == nil && when != nil {
		err = when.Validate(info, now)
	}
	if err == nil && info != nil {
		err = h.Uploads.EndReplaced(h.Req.Context(), u.Name, now.Upload)
	}
	return open, err
}

// completeACL checks the ACL of a multipart object against the bucket's present settings.
func (h Handlers) completeACL(u *upload.Upload, a *objmeta.Attributes) error {
	if u.ACL != "" && a.ACL == "" {
		a.ACL = iam.Private // An earlier release created the upload, and it accepted only private ACLs.
	}
	return h.Catalog.CheckPublicACL(h.Req.Context(), h.Access, "PutObjectAcl", h.Req.Bucket, iam.DecodeACL(a.ACL), nil)
}
