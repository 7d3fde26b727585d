package cli_test

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/operate/bulk"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testserver"
)

// issueCredential writes the file NAME.credential, and returns the flag that selects it.
func issueCredential(t *testing.T, c *testserver.Cluster, name, rights string) string {
	t.Helper()
	runLine(t, "client-credential "+name+" --key "+c.Dir(0)+"/"+credential.KeyFile+" --rights "+rights+" --out "+name+".credential")
	return " --credential " + name + ".credential"
}

func TestReplacedObjectKeepsItsEncryption(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clitest.StartServers(t, 1)
		t.Chdir(t.TempDir())
		makeFiles(t, "old", "dir/a")
		clitest.WriteFile(t, "large", make([]byte, foci.MaxPayload+1))
		runLine(t, "bucket create versioned")
		runLine(t, "bucket set versioned --versioning enabled")
		writeOnly := issueCredential(t, c, "uploader", "docs=w")
		for _, bucket := range []string{"docs", "versioned"} {
			lines := []string{
				"put B/to/a dir/a", "put B/to/a large", "cp dir/a foci://B/to/", "cp - foci://B/to/a", "cp -r dir foci://B/to", "sync dir foci://B/to",
				"cp foci://B/from/a foci://B/to/a", "sync foci://B/from foci://B/to", "mv B/from/a B/to/a",
			}
			if bucket == "docs" {
				lines = append(lines, "put B/to/a dir/a"+writeOnly)
			}
			runLine(t, "put "+bucket+"/from/a dir/a")
			for _, line := range lines {
				line = strings.ReplaceAll(line, "B/", bucket+"/")
				runLine(t, "put --encrypt=payroll "+bucket+"/to/a old")
				runLine(t, line)
				if out, _ := runLine(t, "stat "+bucket+"/to/a"); !strings.Contains(out, "master key payroll") {
					t.Errorf("after foci %s:\n%s", line, out)
				}
			}
		}
		runLine(t, "put docs/log old")
		runLine(t, "append --encrypt docs/log old")
		runLine(t, "put docs/log old")
		wantStat(t, "docs/log", `"encryption":{"key":"default"}`)

		s := c.Client().Session(client.SessionOptions{Encryption: client.Encryption{Customer: true}})
		if _, err := s.Put(t.Context(), foci.Name{Bucket: "docs", Key: "sealed"}, strings.NewReader("x"), 1, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		wantRefused(t, "put docs/sealed old", command.StatusFailed, "SSE-C")

		for _, line := range []string{"put docs/sealed old", "cp old foci://docs/log", "sync dir foci://docs/to"} {
			runLine(t, line+" --no-encrypt")
		}
		for _, key := range []string{"docs/sealed", "docs/log", "docs/to/a"} {
			if out, _ := runLine(t, "stat "+key); strings.Contains(out, "encryption") {
				t.Errorf("after --no-encrypt:\n%s", out)
			}
		}
		wantRefused(t, "put docs/a old --no-encrypt --encrypt", command.StatusUsage, "cannot be combined")
		wantRefused(t, "cp foci://docs/log foci://docs/b --no-encrypt", command.StatusUsage, "uploads")
		runLine(t, "bucket set docs --encrypt")
		wantRefused(t, "put docs/a old --no-encrypt", command.StatusFailed, "encrypts all new data")
	})
}

func TestSyncEncryptsPlainCopyOfEncryptedSource(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		t.Chdir(t.TempDir())
		makeFiles(t, "small")
		clitest.WriteFile(t, "large", make([]byte, foci.MaxPayload+1))
		runLine(t, "bucket create docs")
		runLine(t, "bucket set docs --versioning enabled")
		for _, file := range []string{"small", "large"} {
			from, to := "docs/from-"+file, "docs/to-"+file
			wantEncrypted := func(line, key string) {
				t.Helper()
				runLine(t, line)
				if out, _ := runLine(t, "stat "+key); !strings.Contains(out, "master key payroll") {
					t.Errorf("after foci %s:\n%s", line, out)
				}
				wantCounts(t, line, transfer.Summary{Same: 1})
			}
			runLine(t, "put "+to+"/a "+file)
			version, _ := runLine(t, "put --encrypt=payroll "+from+"/a "+file)
			wantEncrypted("sync foci://"+from+" foci://"+to, to+"/a")

			runLine(t, "put --no-encrypt "+from+"/a "+file)
			wantCounts(t, "sync foci://"+from+" foci://"+to, transfer.Summary{Same: 1})
			wantEncrypted("sync foci://"+from+" foci://"+from+" --at "+strings.TrimSpace(version), from+"/a")
		}
	})
}

func TestCopiesKeepTagsAndPrivacy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startSession(t, 1)
		t.Chdir(t.TempDir())
		makeFiles(t, "file")
		store := func(key string, a objmeta.Attributes) {
			t.Helper()
			if _, err := s.Put(t.Context(), foci.Name{Bucket: "docs", Key: key}, strings.NewReader("x"), 1, client.PutOptions{Meta: a.Encode}); err != nil {
				t.Fatal(err)
			}
		}
		attributes := func(key string) *objmeta.Attributes {
			t.Helper()
			info, err := s.Stat(t.Context(), foci.Name{Bucket: "docs", Key: key})
			if err != nil {
				t.Fatal(err)
			}
			return objmeta.Of(&info)
		}
		store("source", objmeta.Attributes{
			Tags: "class=secret", ACL: "READ=anna", CacheControl: "private", Metadata: map[string]string{"old": "1", "mode": "100600"},
			Content: objmeta.Content{Size: new(int64(1)), MD5: []byte("0123456789abcdef")},
		})
		runLine(t, "cp foci://docs/source foci://docs/copy --meta new=2")
		a := attributes("copy")
		if a.Tags != "class=secret" || a.ACL != iam.Private || a.CacheControl != "private" || a.MD5 == nil ||
			len(a.Metadata) != 2 || a.Metadata["new"] != "2" || a.Metadata["mode"] != "100600" {
			t.Errorf("the copy has %+v", a)
		}

		// An object without an ACL can inherit the grants of its bucket.
		store("from/a", objmeta.Attributes{Tags: "a=b"})
		for _, line := range []string{"put docs/to/a file", "cp file foci://docs/to/a", "sync foci://docs/from foci://docs/to"} {
			store("to/a", objmeta.Attributes{ACL: "READ=anna"})
			runLine(t, line)
			if acl := attributes("to/a").ACL; acl != iam.Private {
				t.Errorf("after foci %s, the ACL is %q", line, acl)
			}
		}
		wantCounts(t, "sync foci://docs/from foci://docs/to", transfer.Summary{Same: 1})
	})
}

// The console returns a folder to an earlier time with the change that this test applies.
func TestRewindKeepsTheEncryption(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clitest.StartServers(t, 1)
		t.Chdir(t.TempDir())
		makeFiles(t, "old", "new")
		runLine(t, "bucket create docs")
		runLine(t, "bucket set docs --versioning enabled")
		runLine(t, "put docs/a old")
		bubble.Sleep(time.Second)
		change := bulk.Change{Action: bulk.Restore, Name: foci.Name{Bucket: "docs", Key: "a"}, Copy: client.CopyOptions{At: time.Now()}}
		bubble.Sleep(time.Second)
		runLine(t, "put --encrypt=payroll docs/a new")
		if err := change.Apply(t.Context(), c.Client().Session(client.SessionOptions{})); err != nil {
			t.Fatal(err)
		}
		wantStat(t, "docs/a", `"encryption":{"key":"payroll"}`)
	})
}
