package s3

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/auth"
)

// TestUsersAreKnownWithinASecond checks that each server applies a change to a user once its cache has expired.
func TestUsersAreKnownWithinASecond(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		u, doors := d.users(), []*door{d, d.another()}
		doors[0].bucket("users-test")
		doors[0].want(doors[0].do("PUT", "/users-test/a", "x"), 200, "")
		step := func(what string, err error, status map[string]int) {
			t.Helper()
			if err != nil {
				t.Fatalf("%s: %v", what, err)
			}
			bubble.Sleep(account.CacheTTL)
			for _, d := range doors {
				for secret, want := range status {
					as := d.with(account.Pair{AccessKey: "ada", SecretKey: secret})
					if a := as.do("GET", "/users-test/a", ""); a.status != want {
						t.Errorf("%s: %s got %d, want %d", what, secret, a.status, want)
					}
				}
			}
		}
		derived, err := account.NewPair(account.Open, "ada", rights.Data())
		if err != nil {
			t.Fatal(err)
		}
		ctx, all := t.Context(), rights.Data()
		step("before", nil, map[string]int{"secret-1": 403, derived.SecretKey: 200})
		step("added", u.Add(ctx, "ada", all, "secret-1"), map[string]int{"secret-1": 200, "secret-2": 403, derived.SecretKey: 403})
		if err := u.Add(ctx, "ada", all, "secret-0"); foci.KindOf(err) != foci.PreconditionFailed {
			t.Errorf("added twice: %v", err)
		}
		step("second secret", u.Renew(ctx, "ada", "secret-2", account.Rotation{PreviousEnd: time.Now().Add(time.Hour)}), map[string]int{"secret-1": 200, "secret-2": 200})
		step("third secret", u.Renew(ctx, "ada", "secret-3", account.Rotation{PreviousEnd: time.Now().Add(time.Hour)}), map[string]int{"secret-1": 403, "secret-2": 200, "secret-3": 200})
		step("only one", u.Renew(ctx, "ada", "secret-4", account.Rotation{}), map[string]int{"secret-3": 403, "secret-4": 200})
		step("removed", u.Remove(ctx, "ada"), map[string]int{"secret-4": 403, derived.SecretKey: 403})
		if err := u.Renew(ctx, "ada", "secret-5", account.Rotation{PreviousEnd: time.Now().Add(time.Hour)}); foci.KindOf(err) != foci.NotFound {
			t.Errorf("a removed user has a new secret: %v", err)
		}
		step("added without rights", u.TakeOver(ctx, "ada", account.Access{}, "secret-6"), map[string]int{"secret-6": 403})
		for user, err := range u.All(ctx) {
			if err != nil || user.Name == "ada" && len(user.Secrets) != 1 {
				t.Errorf("%+v, %v", user, err)
			}
		}
	})
}

// TestSecretsAreSealed: a record has no secret, and is of no use under another name.
func TestSecretsAreSealed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		u := d.users()
		const secret = "a-secret-that-is-searched-for"
		if err := u.Add(t.Context(), "sealed", rights.Data(), secret); err != nil {
			t.Fatal(err)
		}
		r, err := u.Get(t.Context(), foci.Name{Bucket: upload.Reserved, Key: "user/sealed"}, client.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		text, err := io.ReadAll(r)
		if err != nil || len(text) == 0 || bytes.Contains(append(text, r.Meta...), []byte(secret)) {
			t.Errorf("the record is %q, %v", text, err)
		}
		var stored account.User // JSON encodes bytes in base64, which would hide a plain secret from the search above.
		if err := json.Unmarshal(text, &stored); err != nil || len(stored.Secrets) != 1 || bytes.Contains(stored.Secrets[0].Sealed, []byte(secret)) {
			t.Errorf("the record does not hold one encrypted secret: %s, %v", text, err)
		}
		if _, err := u.Put(t.Context(), foci.Name{Bucket: upload.Reserved, Key: "user/thief"}, bytes.NewReader(text), int64(len(text)), client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		for name, status := range map[string]int{"sealed": 200, "thief": 500} {
			as := d.with(account.Pair{AccessKey: name, SecretKey: secret})
			as.want(as.do("GET", "/", ""), status, "")
		}
		for _, bad := range []string{"", "short", "with a space", "ümläute-here", string(make([]byte, 200))} {
			if err := u.Add(t.Context(), "bad", rights.Data(), bad); foci.KindOf(err) != foci.Invalid {
				t.Errorf("%q: %v", bad, err)
			}
		}
	})
}

