package held_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/testserver"
)

func (s *site) emptyDocs() {
	for _, key := range []string{"open/a", "secret/a", "shared"} {
		s.do("DELETE", "docs/"+key, "")
	}
}

func TestExistingBucketKeepsItsSettings(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := start(t, testserver.Config{})
		s.fillDocs()
		dir := s.backUp()
		s.do("DELETE", "docs?policy=", "")
		s.do("DELETE", "docs?lifecycle=", "")
		s.emptyDocs()
		for range 2 {
			must(t, s.restorePart(dir, backup.Request{}))
			s.want(403, anonymous, "docs/shared")
			s.wantHeld("object-acls/docs")
		}
		s.confirm(held.Choice{})
		must(t, s.restorePart(dir, backup.Request{}))
		s.wantHeld("")
		s.want(200, anonymous, "docs/shared")
		s.want(403, anonymous, "docs/open/a")
		s.want(404, s.admin, "docs?lifecycle=")
	})
}

func TestNewBucketGetsItsGrantsAfterTheConfirmation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := start(t, testserver.Config{})
		ann := s.fillDocs()
		dir := s.backUp()
		s.emptyDocs()
		s.do("DELETE", "docs", "")

		// The first run ends after it has created the bucket, and before the bucket has its policy.
		errCut := foci.Errorf(foci.Denied, "cut")
		cutting := readHook{repo.Directory(dir), func() error {
			if exists, _ := s.session.BucketExists(t.Context(), "docs"); exists {
				return errCut
			}
			return nil
		}}
		q := backup.Request{Selection: backup.Selection{Bucket: "docs"}}
		if _, err := backup.RestorePart(t.Context(), s.client, open(t, cutting), q, backup.Options{}); !errors.Is(err, errCut) {
			t.Fatal(err)
		}
		must(t, s.restorePart(dir, backup.Request{}))
		s.want(403, ann, "docs/secret/a")
		s.want(403, anonymous, "docs/open/a")
		s.want(403, anonymous, "docs/shared")
		s.want(404, s.admin, "docs?lifecycle=")
		s.wantHeld("policy/docs ownership/docs lifecycle/docs")

		s.do("DELETE", "docs?policy=", "") // A confirmation does not undo a later change.
		s.confirm(held.Choice{Skip: []string{"lifecycle/docs"}})
		s.want(403, anonymous, "docs/open/a")
		s.want(200, anonymous, "docs/shared")

		s.emptyDocs() // The held rule must not pass to another bucket with the same name.
		s.do("DELETE", "docs", "")
		s.do("PUT", "docs", "")
		s.confirm(held.Choice{})
		s.want(404, s.admin, "docs?lifecycle=")
	})
}

func TestCopyKeepsItsDenies(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ctx, s := t.Context(), start(t, testserver.Config{})
		ann, bob, cat := s.fillDocs(), s.addUser("bob", "*=r"), s.addUser("cat", "*=r")
		dir := s.backUp()
		s.do("PUT", "docs?policy=", `{"Statement":`+strings.Replace(denyStatement, "ann", "bob", 1)+`}`)
		_, err := account.Policies{Session: s.session}.Add(ctx, "fence", []byte(`{"Statement":{"Effect":"Deny","Action":"s3:GetObject","Resource":"arn:aws:s3:::docs/secret/*"}}`))
		must(t, err)
		must(t, account.Users{Session: s.session}.Change(ctx, "cat", func(a *account.Access) { a.Policies = []string{"fence"} }))

		secret := backup.Selection{Prefix: "secret/"}
		for range 2 {
			must(t, s.restorePart(dir, backup.Request{ToBucket: "copy"}))
			must(t, s.restorePart(dir, backup.Request{Selection: secret, ToBucket: "moved", ToKey: "x/"}))
		}
		s.wantHeld("")
		for _, by := range []account.Pair{ann, bob, cat} {
			s.want(403, by, "copy/secret/a")
			s.want(403, by, "moved/x/a")
			s.want(200, by, "copy/open/a")
		}
		s.want(403, anonymous, "copy/open/a")

		s.do("PUT", "scratch", "")
		for _, q := range []backup.Request{{ToBucket: "scratch"}, {Selection: secret, ToKey: "x/"}} {
			if err := s.restorePart(dir, q); foci.KindOf(err) != foci.Invalid || !strings.Contains(err.Error(), "new bucket") {
				t.Errorf("%+v: %v", q, err)
			}
		}
		s.want(404, s.admin, "scratch/open/a")
		must(t, s.restorePart(dir, backup.Request{Selection: backup.Selection{Prefix: "open/"}, ToBucket: "scratch"}))
		must(t, s.restorePart(dir, backup.Request{Selection: secret, ToKey: "secret/old/"}))
	})
}

// publishWithOldACL stores the ACL public-read as release 0.9.0 did, so that it covers the bucket's objects.
func (s *site) publishWithOldACL(bucket string) {
	s.do("PUT", bucket+"?acl=", "", "X-Amz-Acl", "public-read")
	text := s.do("GET", bucket+"?acl=", "")
	_, err := s.session.Put(s.t.Context(), reserved.Name(reserved.ACL, bucket), strings.NewReader(text), int64(len(text)), client.PutOptions{})
	must(s.t, err)
}

func TestOverwriteKeepsLaterRestrictions(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := start(t, testserver.Config{})
		s.do("PUT", "docs", "")
		s.do("PUT", "docs?ownershipControls=", enableACLs)
		s.publishWithOldACL("docs")
		for _, key := range []string{"open", "private", "hidden", "tagged"} {
			s.do("PUT", "docs/"+key, "saved")
		}
		dir := s.backUp()
		overwrite := func(key string) error {
			return s.restorePart(dir, backup.Request{Selection: backup.Selection{Key: key}, Overwrite: true})
		}
		s.do("PUT", "docs/open", "later")
		s.do("PUT", "docs/private", "later", "X-Amz-Acl", "private")
		s.want(403, anonymous, "docs/private")
		must(t, errors.Join(overwrite("open"), overwrite("private")))
		s.want(200, anonymous, "docs/open")
		s.want(403, anonymous, "docs/private")
		if got := s.want(200, s.admin, "docs/private"); got != "saved" {
			t.Errorf("the object has the content %q", got)
		}

		s.do("PUT", "docs?policy=", `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::docs/*",`+
			`"Condition":{"StringEquals":{"s3:ExistingObjectTag/secret":"yes"}}}}`)
		s.do("PUT", "docs/tagged", "later", "X-Amz-Tagging", "secret=yes")
		if err := overwrite("tagged"); !errors.Is(err, backup.ErrIncomplete) {
			t.Errorf("the restore of other tags returns %v", err)
		}
		s.want(403, anonymous, "docs/tagged")

		s.do("PUT", "docs?versioning=", `<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>`)
		s.do("PUT", "docs/hidden?acl=", "", "X-Amz-Acl", "private")
		s.do("DELETE", "docs/hidden", "")
		must(t, s.restorePart(dir, backup.Request{Selection: backup.Selection{Key: "hidden"}}))
		s.want(200, s.admin, "docs/hidden")
		s.want(403, anonymous, "docs/hidden")
	})
}
