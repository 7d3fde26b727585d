package client_test

import (
	"bytes"
	"encoding/base64"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testports"
)

func TestCopy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := versionedSession(t), t.Context()
		large := random(foci.MaxPayload+1, 1)
		meta := client.Meta([]byte(`{"etag":"e","version":"v"}`))
		old := checked(s.Put(ctx, name("from"), bytes.NewReader(large), int64(len(large)), client.PutOptions{Meta: meta}))(t).VersionID
		put(t, s, "from", []byte("small"))
		for _, c := range []struct {
			to     foci.Name
			id     client.VersionID
			want   []byte
			shared bool
		}{
			{name("shared"), old, large, true},
			{name("inline"), "", []byte("small"), false},
			{foci.Name{Bucket: "other-bucket", Key: "k"}, old, large, false},
			{name("from"), old, large, true},
		} {
			if r := checked(s.Copy(ctx, c.to, name("from"), client.CopyOptions{VersionID: c.id}))(t); r.Shared != c.shared {
				t.Errorf("copy to %v: %+v", c.to, r)
			}
			var got bytes.Buffer
			r := checked(s.Get(ctx, c.to, client.GetOptions{}))(t)
			if checked(r.WriteTo(&got))(t); !bytes.Equal(got.Bytes(), c.want) || c.id != "" && string(r.Meta) != `{"etag":"e"}` {
				t.Errorf("%v has %d bytes and the metadata %s", c.to, got.Len(), r.Meta)
			}
			_ = r.Close()
		}
		checked(s.DeleteVersion(ctx, name("from"), old))(t)
		wantContent(t, s, "shared", client.GetOptions{}, large)
		wantKind(t, foci.NotFound, failed(s.Copy(ctx, name("late"), name("from"), client.CopyOptions{VersionID: old})))
		wantKind(t, foci.PreconditionFailed, failed(s.Copy(ctx, name("shared"), name("from"), client.CopyOptions{PutOptions: client.PutOptions{IfAbsent: true}})))
		wantContent(t, s, "from", client.GetOptions{}, large)
	})
}

func FuzzPartText(f *testing.F) {
	shared := append([]byte{2, 1, 0, 0, 0}, bytes.Repeat([]byte{1}, len(foci.ID{}))...)
	manifest := record.Manifest{Upload: foci.UploadID{1}, Chunk: foci.MaxPayload, Size: 1, Version: foci.Version{Time: 1}}
	f.Add(shared)
	f.Add(manifest.Append(manifest.Append(shared)))
	f.Fuzz(func(t *testing.T, b []byte) {
		text := base64.RawURLEncoding.AppendEncode(nil, b)
		var p client.Part
		if p.UnmarshalText(text) != nil {
			return
		}
		if again, err := p.MarshalText(); err != nil || !bytes.Equal(again, text) {
			t.Fatalf("%s became %s: %v", text, again, err)
		}
	})
}

// TestSharedPartsAreNeverFreed aborts, replaces and leaves out parts that share the source's chunks.
func TestSharedPartsAreNeverFreed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := newCluster(t, 3), t.Context()
		member := checked(client.Join(ctx, client.Member{
			Config: client.Config{Network: bubble.Net(t), Remotes: c.Addrs, Logger: testcluster.Logger()}, Addresses: []client.Address{{Addr: testports.Addr(t) + ":2-0"}},
		}))(t)
		defer member.Close()
		s := member.Session(client.SessionOptions{})
		content := random(300, 1)
		source := checked(s.Upload(name("from")))(t)
		for i := range 3 {
			checked(source.Part(ctx, i+1, bytes.NewReader(content[100*i:][:100]), 100))(t)
		}
		checked(source.Complete(ctx, nil, client.PutOptions{}))(t)
		from := checked(s.Open(ctx, name("from"), client.OpenOptions{}))(t)
		defer from.Close()

		aborted := checked(s.Upload(name("to")))(t)
		if err := aborted.Abort(ctx, checked(aborted.CopyPart(ctx, 1, from, 0, -1))(t)); err != nil {
			t.Fatal(err)
		}
		u := checked(s.Upload(name("to")))(t)
		wantKind(t, foci.Invalid, failed(u.CopyPart(ctx, 1, from, 200, 101)))
		checked(u.CopyPart(ctx, 1, from, 0, 100))(t)
		var shared client.Part
		if err := shared.UnmarshalText(checked(checked(u.CopyPart(ctx, 1, from, 100, 200))(t).MarshalText())(t)); err != nil {
			t.Fatal(err)
		}
		streamed := checked(u.CopyPart(ctx, 2, from, 50, 100))(t)
		if r := checked(u.Complete(ctx, []client.Part{shared, streamed}, client.PutOptions{}))(t); !r.Shared || r.Chunks != 3 {
			t.Errorf("completed %+v", r)
		}
		wantContent(t, s, "to", client.GetOptions{}, append(bytes.Clone(content[100:]), content[50:150]...))
		wantContent(t, s, "from", client.GetOptions{}, content)
	})
}
