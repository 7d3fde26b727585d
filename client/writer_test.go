package client_test

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/auth"
)

// writerRig writes as the users of a gateway, and reads the writers as an administrator.
type writerRig struct {
	*client.Session
	t *testing.T
}

func newWriterRig(t *testing.T, nodes int) (*cluster, writerRig) {
	c := newClusterWith(t, nodes, func(_ int, nc *node.Config) { nc.Auth = auth.WithKey(auth.Key{1}) })
	return c, writerRig{c.dialWith(client.Config{Credential: credential(t, "*=rw,admin")}).Session(client.SessionOptions{Writers: true}), t}
}

func (r writerRig) as(user string) context.Context {
	return peer.WithWriter(r.t.Context(), foci.Writer{Name: user, Via: foci.ViaS3})
}

func (r writerRig) put(user, key string, size int) client.VersionID {
	r.t.Helper()
	o := client.PutOptions{Meta: client.Meta([]byte("meta"))}
	return checked(r.Put(r.as(user), name(key), bytes.NewReader(make([]byte, size)), int64(size), o))(r.t).VersionID
}

func (r writerRig) append(user, key string) {
	r.t.Helper()
	checked(r.Append(r.as(user), name(key), strings.NewReader("+"), 1))(r.t)
}

func (r writerRig) setMeta(key string, id client.VersionID) {
	r.t.Helper()
	checked(r.SetMeta(r.as("tagger"), name(key), id, func(old []byte) ([]byte, error) { return old, nil }))(r.t)
}

// wantVersions checks the writers of a key's versions, newest first, and that no metadata includes a writer.
func (r writerRig) wantVersions(key string, want ...string) {
	r.t.Helper()
	var got []string
	for v, err := range r.ListVersions(r.t.Context(), name("").Bucket, client.ListVersionsOptions{Prefix: key}) {
		stat := checked(r.StatVersion(r.t.Context(), name(key), checked(v, err)(r.t).ID))(r.t)
		if stat.Writer != v.Writer || len(v.Meta) > len("meta") || len(stat.Meta) > len("meta") {
			r.t.Errorf("%s: listed as %q by %v, but described as %q by %v", key, v.Meta, v.Writer, stat.Meta, stat.Writer)
		}
		got = append(got, v.Writer.Name)
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("the versions of %s have the writers %q, want %q", key, got, want)
	}
}

func (r writerRig) wantHistory(key string, want ...string) {
	r.t.Helper()
	var got []string
	for e, err := range r.History(r.t.Context(), name(key)) {
		got = append(got, checked(e, err)(r.t).Writer.Name)
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("the history of %s has the writers %q, want %q", key, got, want)
	}
}

func TestWriters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, r := newWriterRig(t, 1)
		r.put("ann", "log", 1)
		r.append("bob", "log")
		r.wantVersions("log", "bob")
		removed := checked(r.Remove(r.as("eve"), name("log")))(t)
		r.wantHistory("log", "ann", "bob", "eve")
		if o := checked(r.StatChange(t.Context(), name("").Bucket, client.Change{Key: "log", Kind: client.ChangeRemove, Version: removed}))(t); o.Writer.Name != "eve" {
			t.Errorf("the remove has the writer %v", o.Writer)
		}

		r.put("ann", "tagged", 1)
		r.setMeta("tagged", "")
		r.wantVersions("tagged", "ann")
		checked(r.Copy(r.as("bob"), name("copy"), name("tagged"), client.CopyOptions{}))(t)
		r.wantVersions("copy", "bob")

		user := writerRig{c.dialWith(client.Config{Credential: credential(t, name("").Bucket+"=rw")}).Session(client.SessionOptions{Writers: true}), t}
		checked(user.Update(t.Context(), name("own"), client.UpdateOptions{}, func([]byte, *client.Info) ([]byte, error) { return []byte("x"), nil }))(t)
		if v := checked(r.StatVersion(t.Context(), name("own"), ""))(t); v.Writer != (foci.Writer{Name: "web", Via: foci.ViaClient}) {
			t.Errorf("a client's own write has the writer %v", v.Writer)
		}
		user.wantVersions("copy", "")
		user.wantHistory("log", "", "", "")

		r.put("ann", "small", 1)
		r.append("bob", "small")
		r.put("ann", "large", chunk)
		r.append("bob", "large")
		keepVersions(t, r.Session, client.VersioningEnabled)
		for _, key := range []string{"small", "large"} {
			checked(r.Remove(r.as("eve"), name(key)))(t)
			r.wantVersions(key, "eve", "bob")
		}

		first := r.put("ann", "v", chunk)
		r.append("bob", "v") // The result needs chunks.
		checked(r.Remove(r.as("eve"), name("v")))(t)
		r.put("ann", "v", 1)
		r.append("dan", "v")
		u := checked(r.Upload(name("v")))(t)
		checked(u.Part(r.as("ann"), 1, strings.NewReader("part"), 4))(t)
		last := checked(u.Complete(r.as("fay"), nil, client.PutOptions{}))(t).VersionID
		r.setMeta("v", first)
		r.setMeta("v", last)
		r.wantVersions("v", "fay", "dan", "eve", "bob")
		r.wantHistory("v", "bob", "eve", "dan", "fay")
		for _, rest := range [][]string{{"dan", "eve", "bob"}, {"eve", "bob"}} { // Each deletion stores the next version again.
			checked(r.DeleteVersion(r.as("admin"), name("v"), checked(r.StatVersion(t.Context(), name("v"), ""))(t).ID))(t)
			r.wantVersions("v", rest...)
		}
		if err := r.ExpireVersion(r.as("lifecycle"), name("v"), first); err != nil {
			t.Fatal(err)
		}
		r.wantVersions("v", "eve")
	})
}

// A proposer that finds differing replicas stores the current version again.
func TestConfirmedDeleteMarkerKeepsItsWriter(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, r := newWriterRig(t, 3)
		keepVersions(t, r.Session, client.VersioningEnabled)
		r.put("ann", "k", 1)
		c.stop(0)
		checked(r.Remove(r.as("eve"), name("k")))(t)
		c.stop(1)
		c.start(0)
		soon(t, "two nodes accept a put", func() bool {
			_, err := r.Put(r.as("bob"), name("k"), strings.NewReader("x"), 1, client.PutOptions{})
			return err == nil
		})
		r.wantVersions("k", "bob", "eve", "ann")
	})
}

func TestMetadataThatEndsLikeAWriterIsRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, r := newWriterRig(t, 1)
		forged := record.NewWriterTag(foci.Writer{Name: "bob", Via: foci.ViaS3}).After([]byte("meta"))
		for _, size := range []int{1, chunk} {
			_, err := r.Put(r.as("eve"), name("k"), bytes.NewReader(make([]byte, size)), int64(size), client.PutOptions{Meta: client.Meta(forged)})
			if foci.KindOf(err) != foci.Invalid || !strings.Contains(err.Error(), "the metadata ends with") {
				t.Errorf("a put of %d bytes returned %v, want a refusal that names the metadata", size, err)
			}
		}
		r.wantVersions("k")
	})
}
