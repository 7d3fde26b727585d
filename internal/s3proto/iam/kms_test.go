package iam

import (
	"strings"
	"testing"
)

func FuzzMasterKeyName(f *testing.F) {
	for _, id := range []string{"", "a", "alias/", "alias/a", "alias/aws/s3", "arn:aws:kms:r:1:key/a", "arn:aws:s3:::key/a"} {
		f.Add(id)
	}
	f.Fuzz(func(t *testing.T, id string) {
		name := MasterKeyName(id)
		if name != id && (name == "" || !strings.HasSuffix(id, "/"+name) && !strings.HasSuffix(id, "alias/aws/s3")) {
			t.Errorf("the ID %q selects the key %q", id, name)
		}
	})
}

func TestWildcardDenyCoversEverySpellingOfAKey(t *testing.T) {
	for _, pattern := range []string{`"*:key/a"`, `"*/a"`, `"arn:aws:kms:*:key/a"`, `"arn:aws:kms:*:*:*/a"`} {
		p, err := ParsePolicy(bucket, when("StringLike", kmsKeyID, pattern).apply("Deny"))
		if err != nil {
			t.Fatal(err)
		}
		for id, want := range map[string]Decision{"a": Denied, "alias/a": Denied, "arn:aws:kms:r:1:key/a": Denied, "alias/b": NoMatch} {
			if got := p.Decide(putWith(id)); got != want {
				t.Errorf("pattern %s, ID %s: decision %d, want %d", pattern, id, got, want)
			}
		}
	}
}
