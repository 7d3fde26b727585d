package cli_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestObjectCommandsHonorADenyForEveryone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clitest.StartServers(t, 1)
		t.Chdir(t.TempDir())
		makeFiles(t, "dir/new")
		runLine(t, "bucket create docs --object-lock")
		for _, key := range []string{"docs/free", "docs/kept/a", "docs/kept/removed", "docs/frozen/new", "docs/secret/a", "docs/z", "hidden/a"} {
			runLine(t, "cp - foci://"+key)
		}
		runLine(t, "rm docs/kept/removed")
		buckets := catalog.New(c.Client().Session(client.SessionOptions{}), time.Now)
		for bucket, statements := range map[string]string{
			"docs": `{"Sid": "Archive", "Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject*", "Resource": "arn:aws:s3:::docs/kept/*"},
				{"Effect": "Deny", "Principal": {"AWS": "*"}, "Action": "s3:Put*", "Resource": "arn:aws:s3:::docs/frozen/*"},
				{"Effect": "Deny", "Principal": "*", "Action": "s3:Get*", "Resource": "arn:aws:s3:::docs/secret/*"},
				{"Effect": "Deny", "Principal": {"AWS": "anna"}, "Action": "s3:*", "Resource": "arn:aws:s3:::docs/*"},
				{"Effect": "Deny", "NotPrincipal": {"AWS": "anna"}, "Action": "s3:*", "Resource": "arn:aws:s3:::docs/*"},
				{"Effect": "Deny", "Principal": "*", "Action": "s3:*", "NotResource": "arn:aws:s3:::docs/${aws:username}/*"},
				{"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::docs/*", "Condition": {"Null": {"aws:Referer": "true"}}}`,
			"hidden": `{"Effect": "Deny", "Principal": "*", "Action": "s3:List*", "Resource": "arn:aws:s3:::hidden"},
				{"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::hidden/*"}`,
		} {
			if err := buckets.Store(t.Context(), bucket, catalog.Policy, []byte(`{"Version": "2012-10-17", "Statement": [`+statements+`]}`)); err != nil {
				t.Fatal(err)
			}
		}
		id, _ := runLine(t, "history docs/kept/a")
		id = strings.Fields(id)[0]
		cron := issueCredential(t, c, "cron", "docs=rw,hidden=rw")
		for _, line := range []string{
			"rm docs/kept/a", "rm docs/free docs/kept/a", "rm docs/kept/a --version " + id, "rm -r docs/kept --yes", "rm -r --versions docs/kept --yes",
			"undelete docs/kept/removed", "undelete -r docs/kept", "mv docs/kept/a docs/moved", "mv -r docs/kept docs/moved",
			"sync foci://docs/frozen foci://docs/kept --delete --exclude new", "sync dir foci://docs/frozen --dry-run",

			"put docs/frozen/new", "append docs/frozen/new", "update docs/frozen/new -- cat", "cp - foci://docs/frozen/new", "cp -r dir foci://docs/frozen",
			"sync dir foci://docs/frozen", "mv docs/free docs/frozen/new", "retention docs/frozen/new --legal-hold on",

			"get docs/secret/a", "get docs/secret/a --at now", "stat docs/secret/a", "cp foci://docs/secret/a -", "cp foci://docs/secret/a file", "share docs/secret/a",
			"cp foci://docs/secret/a foci://docs/copy", "sync foci://docs/secret down", "retention docs/secret/a", "update docs/secret/a -- cat",

			"ls hidden", "ls --versions hidden", "du hidden", "history hidden/a", "cp -r foci://hidden down", "sync dir foci://hidden",
		} {
			verb, rest, _ := strings.Cut(line, " ")
			wantRefused(t, verb+cron+" "+rest, command.StatusFailed, "policy denies")
		}
		wantRefused(t, "rm docs/kept/a", command.StatusFailed, `statement 1 ("Archive")`) // An administrator is refused too.
		wantRefused(t, "rm hidden/a"+issueCredential(t, c, "uploader", "hidden=w"), command.StatusFailed, "policy denies")
		wantKeys(t, "-r docs", "free frozen/new kept/a secret/a z")

		// A command for many objects still changes the other objects.
		wantRefused(t, "sync dir foci://docs --delete --exclude secret"+cron, command.StatusFailed, "policy denies")
		wantKeys(t, "-r docs", "kept/a new secret/a")
		wantRefused(t, "rm -r docs --yes"+cron, command.StatusFailed, "policy denies")
		wantKeys(t, "-r docs", "kept/a")
	})
}

// The lookups before a write must not need more nodes than the write itself.
func TestSafeguardsWorkWithoutAQuorum(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clitest.StartServers(t, 3)
		runLine(t, "bucket create docs --replicas 3")
		c.Settle()
		runLine(t, "put docs/a --encrypt --ack all")
		const policy = `{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::docs/*"}}`
		buckets := catalog.New(c.Client().Session(client.SessionOptions{Ack: foci.All}), time.Now)
		if err := errors.Join(buckets.Store(t.Context(), "docs", catalog.Policy, []byte(policy)), c.Stop(1), c.Stop(2)); err != nil {
			t.Fatal(err)
		}
		wantRefused(t, "rm docs/a", command.StatusFailed, "policy denies")
		wantRefused(t, "rm docs/a --ack one", command.StatusFailed, "policy denies")
		wantRefused(t, "put docs/a", command.StatusFailed, "put docs/a: ")
		runLine(t, "put docs/a --ack one")
		clitest.WantOutput(t, true, "master key default", "stat", "docs/a", "--read", "one")
	})
}
