package s3

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/migrate/versions"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// wantError checks the status and the error code of a response.
func (s *sandbox) wantError(a answer, status int, code string) {
	s.t.Helper()
	if a.status != status || !strings.Contains(a.body, "<Code>"+code+"</Code>") {
		s.t.Errorf("%d %.300s, want %d %s", a.status, a.body, status, code)
	}
}

func copyFrom(key, id string) string {
	if id != "" {
		key += "?versionId=" + id
	}
	return "X-Amz-Copy-Source: " + sandboxBucket + "/" + key
}

func TestS3AndGoClientShareVersions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.setVersioning("Enabled")
		first := s.put("a", "first")
		second, err := s.session.Put(t.Context(), sandboxName("a"), strings.NewReader("second"), 6, client.PutOptions{})
		s.check(err)
		marker, err := s.session.Delete(t.Context(), sandboxName("a"), client.Condition{})
		s.check(err)
		want := []row{{"DeleteMarker", "a", string(marker.VersionID), true}, {"Version", "a", string(second.VersionID), false}, {"Version", "a", first, false}}
		if got := s.listAll("versions"); !slices.Equal(got, want) {
			t.Errorf("%v, want %v", got, want)
		}
		s.wantContent("a", "versionId="+string(second.VersionID), "second")
		for item, err := range s.session.List(t.Context(), reserved.Bucket, client.ListOptions{Prefix: reserved.Versions}) {
			t.Errorf("the gateway stored the record %q (%v)", item.Key, err)
		}
	})
}

func TestWrongVersionIDs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.setVersioning("Enabled")
		s.put("a", "kept")
		s.put("other", "x")
		foreign := s.put("other", "x")
		before := s.listAll("versions")
		for _, id := range []string{foreign, "null", "01BX5ZZKBKACTAV9WEVGEMMVRZ", strings.Repeat("z", 26)} {
			s.wantError(s.do("GET", "a", "versionId="+id, ""), 404, "NoSuchVersion")
			s.wantError(s.do("GET", "a", "tagging&versionId="+id, ""), 404, "NoSuchVersion")
			s.wantError(s.do("DELETE", "a", "tagging&versionId="+id, ""), 404, "NoSuchVersion")
			s.wantError(s.do("PUT", "b", "", "", copyFrom("a", id)), 404, "NoSuchVersion")
			s.must("DELETE", "a", "versionId="+id, "")
		}
		for _, method := range []string{"GET", "DELETE"} {
			s.wantError(s.do(method, "a", "versionId=nonsense", ""), 400, "InvalidArgument")
		}
		if after := s.listAll("versions"); !slices.Equal(after, before) {
			t.Errorf("%v are left of %v", after, before)
		}
	})
}

// Tagging and undeleting store a version again, which must change neither its ETag nor its time.
func TestVersionKeepsETagAndTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.setVersioning("Enabled")
		s.putWithMeta(sandboxName("a"), "native", nil)
		identity := func(query string) string {
			a := s.must("HEAD", "a", query, "")
			return fmt.Sprint(versionOf(a), a.header["Etag"], a.header["Last-Modified"])
		}
		want, id := identity(""), versionOf(s.must("HEAD", "a", "", ""))
		tags := "<Tagging><TagSet>" + tagA + "</TagSet></Tagging>"
		s.day.Add(1)
		s.must("PUT", "a", "tagging", tags)
		marker := versionOf(s.must("DELETE", "a", "", ""))
		s.wantError(s.do("PUT", "a", "tagging&versionId="+marker, tags), 405, "MethodNotAllowed")
		s.must("PUT", "a", "tagging&versionId="+id, strings.Replace(tags, "1", "2", 1))
		if got := identity("versionId=" + id); got != want {
			t.Errorf("after tagging: %s, want %s", got, want)
		}
		s.must("DELETE", "a", "versionId="+marker, "")
		if got := identity(""); got != want {
			t.Errorf("after undeleting: %s, want %s", got, want)
		}
		if a := s.must("GET", "a", "tagging", ""); !strings.Contains(a.body, "<Value>2</Value>") || len(s.listAll("versions")) != 1 {
			t.Errorf("tags %s, versions %v", a.body, s.listAll("versions"))
		}
	})
}

