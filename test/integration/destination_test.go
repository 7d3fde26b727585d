package integration

import (
	"bytes"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

// destinationRig is a cluster of one node with a cluster key, and an administrator's session on that cluster.
type destinationRig struct {
	*destination.Store
	session *client.Session
	key     auth.Key
	addr    string
}

func newDestinationRig(t *testing.T, key auth.Key) *destinationRig {
	c := testcluster.Start(t, testcluster.Config{
		Tables: testcluster.Nodes(1),
		Change: func(_ int, cfg *node.Config) { cfg.Auth = auth.WithKey(key) },
	})
	r := &destinationRig{key: key, addr: c.Addrs[0]}
	r.session = r.as(t, "admin")
	r.Store = destination.NewStore(r.session)
	return r
}

// as returns the session of a client with the given rights.
func (r *destinationRig) as(t *testing.T, rights string) *client.Session {
	credential := authtest.File(t, authtest.Authority(t, r.key), "tester", rights)
	return dial(t, client.Config{Remotes: []string{r.addr}, Credential: credential}).Session(client.SessionOptions{})
}

func (r *destinationRig) read(t *testing.T, n foci.Name) []byte {
	o := checked(r.session.Get(t.Context(), n, client.GetOptions{}))(t)
	defer o.Close()
	return checked(io.ReadAll(o))(t)
}

func (r *destinationRig) put(t *testing.T, n foci.Name, text []byte) {
	checked(r.session.Put(t.Context(), n, bytes.NewReader(text), int64(len(text)), client.PutOptions{}))(t)
}

// recordName returns the name of the object that stores a destination.
func recordName(name string) foci.Name { return reserved.Name(reserved.Destinations, name) }

// plainSecret is a Secret without the methods that redact it, so that a failed test can print the value.
type plainSecret destination.Secret

var pair = destination.Secret{AccessKey: "the-access-key", SecretKey: "the-secret-key"}

func s3Destination(name string) destination.Destination {
	return destination.Destination{Name: name, Kind: destination.S3, Address: "https://first.example"}
}

func wantSecret(t *testing.T, s *destination.Store, name string, want destination.Secret) {
	t.Helper()
	if got := checked(s.Open(t.Context(), name))(t).Secret; got != want {
		t.Errorf("destination %s has the secret %+v, want %+v", name, plainSecret(got), plainSecret(want))
	}
}

func TestDestinationLifecycle(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, ctx := newDestinationRig(t, auth.Key{1}), t.Context()
		check(t, r.Add(ctx, s3Destination("a"), pair))
		check(t, r.Add(ctx, s3Destination("public"), destination.Secret{}))
		wantKind(t, foci.PreconditionFailed, r.Add(ctx, s3Destination("a"), pair))
		wantKind(t, foci.Invalid, r.Add(ctx, destination.Destination{Name: "unsigned", Kind: destination.Webhook, Address: "https://h.example"}, destination.Secret{}))
		wantKind(t, foci.Invalid, r.Add(ctx, s3Destination("mixed"), destination.Secret{SigningKey: "0123456789abcdef"}))
		wantKind(t, foci.Invalid, failed(r.Open(ctx, "a", destination.Webhook, destination.NATS)))
		wantSecret(t, r.Store, "public", destination.Secret{})
		wantSecret(t, destination.OnNode(r.session, auth.FixedKeys(r.key)), "a", pair)

		before := checked(r.Get(ctx, "a"))(t)
		check(t, r.Update(ctx, "a", nil, func(d *destination.Destination) error { d.Users = []string{"ann"}; return nil }))
		if after := checked(r.Get(ctx, "a"))(t); after.Version == before.Version || len(after.Users) != 1 || !after.SecretSet().Equal(before.SecretSet()) {
			t.Errorf("the update turned %+v into %+v", before, after)
		}
		wantSecret(t, r.Store, "a", pair)

		move, next := func(d *destination.Destination) error { d.Address = "https://second.example"; return nil }, destination.Secret{AccessKey: "k", SecretKey: "s"}
		wantKind(t, foci.Invalid, r.Update(ctx, "a", nil, move))
		check(t, r.Update(ctx, "a", &next, move))
		wantSecret(t, r.Store, "a", next)

		check(t, r.Remove(ctx, "a"))
		wantKind(t, foci.NotFound, r.Remove(ctx, "a"))
		if all := checked(r.All(ctx))(t); len(all) != 1 || all[0].Name != "public" {
			t.Errorf("the destinations are %v", all)
		}
		check(t, r.Add(ctx, s3Destination("a"), pair))
	})
}

