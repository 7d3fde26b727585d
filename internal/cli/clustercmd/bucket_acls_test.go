package clustercmd_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestOldBucketACLAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		own := client.Hosted(startKeyed(t).Nodes[0].Peer())
		defer own.Close()
		ctx, session := t.Context(), own.Session(client.SessionOptions{})
		settings, public := catalog.New(session, time.Now), iam.ACL{{Grantee: iam.AllUsers, Permission: iam.Read}}
		clitest.MustRun(t, "bucket", "create", "site")
		err := errors.Join(settings.Store(ctx, "site", catalog.Ownership, nil), settings.StoreACL(ctx, "site", public))
		text, errRead := settings.Read(ctx, "site", catalog.ACL)
		// Release 0.9.0 stored the same text without metadata.
		_, errPut := session.Put(ctx, reserved.Name(reserved.ACL, "site"), bytes.NewReader(text), int64(len(text)), client.PutOptions{})
		if err := errors.Join(err, errRead, errPut); err != nil {
			t.Fatal(err)
		}
		isFound := func(found []doctor.Finding) bool {
			return slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Code == doctor.ACLCoversObjects && !f.IsNote() })
		}
		awaitFindings(t, "the old ACL", isFound)
		if err := settings.StoreACL(ctx, "site", public); err != nil {
			t.Fatal(err)
		}
		awaitFindings(t, "the finding to end", func(found []doctor.Finding) bool { return !isFound(found) })
	})
}
