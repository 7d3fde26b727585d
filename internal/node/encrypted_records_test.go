package node_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// encrypting returns a node that has the key "default", which is the default of the bucket "photos".
func encrypting(t *testing.T) *guarded {
	t.Helper()
	cfg, name := atLevel(config(t), feature.Base), "default"
	cfg.MasterKeys = keyring.Generate(name)
	sealed(&cfg)
	g := &guarded{layout: cfg.Layout, node: start(t, cfg)}
	g.become(t, "*=rw", wire.MaxProtocol)
	early := g.store("music", "early")
	early.Record.Encryption = record.CustomerEncrypted
	if _, err := call(t, g.link, early); !errors.Is(err, foci.Invalid) {
		t.Errorf("a mark before all nodes are known to support it: %v", err)
	}
	key, err := cfg.MasterKeys.NewDataKey(cfg.MasterKeys.List()[0])
	if err == nil {
		g.layout, err = g.layout.EditKeys().PutKeys([]keyring.DataKey{key})
	}
	if err == nil {
		g.layout, err = g.layout.EditBuckets().SetBucket(&layout.BucketChange{Name: "photos", Encryption: &name})
	}
	if err == nil {
		err = g.node.Adopt(g.layout)
	}
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestOldClientsCannotLoseAMark(t *testing.T) {
	t.Parallel()
	g := encrypting(t)
	now := func(m wire.Aimed) codec.Message {
		m.Aim().Epoch = g.layout.Epoch
		return m
	}
	objects := []struct {
		bucket, key string
		mark        record.Encryption
		served      bool
	}{
		{"photos", "default", "", true},
		{"photos", "customer", record.CustomerEncrypted, false},
		{"music", "marked", record.EncryptWith("default"), false},
		{"photos", "salted", record.EncryptWith("default").WithSalt(record.Salt{1}), false},
		{"music", "plain", "", true},
	}
	for _, o := range objects {
		s := g.store(o.bucket, o.key)
		s.Record.Encryption = o.mark
		s.Record.Seal()
		g.allowed(t, now(s))
	}
	g.become(t, "*=rw", wire.ProtocolFileSystems)
	for _, o := range objects {
		query, stat := g.query(o.bucket, o.key), g.query(o.bucket, o.key)
		stat.For = wire.ForStat
		for _, m := range []wire.Aimed{query, stat, g.fetch(o.bucket, o.key), &wire.Prepare{Target: query.Target, ID: query.ID, Scope: query.Scope}} {
			method := wire.MethodPrepare
			if _, is := m.(*wire.Prepare); !is {
				method = methodOf(m)
			}
			reply, err := ask(t, g.link, method, now(m).Append(nil), nil)
			switch {
			case !o.served && (!errors.Is(err, foci.Invalid) || !strings.Contains(err.Error(), "upgrade the client")):
				t.Errorf("%T of %s: %v, want a refusal", m, o.key, err)
			case o.served && (err != nil || strings.Contains(string(reply.Head), "\x01default")):
				t.Errorf("%T of %s: %v, want a response without a mark", m, o.key, err)
			}
		}
	}
}