func TestDestinationSecretsAreSealed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, ctx := newDestinationRig(t, auth.Key{1}), t.Context()
		check(t, r.Add(ctx, s3Destination("a"), pair))
		text, stored := r.read(t, recordName("a")), checked(r.Sealed(ctx, "a"))(t)
		if bytes.Contains(slices.Concat(text, stored.Secret), []byte("-key")) {
			t.Errorf("the record is %s", text)
		}
		gateway := stored.GatewayKey

		// Only administrators can use destinations.
		session := r.as(t, "*=rw")
		writer := destination.NewStore(session)
		wantKind(t, foci.Denied, failed(writer.Open(ctx, "a")))
		wantKind(t, foci.Denied, failed(writer.All(ctx)))
		wantKind(t, foci.Denied, writer.Add(ctx, s3Destination("b"), destination.Secret{}))
		request := &wire.OpenSecret{Destination: "a", Binding: "s3 " + stored.Destination.Address, GatewayKey: gateway, Sealed: stored.Secret}
		checked(peer.Of(r.session.Client()).OpenSecret(ctx, request))(t)
		wantKind(t, foci.Denied, failed(peer.Of(session.Client()).OpenSecret(ctx, request)))

		// A node opens only the secrets of destinations.
		user := checked(sealing.Seal(ctx, r.session, "foci s3 secret a", []byte("of a user")))(t)
		for _, sealed := range [][]byte{user.Sealed, gateway[0]} {
			wantKind(t, foci.Corrupt, failed(peer.Of(r.session.Client()).OpenSecret(ctx, &wire.OpenSecret{Destination: "a", GatewayKey: gateway, Sealed: sealed})))
		}

		// A secret opens only under its name and address.
		r.put(t, recordName("copy"), text)
		wantKind(t, foci.Corrupt, failed(r.Open(ctx, "copy")))
		r.put(t, recordName("a"), bytes.ReplaceAll(text, []byte("first"), []byte("other")))
		wantKind(t, foci.Corrupt, failed(r.Open(ctx, "a")))

		// A damaged record can be removed.
		r.put(t, recordName("damaged"), []byte("{"))
		check(t, r.Remove(ctx, "damaged"))
	})
}

func TestDestinationsOutliveTheClusterKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		old, next := auth.Key{1}, auth.Key{2}
		r, ctx := newDestinationRig(t, old), t.Context()
		check(t, r.Add(ctx, s3Destination("a"), pair))
		wantKind(t, foci.NotReady, failed(destination.OnNode(r.session, auth.FixedKeys(next)).Open(ctx, "a")))
		for _, keys := range [][]auth.Key{{old, next}, {next}} {
			check(t, (&sealing.Resealer{Keys: auth.FixedKeys(keys...), Session: r.session}).Reseal(ctx))
			wantSecret(t, destination.OnNode(r.session, auth.FixedKeys(next)), "a", pair)
		}
		wantKind(t, foci.NotReady, failed(r.Open(ctx, "a"))) // The node still has only the old key.
	})
}

// A cluster that restores from an S3 store has a destination, and therefore a gateway key, before the restore.
func TestRestoredDestinationsKeepTheirKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		lost, fresh, ctx := newDestinationRig(t, auth.Key{1}), newDestinationRig(t, auth.Key{2}), t.Context()
		check(t, lost.Add(ctx, s3Destination("restored"), pair))
		check(t, fresh.Add(ctx, s3Destination("own"), pair))
		fresh.put(t, recordName("restored"), lost.read(t, recordName("restored")))
		keys := reserved.Name(reserved.GatewayKey, "")
		check(t, sealing.AddFormer(ctx, fresh.session, lost.read(t, keys)))
		merged := fresh.read(t, keys)
		if check(t, sealing.AddFormer(ctx, fresh.session, lost.read(t, keys))); !bytes.Equal(merged, fresh.read(t, keys)) {
			t.Error("a repeated merge changed the keys")
		}
		wantKind(t, foci.Corrupt, sealing.AddFormer(ctx, fresh.session, []byte(`{"former":[null]}`)))

		wantSecret(t, fresh.Store, "own", pair)
		wantKind(t, foci.NotReady, failed(fresh.Open(ctx, "restored")))
		members := checked(peer.Nodes(ctx, fresh.as(t, "*=r,admin").Client()))(t)
		if names := checked(fresh.LockedOut(ctx, members))(t); !slices.Equal(names, []string{"restored"}) {
			t.Errorf("the locked out destinations are %q", names)
		}
		check(t, (&sealing.Resealer{Keys: auth.FixedKeys(fresh.key, lost.key), Session: fresh.session}).Reseal(ctx))
		wantSecret(t, fresh.Store, "restored", pair)
	})
}

func TestDialAnotherCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		here, there, ctx := newDestinationRig(t, auth.Key{1}), newDestinationRig(t, auth.Key{2}), t.Context()
		add := func(name string, credential []byte) *destination.Opened {
			check(t, here.Add(ctx, destination.Destination{Name: name, Kind: destination.Foci, Address: there.addr}, checked(destination.ParseSecret(destination.Foci, credential))(t)))
			return checked(here.Open(ctx, name))(t)
		}

		// The connection has the rights of the credential.
		credential := checked(os.ReadFile(authtest.File(t, authtest.Authority(t, there.key), "mirror", "photos=rw")))(t)
		c := checked(add("dr", bytes.ReplaceAll(credential, []byte("\n"), []byte("\r\n"))).Dial(ctx, nil))(t)
		defer c.Close()
		s := c.Session(client.SessionOptions{})
		checked(s.Put(ctx, foci.Name{Bucket: "photos", Key: "a"}, strings.NewReader("a"), 1, client.PutOptions{}))(t)
		wantKind(t, foci.Denied, failed(s.Stat(ctx, foci.Name{Bucket: "docs", Key: "a"})))

		// The key of the wrong cluster is refused.
		wantKind(t, foci.Denied, failed(add("wrong", here.key.Text()).Dial(ctx, nil)))

		// A renewed credential is stored.
		aging := checked(authtest.Authority(t, there.key).Client("mirror", rights.Data(), time.Now().Add(-80*24*time.Hour)))(t)
		o := add("aging", aging)
		renewing := checked(o.Dial(ctx, nil))(t)
		defer renewing.Close()
		testwait.True(t, time.Minute, "the secret changes", func() bool { return checked(here.Open(ctx, "aging"))(t).Secret != o.Secret })
		check(t, checked(checked(here.Open(ctx, "aging"))(t).Dial(ctx, nil))(t).Close())
	})
}
