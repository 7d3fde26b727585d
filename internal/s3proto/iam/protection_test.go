package iam

import (
	"strings"
	"testing"
)

func TestDropsDenyOf(t *testing.T) {
	const old = `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","NotPrincipal":{"AWS":["ann","bob"]},"Action":["s3:ListBucket","s3:ListBucketVersions"],
		"Resource":"arn:aws:s3:::b","Condition":{"StringEquals":{"s3:prefix":"${aws:username}"},"Bool":{"aws:SecureTransport":"false"}}}]}`
	for _, c := range []struct {
		from, to string
		drops    bool
	}{
		{`"Effect"`, `"Sid":"renamed","Effect"`, false},
		{`"s3:ListBucket","s3:ListBucketVersions"`, `"s3:listbucketversions","s3:ListBucket"`, false},
		{`"ann","bob"`, `"ann"`, false},
		{`,"Bool":{"aws:SecureTransport":"false"}`, "", false},
		{`"ann","bob"`, `"ann","bob","eve"`, true},
		{`"NotPrincipal"`, `"Principal"`, true},
		{`"s3:ListBucket",`, "", true},
		{`"Resource"`, `"NotResource"`, true},
		{`"false"`, `"true"`, true},
		{`"StringEquals"`, `"StringNotEquals"`, true},
		{"2012-10-17", "2008-10-17", true}, // The variable becomes literal text.
	} {
		next, err := ParsePolicy("b", []byte(strings.Replace(old, c.from, c.to, 1)))
		if err != nil {
			t.Fatalf("%s: %v", c.to, err)
		}
		if got := next.DropsDenyOf(LoadPolicy("b", []byte(old), Dialect)); got != c.drops {
			t.Errorf("replacing %s with %s drops the Deny: %t, want %t", c.from, c.to, got, c.drops)
		}
	}
}

func FuzzSplitMeta(f *testing.F) {
	f.Add(Dialect)
	f.Add(Author{User: "ann", Ranks: AllLimited + " 1,3"}.Meta(Dialect))
	f.Fuzz(func(t *testing.T, meta string) {
		dialect, a := SplitMeta(meta)
		if again, b := SplitMeta(a.Meta(dialect)); again != dialect || a != b {
			t.Errorf("%q and %+v came back as %q and %+v", dialect, a, again, b)
		}
	})
}
