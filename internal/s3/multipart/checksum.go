package multipart

import (
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// objectSum is the checksum that a completion expects of the object. It is zero if the request has none.
type objectSum struct {
	algorithm checksum.Algorithm
	text      string // text may end with the number of parts, as in "SUM-3".
}

// matches reports whether the expected checksum is the given one. Clients may omit the number of parts.
func (s objectSum) matches(sum string) bool {
	bare, _, _ := strings.Cut(sum, "-")
	return s.text == sum || s.text == bare
}

func (s objectSum) mismatch() error {
	return s3err.BadDigest.With("The %s you specified did not match the calculated checksum.", s.algorithm)
}

// checkHeaders validates the checksum headers of a completion and returns the object's checksum, if
// any. At most one is allowed.
func checkHeaders(h http.Header) (want objectSum, err error) {
	if t := strings.ToUpper(h.Get("X-Amz-Checksum-Type")); t != "" && t != objmeta.FullObject && t != objmeta.Composite {
		return want, s3err.InvalidRequest.With("Value for x-amz-checksum-type header is invalid.")
	}
	if size := h.Get("X-Amz-Mp-Object-Size"); strings.HasPrefix(size, "-") {
		return want, s3err.InvalidRequest.With("Value for x-amz-mp-object-size header is less than zero: '%.20s'", size)
	}
	for _, a := range checksum.All {
		text := h.Get(a.Header())
		if text == "" {
			continue
		}
		if want.algorithm != "" {
			return want, s3err.ManyChecksums
		}
		want = objectSum{a, text}
		sum, count, hasCount := strings.Cut(text, "-")
		if n, err := strconv.ParseUint(count, 10, 16); !a.Valid(sum) || hasCount && (err != nil || n == 0) {
			return want, s3err.InvalidRequest.With("Value for %s header is invalid.", a.Header())
		}
	}
	return want, nil
}

// checkObjectSum compares the object's size and checksum with the values in the request.
func (h Handlers) checkObjectSum(u *upload.Upload, a *objmeta.Attributes, parts []*upload.Part, want objectSum) error {
	header := h.Req.HTTP.Header
	if t := header.Get("X-Amz-Checksum-Type"); t != "" && u.Algorithm != "" && !strings.EqualFold(t, objmeta.SumType(a.Sum)) {
		return s3err.InvalidRequest.With("The upload was created using the %s checksum mode. The complete request must use the same checksum mode.", objmeta.SumType(a.Sum))
	}
	if size := header.Get("X-Amz-Mp-Object-Size"); size != "" && size != strconv.FormatInt(*a.Size, 10) {
		return s3err.InvalidRequest.With("The provided 'x-amz-mp-object-size' header value %.20s does not match what was computed: %d", size, *a.Size)
	}
	switch {
	case want.algorithm == "", want.algorithm == a.Algorithm && want.matches(a.Sum):
		return nil
	case want.algorithm == a.Algorithm, u.Algorithm != "":
		return want.mismatch()
	case u.Customer != nil: // The stored parts are ciphertext, and a completion need not have the key.
		return s3err.InvalidRequest.With("The checksum of an SSE-C upload cannot be verified unless CreateMultipartUpload names its algorithm.")
	}
	return h.Req.KeepAlive(h.Req.Now(), func() error { return h.verifyContent(u, parts, want) })
}

// verifyContent verifies a checksum by reading the parts, for the case that the parts' records do not have that
// checksum. The upload has no checksum type, so the checksum may cover either the full object or the checksums of the
// parts.
func (h Handlers) verifyContent(u *upload.Upload, parts []*upload.Part, want objectSum) error {
	ticket, err := h.Budget.Upload(h.Req.Context(), -1, nil)
	if err != nil {
		return err
	}
	defer ticket.Release()
	stored, err := h.Session.Upload(u.Name)
	if err != nil {
		return err
	}
	full, sums := want.algorithm.New(), make([]checksum.Part, len(parts))
	for i, p := range parts {
		own := want.algorithm.New()
		err := stored.ReadPart(h.Req.Context(), p.Part, io.MultiWriter(full, own))
		if err != nil && foci.KindOf(err) == foci.Gone {
			return s3err.InvalidPart.Because(err).About("UploadId", u.ID).About("PartNumber", p.Number)
		}
		if err != nil {
			return err
		}
		sums[i].Sum = checksum.Encode(own)
	}
	if !want.matches(checksum.Encode(full)) && !want.matches(want.algorithm.Composite(sums)) {
		return want.mismatch()
	}
	return nil
}
