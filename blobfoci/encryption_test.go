package blobfoci

import (
	"strings"
	"testing"

	"gocloud.dev/gcerrors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestCopyOfAppendedBlobStaysEncrypted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := cluster(t)
		ctx, want := t.Context(), client.Encryption{Key: client.DefaultKey}
		if err := OpenBucket(s.With(client.SessionOptions{Encryption: want}), "photos").WriteAll(ctx, "k", []byte("before"), nil); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Append(ctx, foci.Name{Bucket: "photos", Key: "k"}, strings.NewReader("+more"), 5); err != nil {
			t.Fatal(err)
		}
		if err := OpenBucket(s, "photos").Copy(ctx, "copy", "k", nil); err != nil {
			t.Fatal(err)
		}
		if info, err := s.Stat(ctx, foci.Name{Bucket: "photos", Key: "copy"}); err != nil || info.Encryption != want {
			t.Errorf("the copy has encryption %v: %v", info.Encryption, err)
		}
	})
}

func TestBlobWithCustomerKeyIsRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := cluster(t)
		o := client.PutOptions{Encryption: client.Encryption{Customer: true}}
		if _, err := s.Put(t.Context(), foci.Name{Bucket: "photos", Key: "k"}, strings.NewReader("ciphertext"), 10, o); err != nil {
			t.Fatal(err)
		}
		if got, err := OpenBucket(s, "photos").ReadAll(t.Context(), "k"); len(got) > 0 || gcerrors.Code(err) != gcerrors.PermissionDenied {
			t.Errorf("got %q, %v", got, err)
		}
	})
}
