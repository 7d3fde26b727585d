package s3xml

import (
	"encoding/xml"
	"io"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// The encryption methods of S3.
const (
	AES256    = "AES256"
	KMS       = "aws:kms"
	DualLayer = "aws:kms:dsse"
)

const customerType = "SSE-C"

// Encryption is the response to GetBucketEncryption.
type Encryption struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ServerSideEncryptionConfiguration"`
	Rule    EncryptionRule
}

// EncryptionRule is the encryption configuration of a bucket.
type EncryptionRule struct {
	Default          *DefaultEncryption `xml:"ApplyServerSideEncryptionByDefault"`
	BucketKeyEnabled bool
	Blocked          *BlockedEncryption `xml:"BlockedEncryptionTypes"`
}

// DefaultEncryption is the encryption of objects whose request chooses none.
type DefaultEncryption struct {
	SSEAlgorithm   string
	KMSMasterKeyID string `xml:",omitempty"`
}

// BlockedEncryption lists the types of encryption that a bucket refuses for new objects.
type BlockedEncryption struct{ EncryptionType []string }

// BlocksCustomerKeys reports whether the rule refuses new SSE-C objects.
func (r *EncryptionRule) BlocksCustomerKeys() bool {
	return r.Blocked != nil && slices.Contains(r.Blocked.EncryptionType, customerType)
}

var encryptionSchema = schema{
	"Rule":                               {"ApplyServerSideEncryptionByDefault", "BucketKeyEnabled", "BlockedEncryptionTypes"},
	"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm", "KMSMasterKeyID"},
	"BlockedEncryptionTypes":             {"EncryptionType*"},
}

// ReadEncryption reads the body of PutBucketEncryption.
func ReadEncryption(r io.Reader) (EncryptionRule, error) {
	const root = "ServerSideEncryptionConfiguration"
	oneRule := s3err.MalformedXML.With("<%s> must have exactly one <Rule>", root)
	var rule *element
	err := read(r, root, func(x *xml.Decoder, start *xml.StartElement) error {
		switch {
		case start.Name.Local != "Rule":
			return errElement(start.Name, root)
		case rule != nil:
			return oneRule
		}
		rule = new(element)
		if err := x.DecodeElement(rule, start); err != nil {
			return err
		}
		return encryptionSchema.check(rule)
	})
	switch {
	case err != nil:
		return EncryptionRule{}, err
	case rule == nil:
		return EncryptionRule{}, oneRule
	}
	return encryptionRule(rule)
}

func encryptionRule(e *element) (r EncryptionRule, err error) {
	if enabled := e.child("BucketKeyEnabled"); enabled != nil {
		value := strings.ToLower(strings.TrimSpace(enabled.Text))
		if r.BucketKeyEnabled = value == "true"; !r.BucketKeyEnabled && value != "false" {
			return r, s3err.MalformedXML.With("<BucketKeyEnabled> must hold true or false")
		}
	}
	if blocked := e.child("BlockedEncryptionTypes"); blocked != nil {
		r.Blocked = new(BlockedEncryption)
		for _, kind := range blocked.Children {
			if kind.Text != "NONE" && kind.Text != customerType || kind.Text != blocked.Children[0].Text {
				return r, s3err.MalformedXML.With("<EncryptionType> must hold either NONE or %s", customerType)
			}
			r.Blocked.EncryptionType = []string{kind.Text}
		}
	}
	if d := e.child("ApplyServerSideEncryptionByDefault"); d != nil {
		r.Default = &DefaultEncryption{SSEAlgorithm: d.child("SSEAlgorithm").text(), KMSMasterKeyID: d.child("KMSMasterKeyID").text()}
		return r, r.Default.check()
	}
	if len(e.Children) == 0 {
		return r, s3err.MalformedXML.With("<Rule> is empty; add <ApplyServerSideEncryptionByDefault>")
	}
	return r, nil
}

func (d *DefaultEncryption) check() error {
	switch {
	case d.SSEAlgorithm == DualLayer:
		return s3err.NotImplemented("dual-layer encryption (" + DualLayer + ")")
	case d.SSEAlgorithm != AES256 && d.SSEAlgorithm != KMS:
		return s3err.MalformedXML.With("<SSEAlgorithm> must hold %s or %s, not %q", AES256, KMS, foci.Clip(d.SSEAlgorithm))
	case d.SSEAlgorithm == AES256 && d.KMSMasterKeyID != "":
		return s3err.InvalidArgument.With("a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or aws:kms:dsse").About("ArgumentName", "ApplyServerSideEncryptionByDefault")
	}
	return nil
}
