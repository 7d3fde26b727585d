package reserved

import (
	"encoding/json"
	"testing"
)

func TestDescribeIdentityPolicies(t *testing.T) {
	for _, c := range []struct{ key, payload, want string }{
		{IdentityPolicies + "a", `{"text":"{}","actions":["s3:GetObject"]}`, `identity-policy.set {"name":"a","text":"{}"}`},
		{Roles + "b", `{"name":{"restricted":"b"},"rights":"","policies":["a"]}`, `role.set {"name":"b","rights":"","policies":["a"]}`},
	} {
		action, detail, _ := DescribeAccess(c.key, []byte(c.payload), false)
		text, err := json.Marshal(detail)
		if got := action + " " + string(text); err != nil || got != c.want {
			t.Errorf("got %s, %v; want %s", got, err, c.want)
		}
	}
}
