package sts

import (
	"net/url"
	"strings"
	"testing"
)

// FuzzCall checks that an accepted call has lost neither its policy nor its role.
func FuzzCall(f *testing.F) {
	f.Add("", "Action=AssumeRole&Version=2011-06-15&RoleArn=arn:aws:iam::1:role/a/b&DurationSeconds=900&Policy=%7B%7D&Tags=")
	f.Add("Action=AssumeRoleWithWebIdentity&Policy=a", "WebIdentityToken=a.b.c%0A&RoleArn=arn:minio:iam:::role/self")
	f.Add("Action=GetCallerIdentity&X-Amz-Signature=a", "Policy=a&%zz")
	f.Fuzz(func(t *testing.T, rawQuery, body string) {
		query, _ := url.ParseQuery(rawQuery)
		q := &Call{Body: []byte(body)}
		if q.parse(query) != nil {
			return
		}
		form, _ := url.ParseQuery(body)
		if string(q.policy) != query.Get("Policy")+form.Get("Policy") {
			t.Errorf("the policy is %q", q.policy)
		}
		if arn := query.Get("RoleArn") + form.Get("RoleArn"); q.role == "" && arn != "" && arn != placeholderARN && !strings.HasSuffix(arn, "/self") {
			t.Errorf("%q stands for the caller", arn)
		}
	})
}
