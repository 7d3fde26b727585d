package cli_test

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func TestPolicyCommands(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		t.Chdir(t.TempDir())
		cluster := clitest.StartNodes(t, 1, nil)
		const text = `{"Version": "2012-10-17", "Statement": [
	{"Effect": "Allow", "Action": ["admin:*"]},
	{"Sid": "Own", "Effect": "Allow", "Action": "s3:*", "Resource": ["arn:aws:s3:::home/${aws:username}/*", "arn:aws:s3:::home/${jwt:name}/*"]},
	{"Effect": "Deny", "Action": "s3:Delete*", "Resource": "arn:aws:s3:::home/*/kept"}]}`
		clitest.WriteFile(t, "home.json", []byte("\ufeff"+strings.ReplaceAll(text, "\n", "\r\n")))
		clitest.WriteFile(t, "bad.json", []byte(strings.Replace(text, "Sid", "Sidd", 1)))
		for _, step := range []struct {
			succeeds      bool
			line, pattern string
		}{
			{false, "policy add home bad.json", `line 3, column 3: .*"Sidd"`},
			{false, "policy add backup home.json", "built-in"},
			{false, "policy set backup home.json", "built-in"},
			{false, "policy set home home.json", "no such policy"},
			{false, "user add ann --policy home", "no such policy"},
			{false, "user add ann --policy=", "--policy is empty"},
			{true, "policy add home home.json", `(?s)line 2, column 33: the action "admin:\*".*no provider names the claim "name"`},
			{false, "policy add home home.json", "already exists"},
			{true, "policy show home", `\n  {"Sid": "Own"`},
			{true, "user add ann --policy home", "secret_key"},
			{true, "user ls --json", `"rights":"",.*"policies":\["home"\]`},
			{true, "policy explain GetObject home/ann/a --user ann", `^allowed: s3:GetObject on home/ann/a\ncause: statement 2 \("Own", line 3\) of policy home of user ann\n`},
			{true, "policy explain s3:DeleteObjectVersion home/ann/kept --user ann --json", `"allowed":false,"action":"s3:DeleteObjectVersion".*"number":3`},
			{true, "policy explain s3:ListBucket home/bob/ --user ann", "(?s)^denied: s3:ListBucket on home.*no right"},
			{false, "policy explain GetObjekt home/a --user ann", "not a supported"},
			{false, "policy explain GetObject home/a --user bob", "no such user"},
			{true, "access-key add ann app --policy read-only", "secret_key"},
			{true, "policy explain PutObject home/ann/a --user ann --key-name app", "no policy of the key app"},
			{true, "role add staff --policy home", "^$"},
			{true, "policy explain PutObject home/bo/a --role staff --claim name=bo", "^allowed"},
			{true, "policy explain PutObject home/bo/a --role staff --user ann", "may not assume"},
			{true, "user add bob --rights *=rw", "secret_key"},
			{true, "policy attach home --user bob", `user bob: the rights "\*=rw" are wider`},
			{true, "policy ls", "home +stored +user ann,user bob,role staff\nread-only +built-in +key app of ann"},
			{true, "user set bob --rights music=r --policy read-only", "^$"},
			{true, "policy explain GetObject music/a --user bob", `the rights "music=r" include`},
			{true, "user disable bob", "^$"},
			{true, "user ls", `bob +music=r and policy read-only \(disabled\)`},
			{true, "policy explain GetObject music/a --user bob", "(?s)^denied.*disabled"},
			{true, "user enable bob", "^$"},
			{true, "policy explain ListBuckets --user bob", "^allowed"},
			{false, "policy rm home", "attached to user ann, role staff"},
			{true, "policy detach home --user ann", "^$"},
			{false, "policy detach home --user ann", `"home" is not in the list`},
			{true, "role set staff --policy=", "^$"},
			{true, "policy rm home", "^$"},
		} {
			wantLine(t, step.succeeds, step.line, step.pattern)
		}
		checkPolicies(t, cluster)
	})
}

// checkPolicies needs a cluster without stored policies.
func checkPolicies(t *testing.T, cluster *testcluster.Cluster) {
	wantLine(t, true, "policy check", "no warnings")
	const gap = `{"Statement": {"Effect": "Deny", "Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::data/*"`
	clitest.WriteFile(t, "gap.json", []byte(gap+"}}"))
	wantLine(t, true, "policy add gap gap.json", "line 1, column 15: .*add s3:DeleteObjectVersion")
	clitest.MustRun(t, "bucket", "create", "data")
	if err := catalog.New(usersOf(cluster.Nodes[0]).Session, time.Now).Store(t.Context(), "data", catalog.Policy, []byte(gap+`, "Principal": "*"}}`)); err != nil {
		t.Fatal(err)
	}
	wantLine(t, false, "policy check", "policy gap: line 1, column 15: .*DeleteObjectVersion\nbucket data: line 1, column 15: ")
	wantLine(t, false, "policy check --json", `\{"kind":"bucket","name":"data","line":1,"column":15,"warning":"a request`)

	// An early release has stored this policy without a dialect, so NotAction does not count.
	const early = `{"Statement": {"Effect": "Allow", "Principal": "*", "NotAction": "s3:Put*", "Resource": "arn:aws:s3:::data/*"}}`
	record := foci.Name{Bucket: reserved.Bucket, Key: reserved.Policy + "data"}
	if _, err := usersOf(cluster.Nodes[0]).Session.Put(t.Context(), record, strings.NewReader(early), int64(len(early)), client.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	wantLine(t, false, "policy check", "bucket data: line 1, column 1: .*an earlier release")
}
