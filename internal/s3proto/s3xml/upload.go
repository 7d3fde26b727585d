package s3xml

import "encoding/xml"

// UploadInitiated is the response to CreateMultipartUpload.
type UploadInitiated struct {
	XMLName  xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ InitiateMultipartUploadResult"`
	Bucket   string
	Key      string
	UploadID string `xml:"UploadId"`
}

// Completed is the response to CompleteMultipartUpload.
type Completed struct {
	XMLName  xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CompleteMultipartUploadResult"`
	Location string
	Bucket   string
	Key      string
	ETag     string
	Checksums
}

// Parts is the response to ListParts.
type Parts struct {
	XMLName              xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListPartsResult"`
	Bucket               string
	Key                  string
	UploadID             string `xml:"UploadId"`
	Initiator            Owner
	Owner                Owner
	StorageClass         string
	PartNumberMarker     int
	NextPartNumberMarker int
	MaxParts             int
	IsTruncated          bool
	ChecksumAlgorithm    string       `xml:",omitempty"`
	ChecksumType         string       `xml:",omitempty"`
	Parts                []StoredPart `xml:"Part"`
}

// StoredPart is one part in [Parts].
type StoredPart struct {
	PartNumber   int
	LastModified Time
	ETag         string
	Size         int64
	Checksums
}

// Uploads is the response to ListMultipartUploads.
type Uploads struct {
	XMLName            xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListMultipartUploadsResult"`
	Bucket             string
	KeyMarker          string
	UploadIDMarker     string `xml:"UploadIdMarker"`
	NextKeyMarker      string
	NextUploadIDMarker string `xml:"NextUploadIdMarker"`
	Prefix             string
	Delimiter          string `xml:",omitempty"`
	EncodingType       string `xml:",omitempty"`
	MaxUploads         int
	IsTruncated        bool
	Uploads            []OpenUpload `xml:"Upload"`
	CommonPrefixes     []Prefix
}

// OpenUpload is one upload in [Uploads].
type OpenUpload struct {
	Key          string
	UploadID     string `xml:"UploadId"`
	Initiator    Owner
	Owner        Owner
	StorageClass string
	Initiated    Time

	ChecksumAlgorithm string `xml:",omitempty"`
	ChecksumType      string `xml:",omitempty"`
}

// Posted is the response to a form upload that asks for status 201. As in AWS, it has no namespace.
type Posted struct {
	XMLName  xml.Name `xml:"PostResponse"`
	Location string
	Bucket   string
	Key      string
	ETag     string
}
