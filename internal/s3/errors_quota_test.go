package s3_test

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func TestQuotaRefusalWhileAGroupIsDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		c := testcluster.Start(t, testcluster.Config{})
		conn, err := client.Dial(t.Context(), client.Config{Network: c.Network, Remotes: c.Addrs[:2], Logger: testcluster.Logger()})
		must(err)
		t.Cleanup(func() { _ = conn.Close() })
		s := conn.Session(client.SessionOptions{})
		buckets := map[string]client.Versioning{"plain": client.VersioningOff, "versioned": client.VersioningEnabled}
		for name, state := range buckets {
			_, err := s.RegisterBucket(t.Context(), name)
			must(err)
			must(conn.SetBucket(t.Context(), name, client.BucketSettings{Versioning: state, Quota: &client.Quota{Bytes: 1}}))
		}
		must(c.Stop(2))
		for name := range buckets {
			_, err := s.Put(t.Context(), foci.Name{Bucket: name, Key: "k"}, strings.NewReader("ab"), 2, client.PutOptions{})
			if foci.KindOf(err) != foci.TooLarge || s3err.Of(err).Code != s3err.QuotaExceeded.Code {
				t.Errorf("bucket %s: got %v, want a definite QuotaExceeded", name, err)
			}
		}
	})
}

func TestQuotaRefusalNamesNoNode(t *testing.T) {
	over := &foci.Error{Kind: foci.TooLarge, Where: "node n1", Err: foci.ErrQuotaExceeded}
	if got := s3err.Of(over); got.Code != s3err.QuotaExceeded.Code || strings.Contains(got.Msg, "n1") {
		t.Errorf("got %s with the message %q", got.Code, got.Msg)
	}
}

func TestUnknownOutcomeIsNoQuotaRefusal(t *testing.T) {
	over := foci.Replica{Err: foci.ErrQuotaExceeded}
	for _, third := range []foci.Replica{{}, {Err: foci.Errorf(foci.Stalled, "no response")}} {
		err := &foci.Error{Kind: foci.OutcomeUnknown, Err: foci.Replicas{over, over, third}}
		if got := s3err.Of(err).Code; got != s3err.Internal.Code {
			t.Errorf("%v: got %s, want %s: a read may still return the write", third, got, s3err.Internal.Code)
		}
	}
}
