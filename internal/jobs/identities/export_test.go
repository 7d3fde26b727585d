package identities

import (
	"archive/zip"
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/s3proto/iam"
)

// sampleFiles returns the files of a small export.
func sampleFiles() map[string]string {
	return map[string]string{
		"policies.json": `{"www":{"Statement":[{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::www/*"]}]},
			"careful":{"Statement":[{"Effect":"Deny","Action":["s3:DeleteObject"],"Resource":["arn:aws:s3:::*"]}]}}`,
		"users.json":  `{"ann":{"secretKey":"ann's secret","status":"enabled"},"bob":{"secretKey":"bob's secret","status":"enabled"}}`,
		"groups.json": `{"staff":{"status":"enabled","members":["ann"]}}`,
		"svcaccts.json": `{"ANNKEY":{"parent":"ann","secretKey":"key's secret","status":"on","expiration":"1970-01-01T00:00:00Z","claims":{},
			"sessionPolicy":{"Statement":[{"Effect":"Allow","Action":["s3:GetObject"],"Resource":["arn:aws:s3:::*"]}]}}}`,
		"user_mappings.json":    `{"ann":{"policy":"www"},"bob":{"policy":"removed,www"}}`,
		"group_mappings.json":   `{"staff":{"policy":"careful"}}`,
		"stsuser_mappings.json": `{}`,
	}
}

func archiveOf(files map[string]string) []byte {
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	for name, text := range files {
		f, _ := w.CreateHeader(&zip.FileHeader{Name: "iam-assets/" + name}) // A buffer accepts every write.
		_, _ = f.Write([]byte(text))
	}
	_ = w.Close()
	return archive.Bytes()
}

func TestParseRefusesIncompleteExports(t *testing.T) {
	t.Parallel()
	for name := range sampleFiles() {
		files := sampleFiles()
		delete(files, name)
		if _, err := Parse(archiveOf(files)); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("without %s, the error is %v", name, err)
		}
		files[name] = `{"ann":12345678}`
		if _, err := Parse(archiveOf(files)); err == nil || strings.Contains(err.Error(), "12345678") {
			t.Errorf("with a malformed %s, the error is %v", name, err)
		}
	}
}

// MinIO lets the first two service accounts act as their parent, and refuses all requests of the third.
func TestEmptyInlinePolicies(t *testing.T) {
	t.Parallel()
	embedded := func(policy string) string {
		return fmt.Sprintf(`{"claims":{"sa-policy":"embedded-policy","sessionPolicy-extracted":%q},"sessionPolicy":%s}`, policy, policy)
	}
	for _, c := range []struct {
		account  string
		inherits bool
	}{
		{`{"claims":{"sa-policy":"inherited-policy"},"sessionPolicy":null}`, true},
		{embedded(`{"Version":"","Statement":null}`), true},
		{embedded(`{"Version":"2012-10-17","Statement":[]}`), false},
		{`{"claims":{"sa-policy":"embedded-policy"},"sessionPolicy":null}`, false}, // The export lacks the policy.
	} {
		files := sampleFiles()
		files["svcaccts.json"] = `{"KEY":` + c.account + `}`
		e, err := Parse(archiveOf(files))
		if err != nil {
			t.Fatal(err)
		}
		if k := e.keys["KEY"]; k.inherits() != c.inherits {
			t.Errorf("%s: inherits is %v, want %v", c.account, !c.inherits, c.inherits)
		}
	}
}

// Every policy of an export that can be parsed becomes a valid policy, which allows nothing unless the original has an Allow.
// The input is either the whole archive, or replaces one file, because the checksums of an archive stop most mutations.
func FuzzParse(f *testing.F) {
	f.Add("", archiveOf(sampleFiles()))
	for name, text := range sampleFiles() {
		f.Add(name, []byte(text))
	}
	f.Add("policies.json", []byte(`{"a":{"Statement":[{"Effect":"Deny","NotAction":"s3:Get*","NotResource":["arn:aws:s3:::a?/${aws:userid}"],
		"Condition":{"StringLike":{"s3:prefix":["a"],"s3:ExistingObjectTag/a":"b"},"Bool":{"aws:SecureTransport":[false]}}}]}}`))
	f.Fuzz(func(t *testing.T, name string, data []byte) {
		if files := sampleFiles(); files[name] != "" {
			files[name] = string(data)
			data = archiveOf(files)
		}
		e, err := Parse(data)
		if err != nil {
			return
		}
		check := func(d document, isInline bool) {
			p := translate(d, isInline, nil)
			if _, _, err := iam.ParseIdentityPolicy(p.text); err != nil || p.lostDeny && !p.compiled.HasDeny() {
				t.Errorf("%s became %s (%v)", d.Statement, p.text, err)
			}
			if len(p.allows) == 0 && (iam.Attachments{{Policy: p.compiled}}).HasAllow() {
				t.Errorf("%s has no Allow, and became %s", d.Statement, p.text)
			}
			if again := translate(d, isInline, nil); !bytes.Equal(again.text, p.text) {
				t.Errorf("%s became %s and then %s", d.Statement, p.text, again.text)
			}
		}
		for _, d := range e.policies {
			check(d, false)
		}
		for _, k := range e.keys {
			check(k.SessionPolicy, true)
		}
	})
}