// TestUsersOutliveTheClusterKey checks that the first step of a rotation is enough for the new key, and
// that the last step locks out the old key.
func TestUsersOutliveTheClusterKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		u, old, next := usersOf(startCluster(t, usualNodes)), account.Open, auth.Key{7}
		find := func(name string, keys ...auth.Key) error {
			b := account.NewDirectory(auth.FixedKeys(keys...), u)
			_, err := b.Find(t.Context(), name, time.Now())
			return err
		}
		keep := func(keys ...auth.Key) {
			t.Helper()
			if err := (&sealing.Resealer{Keys: auth.FixedKeys(keys...), Session: u.Session}).Reseal(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if err := u.Add(t.Context(), "lasting", rights.Data(), account.NewSecret()); err != nil {
			t.Fatal(err)
		}
		if err := find("lasting", next); foci.KindOf(err) != foci.NotReady {
			t.Errorf("the new key alone: %v", err)
		}
		keep(old, next)
		if err := find("lasting", next); err != nil {
			t.Errorf("after both were there: %v", err)
		}
		keep(next)
		if err := find("lasting", old); foci.KindOf(err) != foci.NotReady {
			t.Errorf("the old key alone: %v", err)
		}
	})
}

func TestPairsAreFound(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		key, other := auth.Key{1}, auth.Key{2}
		photos, err := rights.Parse("photos=r")
		if err != nil {
			t.Fatal(err)
		}
		book := account.NewDirectory(auth.FixedKeys(key, other), usersOf(startCluster(t, usualNodes)))
		for _, r := range []rights.Rights{rights.Data(), photos} {
			p, err := account.NewPair(key, "reader", r)
			if err != nil {
				t.Fatal(err)
			}
			c, err := book.Find(t.Context(), p.AccessKey, time.Now())
			if err != nil || c.Rights.String() != r.String() || c.Principal() != rights.Client("reader") {
				t.Fatalf("%+v, %v", c, err)
			}
			for _, k := range []auth.Key{key, other} { // both are valid
				p, err := account.NewPair(k, "reader", r)
				if err != nil || len(p.SecretKey) != 40 {
					t.Fatal(p, err)
				}
				request := httptest.NewRequest("GET", "/", nil)
				sigv4.Sign(request, p.AccessKey, p.SecretKey, "", time.Now())
				claim, err := sigv4.Parse(request, nil, time.Now())
				if err == nil {
					err = claim.Verify(request, c.Secrets)
				}
				if err != nil {
					t.Error(err)
				}
			}
		}
		for _, wrong := range []string{"", "~", "a~%", "a/b", "reader~" + "cGhvdG9zPXo"} {
			if c, err := book.Find(t.Context(), wrong, time.Now()); err == nil {
				t.Errorf("%q is %+v", wrong, c)
			}
		}
	})
}

// Release 0.4.0 stores the gateway key without copies, and cannot use a gateway key that was replaced.
func TestGatewayKeyOfAnOldReleaseIsNotReplaced(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		u, name := usersOf(startCluster(t, usualNodes)), foci.Name{Bucket: upload.Reserved, Key: reserved.GatewayKey}
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		oldRecord := func() []byte {
			var key struct {
				Public  []byte `json:"public"`
				Private []byte `json:"private"`
			}
			r, err := u.Get(t.Context(), name, client.GetOptions{})
			check(err)
			defer r.Close()
			check(json.NewDecoder(r).Decode(&key))
			text, err := json.Marshal(key)
			check(err)
			return text
		}
		check(u.Add(t.Context(), "early", rights.Data(), account.NewSecret()))
		before := oldRecord()
		_, err := u.Put(t.Context(), name, bytes.NewReader(before), int64(len(before)), client.PutOptions{})
		check(err)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second) // The nodes of this test run no Resealer.
		defer cancel()
		if err := u.Add(ctx, "late", rights.Data(), account.NewSecret()); err == nil || !bytes.Equal(oldRecord(), before) {
			t.Fatalf("Add returned %v, and must wait for the nodes without changing the key", err)
		}
		check((&sealing.Resealer{Keys: auth.FixedKeys(account.Open), Session: u.Session}).Reseal(t.Context()))
		check(u.Add(t.Context(), "late", rights.Data(), account.NewSecret()))
	})
}
