package s3xml

import (
	"bytes"
	"encoding/xml"
	"strconv"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Time is a time in the format of S3's XML. It is cut to whole seconds, because clients compare it with
// the times in HTTP headers.
type Time time.Time

// MarshalText implements encoding.TextMarshaler.
func (t Time) MarshalText() ([]byte, error) {
	return t.append(nil), nil
}

func (t Time) append(b []byte) []byte {
	return time.Time(t).UTC().Truncate(time.Second).AppendFormat(b, "2006-01-02T15:04:05.000Z")
}

// Error is the body of an error response.
type Error struct {
	XMLName   xml.Name `xml:"Error"`
	Code      string
	Message   string
	Details   []s3err.Detail
	Resource  string
	RequestID string `xml:"RequestId"`
}

// Owner is the owner of a bucket or object, which is always the cluster.
type Owner struct {
	ID          string
	DisplayName string
}

// Buckets is the response to ListBuckets.
type Buckets struct {
	XMLName           xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListAllMyBucketsResult"`
	Owner             Owner
	Buckets           []Bucket `xml:"Buckets>Bucket"`
	Prefix            string   `xml:",omitempty"`
	ContinuationToken string   `xml:",omitempty"`
}

// Bucket is one bucket in [Buckets].
type Bucket struct {
	Name         string
	CreationDate Time
	BucketRegion string
}

// Location is the response to GetBucketLocation.
type Location struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ LocationConstraint"`
	Region  string   `xml:",chardata"`
}

// Listing is the response to both versions of ListObjects.
type Listing struct {
	XMLName               xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListBucketResult"`
	Name                  string
	Prefix                string
	Marker                *string // used only by version 1 of ListObjects
	NextMarker            string  `xml:",omitempty"`
	StartAfter            string  `xml:",omitempty"`
	ContinuationToken     string  `xml:",omitempty"`
	NextContinuationToken string  `xml:",omitempty"`
	KeyCount              *int    // used only by ListObjectsV2
	MaxKeys               int
	Delimiter             string `xml:",omitempty"`
	EncodingType          string `xml:",omitempty"`
	IsTruncated           bool
	Contents              []byte `xml:",innerxml"` // elements encoded by [Object.Write]
	CommonPrefixes        []Prefix
}

// Write encodes o as a Contents element of a Listing. A page has up to 1,000 such elements, so Write
// avoids package xml, which takes six times as long.
func (o *Object) Write(b *bytes.Buffer) {
	b.WriteString("<Contents>")
	writeElement(b, "Key", o.Key)
	writeElement(b, "LastModified", string(o.LastModified.append(b.AvailableBuffer())))
	writeElement(b, "ETag", o.ETag)
	writeElement(b, "Size", strconv.FormatInt(o.Size, 10))
	writeElement(b, "StorageClass", o.StorageClass)
	if o.Owner != nil {
		b.WriteString("<Owner>")
		writeElement(b, "ID", o.Owner.ID)
		writeElement(b, "DisplayName", o.Owner.DisplayName)
		b.WriteString("</Owner>")
	}
	if o.ChecksumAlgorithm != "" {
		writeElement(b, "ChecksumAlgorithm", o.ChecksumAlgorithm)
		writeElement(b, "ChecksumType", o.ChecksumType)
	}
	b.WriteString("</Contents>")
}

func writeElement(b *bytes.Buffer, name, text string) {
	b.WriteByte('<')
	b.WriteString(name)
	b.WriteByte('>')
	_ = xml.EscapeText(b, []byte(text)) // Writes to a bytes.Buffer never fail.
	b.WriteString("</")
	b.WriteString(name)
	b.WriteByte('>')
}

// Object is an object in a listing.
type Object struct {
	Key          string
	LastModified Time
	ETag         string
	Size         int64
	StorageClass string
	Owner        *Owner

	ChecksumAlgorithm string `xml:",omitempty"`
	ChecksumType      string `xml:",omitempty"`
}

// Prefix is a common prefix in a listing.
type Prefix struct{ Prefix string }

// Deleted is the response to DeleteObjects.
type Deleted struct {
	XMLName xml.Name     `xml:"http://s3.amazonaws.com/doc/2006-03-01/ DeleteResult"`
	Deleted []DeletedKey `xml:"Deleted"`
	Errors  []NotDeleted `xml:"Error"`
}

// DeletedKey is a key, or a version of a key, that was deleted.
type DeletedKey struct {
	Key             string
	VersionID       string `xml:"VersionId,omitempty"`
	DeleteMarker    *bool
	MarkerVersionID string `xml:"DeleteMarkerVersionId,omitempty"`
}

// NotDeleted is a key that was not removed.
type NotDeleted struct {
	Key       string
	VersionID string `xml:"VersionId,omitempty"`
	Code      string
	Message   string
}

// Copied is the response to CopyObject.
type Copied struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CopyObjectResult"`
	CopyResult
}

// CopiedPart is the response to UploadPartCopy.
type CopiedPart struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CopyPartResult"`
	CopyResult
}

// CopyResult is the result of a copy.
type CopyResult struct {
	LastModified Time
	ETag         string
	Checksums
}

// Checksums has one element per checksum algorithm, of which at most one is set.
type Checksums struct {
	ChecksumCRC32     string `xml:",omitempty"`
	ChecksumCRC32C    string `xml:",omitempty"`
	ChecksumCRC64NVME string `xml:",omitempty"`
	ChecksumSHA1      string `xml:",omitempty"`
	ChecksumSHA256    string `xml:",omitempty"`
	ChecksumSHA512    string `xml:",omitempty"`
	ChecksumMD5       string `xml:",omitempty"`
	ChecksumXXHASH64  string `xml:",omitempty"`
	ChecksumXXHASH3   string `xml:",omitempty"`
	ChecksumXXHASH128 string `xml:",omitempty"`
	ChecksumType      string `xml:",omitempty"`
}

// At returns the field for the algorithm with the given S3 name, or nil if the name is unknown.
func (c *Checksums) At(algorithm string) *string {
	switch algorithm {
	case "CRC32":
		return &c.ChecksumCRC32
	case "CRC32C":
		return &c.ChecksumCRC32C
	case "CRC64NVME":
		return &c.ChecksumCRC64NVME
	case "SHA1":
		return &c.ChecksumSHA1
	case "SHA256":
		return &c.ChecksumSHA256
	case "SHA512":
		return &c.ChecksumSHA512
	case "MD5":
		return &c.ChecksumMD5
	case "XXHASH64":
		return &c.ChecksumXXHASH64
	case "XXHASH3":
		return &c.ChecksumXXHASH3
	case "XXHASH128":
		return &c.ChecksumXXHASH128
	}
	return nil
}
