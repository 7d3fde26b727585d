package s3

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func sandboxName(key string) foci.Name { return foci.Name{Bucket: sandboxBucket, Key: key} }

// putWithMeta stores an object as a program that uses the Go client does.
func (s *sandbox) putWithMeta(n foci.Name, body string, meta []byte) {
	s.t.Helper()
	_, err := s.session.Put(s.server.running, n, strings.NewReader(body), int64(len(body)), client.PutOptions{Meta: client.Meta(meta)})
	s.check(err)
}

// Tagging stores an object's age in its metadata. That age must not apply to another object
// that has the same metadata.
func TestExpirationIgnoresAgeInCopiedMetadata(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.put("old", "x")
		s.must("PUT", "", "lifecycle", oneRule("<Expiration><Days>5</Days></Expiration>"))
		s.day.Add(10)
		s.must("PUT", "old", "tagging", "<Tagging><TagSet>"+tagA+"</TagSet></Tagging>")
		info, err := s.session.Stat(t.Context(), sandboxName("old"))
		s.check(err)
		s.putWithMeta(sandboxName("copy"), "x", info.Meta)
		s.putWithMeta(sandboxName("tagged copy"), "x", info.Meta)
		s.must("DELETE", "tagged copy", "tagging", "")
		s.putWithMeta(sandboxName("own metadata"), "x", []byte(`{"written":1578700000}`))

		s.runRulesAfter(1)
		for _, key := range []string{"copy", "tagged copy", "own metadata"} {
			s.wantContent(key, "", "x")
		}
		if a := s.do("GET", "old", "", ""); a.status != 404 {
			t.Errorf("the original returns %d, want 404", a.status)
		}
		s.runRulesAfter(5)
		if left := s.listAll("prefix"); len(left) > 0 {
			t.Errorf("%v did not expire", left)
		}
	})
}

// A copy by foci cp or foci mv is the newest version of its key, however old its source is.
func TestNativeCopyIsANewVersion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.setVersioning("Enabled")
		s.put("source", "copied")
		s.must("DELETE", "source", "tagging", "")
		s.put("target", "x")
		s.put("target", "x")
		s.day.Add(10)
		_, err := transfer.ForSession(s.session).Copy(t.Context(), sandboxName("source"), sandboxName("target"))
		s.check(err)
		id := versionOf(s.must("HEAD", "target", "", ""))
		(&listQuery{call: listVersionsCall, limit: 1}).verify(s, s.listAll("versions"))

		s.put("target", "x")
		s.must("PUT", "", "lifecycle", oneRule(expireNoncurrent))
		s.runRulesAfter(1)
		s.wantContent("target", "versionId="+id, "copied")
	})
}
