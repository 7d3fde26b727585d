package s3

import (
	"bytes"
	"encoding/base64"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

const maxKeys = 1000

// listObjects handles version 1 of ListObjects.
func (c *call) listObjects() error {
	marker := c.query.Get("marker")
	encode, err := c.encoding()
	if err != nil {
		return err
	}
	shown := encode(marker)
	out := &s3xml.Listing{Marker: &shown}
	next, err := c.list(out, marker, true, encode)
	if err != nil {
		return err
	}
	out.NextMarker, out.KeyCount = encode(next), nil // Only ListObjectsV2 has KeyCount.
	return c.answer(http.StatusOK, out)
}

// listObjectsV2 handles ListObjectsV2.
func (c *call) listObjectsV2() error {
	after, err := c.token()
	if err != nil {
		return err
	}
	encode, err := c.encoding()
	if err != nil {
		return err
	}
	start := c.query.Get("start-after")
	out := &s3xml.Listing{StartAfter: encode(start), ContinuationToken: c.query.Get("continuation-token")}
	next, err := c.list(out, resumeAfter(after, start, c.query.Get("delimiter")), c.query.Get("fetch-owner") == "true", encode)
	if err != nil {
		return err
	}
	out.NextContinuationToken = newToken(next)
	return c.answer(http.StatusOK, out)
}

// resumeAfter returns the later of two positions: the key in a continuation token, and start-after.
// A token that is a common prefix stands for the end of that prefix, so it is later than a
// start-after inside the prefix.
func resumeAfter(token, start, delimiter string) string {
	if delimiter != "" && strings.HasSuffix(token, delimiter) && strings.HasPrefix(start, token) {
		return token
	}
	return max(token, start)
}

// list fills in a page of keys. It returns the key after which the next page starts, or "" on the
// last page.
func (c *call) list(out *s3xml.Listing, after string, owners bool, encode func(string) string) (next string, err error) {
	if err := c.requireBucket(c.bucket); err != nil {
		return "", err
	}
	limit, err := c.limit("max-keys", maxKeys)
	if err != nil {
		return "", err
	}
	prefix, delimiter := c.query.Get("prefix"), c.query.Get("delimiter")
	out.Name, out.Prefix, out.Delimiter, out.MaxKeys = c.bucket, encode(prefix), encode(delimiter), limit
	out.EncodingType = c.query.Get("encoding-type")
	count := 0
	out.KeyCount = &count
	if limit == 0 {
		return "", nil
	}
	page, err := c.s.ListPage(c.r.Context(), c.bucket, client.ListOptions{Prefix: prefix, Delimiter: delimiter, After: after, Limit: limit, Meta: true})
	if err != nil {
		return "", err
	}
	var contents bytes.Buffer
	for i := range page.Items {
		count++
		switch item := &page.Items[i]; {
		case item.Prefix:
			out.CommonPrefixes = append(out.CommonPrefixes, s3xml.Prefix{Prefix: encode(item.Key)})
		case item.Removed:
			count--
		default:
			info := objmeta.ItemInfo(c.bucket, item)
			o := listed(&info, owners, encode)
			o.Write(&contents)
		}
	}
	out.Contents = contents.Bytes()
	out.IsTruncated = page.Next != ""
	return page.Next, nil
}

// encoding returns the function that encodes keys in a listing. Clients may ask for URL encoding,
// because XML cannot represent every character.
func (c *call) encoding() (func(string) string, error) {
	switch c.query.Get("encoding-type") {
	case "":
		return func(s string) string { return s }, nil
	case "url":
		return encodeKey, nil
	}
	return nil, s3err.InvalidArgument.With("Invalid Encoding Method specified in Request")
}

var keyEscapes = strings.NewReplacer("+", "%20", "%2F", "/")

func encodeKey(s string) string { return keyEscapes.Replace(url.QueryEscape(s)) }

// limit parses a parameter that limits the number of results. maxValue is both the
// parameter's default and its maximum.
func (c *call) limit(parameter string, maxValue int) (int, error) {
	text := c.query.Get(parameter)
	if text == "" {
		return maxValue, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	switch {
	case err != nil:
		return 0, s3err.Argument(parameter, text, "Provided %.50s not an integer or within integer range", text)
	case n < 0:
		return 0, s3err.Argument(parameter, text, "Argument %.20s must be an integer between 0 and %d", text, 1<<31-1)
	}
	return min(int(n), maxValue), nil
}

// token returns the key in the continuation token, after which the listing resumes.
func (c *call) token() (after string, err error) {
	text := c.query.Get("continuation-token")
	encoded, ok := strings.CutPrefix(text, encodedToken)
	if !ok && (text != "" || !c.query.Has("continuation-token")) {
		return text, nil
	}
	b, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || len(b) == 0 {
		return "", s3err.Argument("continuation-token", text, "The continuation token provided is incorrect")
	}
	return string(b), nil
}

// encodedToken is the prefix of base64-encoded tokens, used for keys that are not safe in XML.
const encodedToken = "~"

// newToken returns the continuation token for a key: the key itself if it is safe in XML, and
// otherwise its encoding.
func newToken(after string) string {
	if strings.HasPrefix(after, encodedToken) || strings.ContainsFunc(after, func(r rune) bool { return r < ' ' || r > '~' }) {
		return encodedToken + base64.RawURLEncoding.EncodeToString([]byte(after))
	}
	return after
}

// listed describes an object or version in the form that S3 listings use.
func listed(info *client.Info, owned bool, encode func(string) string) s3xml.Object {
	a := objmeta.Of(info)
	o := s3xml.Object{
		Key: encode(info.Name.Key), LastModified: s3xml.Time(a.Modified(info)), ETag: objmeta.Quoted(a.ETag(info)), Size: info.Size, StorageClass: a.Class(),
	}
	if a.Sum != "" {
		o.ChecksumAlgorithm, o.ChecksumType = string(a.Algorithm), objmeta.SumType(a.Sum)
	}
	if owned {
		o.Owner = &owner
	}
	return o
}
