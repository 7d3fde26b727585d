package s3xml

import (
	"bytes"
	"encoding/xml"
	"reflect"
	"strings"
	"testing"
)

const (
	encryptionStart = "<ServerSideEncryptionConfiguration>"
	encryptionEnd   = "</ServerSideEncryptionConfiguration>"
	kmsDefault      = "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>a</KMSMasterKeyID></ApplyServerSideEncryptionByDefault>"
)

func TestInvalidEncryptionRules(t *testing.T) {
	for rules, want := range map[string]string{
		"":        "exactly one <Rule>",
		"<Rule/>": "is empty",
		strings.Repeat("<Rule>"+kmsDefault+"</Rule>", 2):                                                     "exactly one <Rule>",
		"<Rule>" + kmsDefault + kmsDefault + "</Rule>":                                                       "more than one",
		"<Rule>" + strings.ReplaceAll(kmsDefault, "KeyID", "KeyId") + "</Rule>":                              "not allowed",
		"<Rule>" + strings.ReplaceAll(kmsDefault, "aws:kms", "aws:kms:dsse") + "</Rule>":                     "NotImplemented",
		"<Rule><BucketKeyEnabled>1</BucketKeyEnabled></Rule>":                                                "true or false",
		"<Rule><BlockedEncryptionTypes><EncryptionType>KMS</EncryptionType></BlockedEncryptionTypes></Rule>": "NONE or SSE-C",
	} {
		if _, err := ReadEncryption(strings.NewReader(encryptionStart + rules + encryptionEnd)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", rules, err, want)
		}
	}
}

// An accepted rule survives GetBucketEncryption and another PutBucketEncryption.
func FuzzEncryption(f *testing.F) {
	f.Add(encryptionStart + "<Rule>" + kmsDefault + "<BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes></Rule>" + encryptionEnd)
	f.Fuzz(func(t *testing.T, text string) {
		rule, err := ReadEncryption(strings.NewReader(text))
		if err != nil {
			return
		}
		b, err := xml.Marshal(&Encryption{Rule: rule})
		if err != nil {
			t.Fatal(err)
		}
		if again, err := ReadEncryption(bytes.NewReader(b)); err != nil || !reflect.DeepEqual(again, rule) {
			t.Errorf("%s: got %+v, %v", b, again, err)
		}
	})
}
