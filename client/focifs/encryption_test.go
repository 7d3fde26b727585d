package focifs_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestEncryptedFileSystemRefusesCustomerKeys(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		master, customer := client.Encryption{Key: client.DefaultKey}, client.Encryption{Customer: true}
		x := newFixture(t, focifs.CreateOptions{Encryption: master})
		ctx, content := t.Context(), randomBytes(1, 500_000)
		wantError(t, "Create with a customer's key", focifs.Create(ctx, x.admin, "other", focifs.CreateOptions{Encryption: customer}), foci.Invalid)
		fsys := x.open(focifs.Options{})
		must(t, errors.Join(fsys.WriteFile("file", content, 0o644), fsys.Close()))
		for _, key := range x.keys("") {
			if info, err := x.objects().Stat(ctx, foci.Name{Bucket: bucket, Key: key}); err != nil || info.Encryption != master {
				t.Errorf("%s has encryption %v, %v", key, info.Encryption, err)
			}
		}
		wantContent(t, x.open(focifs.Options{}), "file", content)

		// The bytes of a block under a customer's key are ciphertext, so a read must not return them.
		block := foci.Name{Bucket: bucket, Key: x.keys(fsformat.BlockPrefix)[0]}
		must(t, errorOf(x.objects().Put(ctx, block, bytes.NewReader(content), int64(len(content)), client.PutOptions{Encryption: customer})))
		if got, err := x.open(focifs.Options{}).ReadFile("file"); err == nil || len(got) > 0 {
			t.Errorf("read %d bytes, %v", len(got), err)
		}
	})
}
