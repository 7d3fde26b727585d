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
