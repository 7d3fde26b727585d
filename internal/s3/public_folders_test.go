package s3

import (
	"context"
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestOneOfAStatementsFoldersCanBeUnpublished(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("two")
		d.store("/two/a/k", "x")
		d.store("/two/b/k", "x")
		const policy = `{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":["arn:aws:s3:::two/a/*","arn:aws:s3:::two/b/*"]}}`
		d.want(d.do("PUT", "/two?policy", policy), 204, "")
		p := bucketadmin.NewPermissions(d.s.catalog, "two", catalog.Administrator{}, func(context.Context, string) error { return nil })
		folders, err := p.PublicFolders(t.Context())
		d.check(err)
		if all := folders.All(); !slices.Equal(all, []string{"a/", "b/"}) {
			t.Fatalf("the public folders are %q", all)
		}
		d.check(folders.Remove(t.Context(), "a/"))
		d.want(d.unsigned("/two/a/k"), 403, "AccessDenied")
		d.want(d.unsigned("/two/b/k"), 200, "x")
	})
}
