package s3clients

import (
	"cmp"
	"encoding/base64"
	"encoding/xml"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// followsFromListing reports whether Foci's page is the one that follows from MinIO's complete listing.
// MinIO mishandles delimiters other than "/" and some markers, but lists a whole bucket correctly.
//
// As the S3 guide states, Foci lists a common prefix if the marker is inside it and a key follows the
// marker. AWS and MinIO omit that prefix.
func followsFromListing(x *exchange, _ string) bool {
	prefix, delimiter := x.query.Get("prefix"), x.query.Get("delimiter")
	marker := x.query.Get("marker") + x.query.Get("key-marker") + x.query.Get("start-after")
	if token := x.query.Get("continuation-token"); token != "" {
		after, _ := base64.StdEncoding.DecodeString(x.run.minio.values[token]) // withoutCache has encoded the token.
		marker = string(after)
	}
	limit, _ := strconv.Atoi(cmp.Or(x.query.Get("max-keys"), "1000")) // Both servers have accepted the number.
	var rows []listingRow
	passed := false // passed reports whether the version that the marker names has been seen.
	for _, r := range x.run.completeListing(x.op == "ListObjectVersions") {
		if r.Key < marker || r.Key == marker && !passed {
			id := x.query.Get("version-id-marker")
			passed = r.Key == marker && r.VersionID != "" && r.VersionID == cmp.Or(x.run.minio.values[id], id)
			continue
		}
		rest, ok := strings.CutPrefix(r.Key, prefix)
		if folder, _, found := strings.Cut(rest, delimiter); ok && found && delimiter != "" {
			r = listingRow{XMLName: xml.Name{Local: "CommonPrefixes"}, Key: prefix + folder + delimiter}
			ok = r.Key != marker && !slices.Contains(rows, r)
		}
		if ok {
			rows = append(rows, r)
		}
	}
	var entries, prefixes string
	for _, r := range rows[:min(limit, len(rows))] {
		if x.query.Has("encoding-type") {
			r.Key = strings.ReplaceAll(spellings.Replace(url.QueryEscape(r.Key)), "%2F", "/")
		}
		if text := r.XMLName.Local + "(" + r.Key + ") "; r.XMLName.Local == "CommonPrefixes" {
			prefixes += text
		} else {
			entries += text
		}
	}
	return x.foci["entries"] == entries+prefixes && x.foci["/IsTruncated"] == strconv.FormatBool(limit > 0 && len(rows) > limit)
}

// listingRow is an object, a version, a delete marker or a common prefix.
type listingRow struct {
	XMLName   xml.Name
	Key       string
	VersionID string `xml:"VersionId"`
}

// completeListing returns MinIO's objects or versions in the generator's bucket.
func (c *comparison) completeListing(versions bool) []listingRow {
	r := newRequest("", "GET", c.g.bucket, "")
	if versions {
		r.query.Set("versions", "")
	}
	var listing struct {
		Rows []listingRow `xml:",any"`
	}
	_, body := c.minio.send(r)
	must(c.minio.t, xml.Unmarshal(body, &listing))
	return slices.DeleteFunc(listing.Rows, func(r listingRow) bool { return r.Key == "" })
}
