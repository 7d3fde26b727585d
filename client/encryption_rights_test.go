package client_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/auth"
)

func TestEncryptionWithLimitedRights(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 1, func(_ int, nc *node.Config) { nc.Auth = auth.WithKey(auth.Key{1}) })
		as := func(rights string) *vault {
			return &vault{t: t, s: c.dialWith(client.Config{Credential: credential(t, rights)}).Session(client.SessionOptions{}), dir: c.Dir(0)}
		}
		admin, writer := as("*=rw,admin"), as(name("").Bucket+"=w")
		put(t, writer.with(defaultKey), "log", smallSecret)
		writer.must(writer.add(writer.s, "log", smallSecret))
		wantKind(t, foci.Denied, writer.add(writer.s, "log", largeSecret))
		writer.must(writer.add(writer.with(defaultKey), "log", largeSecret))
		admin.want("log", defaultKey, smallSecret, smallSecret, largeSecret)
		admin.wantHidden()

		p := peer.Of(admin.s.Client())
		dataKey := p.Layout().CurrentKey(client.DefaultKey)
		created := checked(p.BackupKey(t.Context(), dataKey, nil))(t)
		if got := checked(p.BackupKey(t.Context(), dataKey, created.Wrapped))(t); !bytes.Equal(got.Key, created.Key) {
			t.Error("the unwrapped key differs from the created key")
		}
		wantKind(t, foci.Invalid, failed(p.BackupKey(t.Context(), dataKey, dataKey.Wrapped)))
		for _, rights := range []string{"*=rw", "photos=r,admin"} {
			wantKind(t, foci.Denied, failed(peer.Of(as(rights).s.Client()).BackupKey(t.Context(), dataKey, created.Wrapped)))
		}
	})
}

func TestImportedVersionIsEncrypted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		v, ctx := newVault(t, false), t.Context()
		const setting = `<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>`
		registerBuckets(t, v.s, name("").Bucket)
		legacy := checked(v.s.Put(ctx, foci.Name{Bucket: "foci.s3", Key: "versioning/" + name("").Bucket}, strings.NewReader(setting), int64(len(setting)), client.PutOptions{}))(t)
		v.must(v.s.Client().SetBucket(ctx, name("").Bucket, enableVersioning))
		for key, content := range map[string][]byte{"small": smallSecret, "large": largeSecret} {
			version := client.ObjectVersion{Cursor: legacy.Version, Size: int64(len(content)), Encryption: namedKey}
			v.must(v.s.ImportVersion(ctx, name(key), version, bytes.NewReader(content)))
			v.want(key, namedKey, content)
		}
		v.wantHidden()
	})
}