func TestCopyRestoresOlderVersion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		s.setVersioning("Enabled")
		old, newer := s.put("a", "old", "X-Amz-Meta-Colour: blue"), s.put("a", "newer")
		marker := versionOf(s.must("DELETE", "a", "", ""))
		s.wantError(s.do("PUT", "b", "", "", copyFrom("a", marker)), 400, "InvalidRequest")
		s.wantError(s.do("PUT", "b", "", "", copyFrom("a", "")), 404, "NoSuchKey")
		copied := s.must("PUT", "a", "", "", copyFrom("a", old))
		got := s.must("GET", "a", "", "")
		if id := versionOf(copied); id == old || id != versionOf(got) || got.body != "old" || got.header.Get("X-Amz-Meta-Colour") != "blue" {
			t.Errorf("the copy has version %s; GET returns %v %q", id, got.header, got.body)
		}
		s.must("DELETE", "a", "versionId="+old, "")
		s.wantContent("a", "", "old")
		s.wantContent("a", "versionId="+newer, "newer")
	})
}

func TestDeleteObjectsWithManyVersionsOfOneKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		ids := []string{s.put("a", "null")}
		s.setVersioning("Enabled")
		for i := range 50 {
			ids = append(ids, s.put("a", fmt.Sprint(i)))
		}
		kept, body := ids[20], ""
		for _, id := range slices.Backward(ids) {
			if id != kept {
				body += "<Object><Key>a</Key><VersionId>" + id + "</VersionId></Object>"
			}
		}
		if a := s.must("POST", "", "delete", "<Delete>"+body+"</Delete>"); strings.Count(a.body, "<Deleted>") != 50 {
			t.Fatal(a.body)
		}
		if got, want := s.listAll("versions"), []row{{"Version", "a", kept, true}}; !slices.Equal(got, want) {
			t.Errorf("%v, want %v", got, want)
		}
		s.wantContent("a", "", "19")
	})
}

func TestUnmigratedBucketServesOnlyCurrentVersions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSandbox(t)
		id := foci.Version{Time: 1500000000000000000, Nonce: 7}.String()
		s.putWithMeta(sandboxName("a"), "x", []byte(`{"version":"`+id+`","written":1500000000000000000}`))
		s.putWithMeta(reserved.Name(reserved.Versioning, sandboxBucket), "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>", nil)
		if a := s.must("GET", "a", "", ""); a.body != "x" || a.header.Get("Last-Modified") != "Fri, 14 Jul 2017 02:40:00 GMT" {
			t.Errorf("%v %q", a.header, a.body)
		}
		// The migration cannot begin during a restore.
		s.putWithMeta(rights.Restoring, "{}", nil)
		for _, r := range [][3]string{
			{"PUT", "a", ""},
			{"DELETE", "a", ""},
			{"DELETE", "a", "tagging"},
			{"POST", "a", "uploads"},
			{"GET", "a", "versionId=" + id},
			{"DELETE", "a", "versionId=" + id},
			{"GET", "", "versions"},
			{"POST", "", "delete"},
		} {
			s.wantError(s.do(r[0], r[1], r[2], ""), 503, "ServiceUnavailable")
		}
		s.wantContent("a", "", "x")

		// A write begins the migration, and waits for it.
		_, err := s.session.Remove(t.Context(), rights.Restoring)
		s.check(err)
		var migration sync.WaitGroup
		defer migration.Wait()
		migration.Go(func() {
			testwait.True(t, time.Minute, "the migration has begun", func() bool { return s.session.Client().Bucket(sandboxBucket).Migrating })
			if err := (versions.Migrator{Session: s.session}).Bucket(t.Context(), sandboxBucket); err != nil {
				t.Error(err)
			}
		})
		s.must("PUT", "a", "", "y")
		s.wantContent("a", "versionId="+id, "x")
	})
}
