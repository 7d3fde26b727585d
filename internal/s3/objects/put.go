package objects

import (
	"cmp"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3/limit"
	"github.com/foci-store/foci/internal/s3/objwrite"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/sse"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
)

// Puts handles the operations that upload an object in one request.
type Puts struct {
	Req     *request.Request
	Catalog *catalog.Catalog
	Budget  *limit.Budget
	SSE     *sse.State
	Writer  *objwrite.Writer
}

// Put handles PutObject.
func (h Puts) Put() error {
	a, err := h.Writer.NewObject()
	if err != nil {
		return err
	}
	when, err := objmeta.ExpectedBy(h.Req.HTTP.Header)
	if err != nil {
		return err
	}
	in, err := h.Req.Content("")
	if err != nil {
		return err
	}
	ticket, err := h.Budget.Upload(h.Req.Context(), in.Length, h.Req.Body)
	if err != nil {
		return err
	}
	defer ticket.Release()
	if in.Algorithm == "" {
		in.Keep()
	}
	res, err := h.Writer.Store(in, in.Length, when.Condition(), a, func() error {
		err := in.Finish()
		a.Content = objmeta.ContentOf(in.Digest)
		return err
	})
	if in.Err != nil {
		return in.Err
	}
	if err != nil {
		return err
	}
	h.Catalog.NoteWrite(h.Req.Name())
	header := h.Req.W.Header()
	header.Set("ETag", objmeta.Quoted(a.ETag(&client.Info{Written: res.Version})))
	header.Set("X-Amz-Object-Size", strconv.FormatInt(in.Length, 10))
	objwrite.ShowVersion(header, res.VersionID)
	a.ShowSum(header)
	h.SSE.Show(res.Encryption, a.KMS)
	h.Writer.ShowExpiration(res.Version, a)
	h.Req.W.WriteHeader(http.StatusOK)
	return nil
}

// Post stores the file of an authorized form. The file's size is not known in advance.
func (h Puts) Post(file io.Reader, p *sigv4.Policy, fields map[string]string) error {
	a, err := h.Writer.NewObject()
	if err != nil {
		return err
	}
	maxSize := int64(request.MaxContent)
	if p.Max >= 0 {
		maxSize = min(maxSize, p.Max)
	}
	expected, err := request.FormChecksums(h.Req.HTTP.Header)
	if err != nil {
		return err
	}
	ticket, err := h.Budget.Upload(h.Req.Context(), h.Req.HTTP.ContentLength, h.Req.Body)
	if err != nil {
		return err
	}
	defer ticket.Release()
	d := checksum.NewDigest(io.LimitReader(file, maxSize+1), expected.Algorithm)
	d.Keep()
	res, err := h.Writer.Store(d, -1, nil, a, func() error {
		switch {
		case d.Size > maxSize:
			return s3err.EntityTooLarge.About("ProposedSize", d.Size).About("MaxSizeAllowed", maxSize)
		case d.Size < p.Min:
			return s3err.EntityTooSmall.About("ProposedSize", d.Size).About("MinSizeAllowed", p.Min)
		case expected.WantMD5 != "" && !d.MD5Is(expected.WantMD5):
			return s3err.BadDigest
		case expected.WantSum != "" && expected.WantSum != d.Sum():
			return s3err.BadDigest.With("The %s you specified did not match the calculated checksum.", expected.Algorithm)
		}
		a.Content = objmeta.ContentOf(d)
		return nil
	})
	if err != nil {
		return err
	}
	objwrite.ShowVersion(h.Req.W.Header(), res.VersionID)
	a.ShowSum(h.Req.W.Header())
	h.SSE.Show(res.Encryption, a.KMS)
	h.Writer.ShowExpiration(res.Version, a)
	return h.answerPost(a.ETag(&client.Info{Written: res.Version}), fields)
}

// answerPost sends the redirect or status that the form asks for.
func (h Puts) answerPost(etag string, fields map[string]string) error {
	header := h.Req.W.Header()
	header.Set("ETag", objmeta.Quoted(etag))
	location := h.Req.BaseURL() + strings.TrimSuffix(h.Req.HTTP.URL.EscapedPath(), "/") + "/" + (&url.URL{Path: h.Req.Key}).EscapedPath()
	header.Set("Location", location)
	if to, err := url.Parse(cmp.Or(fields["success_action_redirect"], fields["redirect"])); err == nil && to.IsAbs() {
		if to.RawQuery != "" {
			to.RawQuery += "&"
		}
		// Append the parameters in the same order as AWS. url.Values would sort them, together with the redirect URL's
		// own parameters.
		to.RawQuery += "bucket=" + url.QueryEscape(h.Req.Bucket) + "&key=" + url.QueryEscape(h.Req.Key) + "&etag=" + url.QueryEscape(objmeta.Quoted(etag))
		header.Set("Location", to.String())
		h.Req.W.WriteHeader(http.StatusSeeOther)
		return nil
	}
	switch fields["success_action_status"] {
	case "200":
		h.Req.W.WriteHeader(http.StatusOK)
	case "201":
		return h.Req.SendXML(http.StatusCreated, &s3xml.Posted{Location: location, Bucket: h.Req.Bucket, Key: h.Req.Key, ETag: objmeta.Quoted(etag)})
	default:
		h.Req.W.WriteHeader(http.StatusNoContent)
	}
	return nil
}
