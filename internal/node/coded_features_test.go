package node_test

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const mediumSize = record.MinCoded + 1001 // mediumSize is large enough for shards, and is not a multiple of 4.

// writeWithEveryFeature stores objects whose keys start with the prefix, and returns a version that is locked.
func (c *codedCluster) writeWithEveryFeature(prefix string) (locked storedVersion) {
	ctx, name := c.t.Context(), func(key string) foci.Name { return moving(prefix + key) }
	encrypted := client.PutOptions{Encryption: client.Encryption{Key: testcluster.NamedKey}}
	c.put(name("small"), 100, client.PutOptions{})
	large := c.put(name("large"), foci.MaxPayload+record.MinCodedChunk+3, encrypted)
	c.put(name("versions"), mediumSize, client.PutOptions{})
	c.put(name("versions"), mediumSize, encrypted)
	c.must(c.session.Delete(ctx, name("versions"), client.Condition{}))
	c.put(name("absent"), mediumSize, client.PutOptions{IfAbsent: true})
	locked = c.put(name("locked"), mediumSize, client.PutOptions{Lock: client.ObjectLock{Mode: client.Governance, RetainUntil: time.Now().Add(time.Hour)}})

	for _, to := range []foci.Name{name("copy"), {Bucket: "plain", Key: prefix}} {
		r, err := c.session.Copy(ctx, to, large.name, client.CopyOptions{PutOptions: encrypted})
		c.must(nil, err)
		c.want[storedVersion{to, r.VersionID}] = c.want[large]
	}
	log := c.put(name("log"), mediumSize, encrypted)
	for _, size := range []int{mediumSize, 10, mediumSize} {
		data := randomBytes(size)
		r, err := c.session.Append(ctx, log.name, bytes.NewReader(data), int64(size))
		c.must(nil, err)
		next := storedVersion{log.name, r.VersionID} // An append adds a version if the bucket has object lock.
		c.want[next], log = slices.Concat(c.want[log], data), next
	}
	data := randomBytes(mediumSize)
	r, err := c.session.PutAsync(ctx, name("async"), bytes.NewReader(data), mediumSize, client.PutOptions{}, nil).Wait(ctx)
	c.must(nil, err)
	c.want[storedVersion{name("async"), r.VersionID}] = data
	return locked
}

// changeCodedRecords uses the features that read a record and then write it again.
func (c *codedCluster) changeCodedRecords(prefix string) {
	ctx := c.t.Context()
	var updated []byte
	r, err := c.session.Update(ctx, moving(prefix+"async"), client.UpdateOptions{}, func(old []byte, _ *client.Info) ([]byte, error) {
		updated = append(slices.Clone(old), 1)
		return updated, nil
	})
	c.must(nil, err)
	if c.want[storedVersion{moving(prefix + "async"), r.VersionID}] = updated; len(updated) != mediumSize+1 {
		c.t.Errorf("the update saw %d bytes, want %d", len(updated)-1, mediumSize)
	}
	c.must(c.session.Undelete(ctx, moving(prefix+"versions")))
	if info, err := c.session.Stat(ctx, moving(prefix+"versions")); err != nil || info.Size != mediumSize {
		c.t.Errorf("the undeleted object has %d bytes (%v), want %d", info.Size, err, mediumSize)
	}
}

// verifyRanges reads ranges that lie within one shard and across several.
func (c *codedCluster) verifyRanges() {
	c.t.Helper()
	for v, want := range c.want {
		for _, at := range [][2]int{{1, 7}, {len(want)/4 - 5, 10}, {len(want) / 3, len(want) / 2}, {len(want) - 9, 9}} {
			var got []byte
			r, err := c.session.Get(c.t.Context(), v.name, client.GetOptions{VersionID: v.id, Offset: int64(at[0]), Length: int64(at[1])})
			if err == nil {
				got, err = io.ReadAll(r)
				_ = r.Close()
			}
			if err != nil || !bytes.Equal(got, want[at[0]:at[0]+at[1]]) {
				c.t.Errorf("%v: the range %v differs (%v)", v, at, err)
			}
		}
	}
}

func (c *codedCluster) listVersions() (all []client.ObjectVersion) {
	c.t.Helper()
	for v, err := range c.session.ListVersions(c.t.Context(), "moving", client.ListVersionsOptions{}) {
		c.must(nil, err)
		all = append(all, v)
	}
	return all
}

// TestFeaturesSurviveConversions writes with every feature before and after a conversion to 4+2, and then converts the bucket back.
func TestFeaturesSurviveConversions(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		c, ctx := startCodedCluster(t, client.BucketOptions{Groups: sixGroups[:3]}), t.Context()
		c.must(nil, c.client.CreateBucket(ctx, "plain", client.BucketOptions{Groups: sixGroups[:3]}))
		c.enableLock()
		locked := []storedVersion{c.writeWithEveryFeature("old/")}
		convert := func(form record.Form, code string, groups ...foci.Group) {
			before := c.listVersions()
			c.convert(code, groups...)
			c.awaitForm(form, groups...)
			if after := c.listVersions(); !reflect.DeepEqual(before, after) {
				t.Errorf("the conversion to %s changed the versions from\n%+v to\n%+v", code, before, after)
			}
			for _, v := range locked {
				if _, err := c.session.DeleteVersion(ctx, v.name, v.id); !errors.Is(err, foci.Denied) {
					t.Errorf("deleting the locked version %v: %v, want denied", v, err)
				}
			}
			c.verify()
		}
		convert(record.FormShard, "4+2", sixGroups...)
		locked = append(locked, c.writeWithEveryFeature("new/"))
		c.awaitForm(record.FormShard, sixGroups...)
		c.verifyRanges()
		c.changeCodedRecords("new/")
		c.awaitForm(record.FormShard, sixGroups...)
		c.without(func() {
			c.verify()
			c.verifyRanges()
			c.changeCodedRecords("old/")
		}, 0, 3)
		c.must(topology.Comparisons(ctx, c.client, true))
		c.awaitForm(record.FormShard, sixGroups...)
		convert(record.FormFull, client.ErasureOff, 2, 4, 6)
	})
}

func TestQuotaOfCodedBucketCountsContent(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, ctx := startCodedCluster(t, coded42()), t.Context()
		c.must(nil, c.client.SetBucket(ctx, "moving", client.BucketSettings{Quota: &client.Quota{Bytes: 5 << 20}}))
		c.put(moving("first"), 4<<20, client.PutOptions{})
		c.awaitForm(record.FormShard, sixGroups...)
		testwait.Until(t, regroupPatience, "the quota refuses more content", func() error {
			_, err := c.session.Put(ctx, moving("second"), bytes.NewReader(make([]byte, 2<<20)), 2<<20, client.PutOptions{})
			if !errors.Is(err, foci.ErrQuotaExceeded) {
				return errors.Join(errors.New("the put was not refused"), err)
			}
			return nil
		})
		c.verify()
	})
}

// TestCodedWritesWithAFullDisk checks that a write keeps full copies until the group with the full disk has its shard.
func TestCodedWritesWithAFullDisk(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCodedCluster(t, coded42())
		c.full[1].Store(true)
		c.put(moving("large"), foci.MaxPayload+mediumSize, client.PutOptions{})
		if records := c.awaitForm(record.FormFull, 1, 3, 4, 5, 6); records != 2 {
			t.Errorf("the groups hold %d chunks, want 2", records)
		}
		c.without(c.verify, 0)
		c.full[1].Store(false)
		c.without(func() {}, 1)
		c.must(topology.Comparisons(t.Context(), c.client, true))
		c.awaitForm(record.FormShard, sixGroups...)
		c.without(c.verify, 0, 2)
	})
}
