package s3

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/witness"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/s3/throttle"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const denyAllGets = `{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"ARN/*"}`

// outage is a server of six nodes in three groups, two of which will stop. Nothing repairs replicas in the background.
type outage struct {
	*door
	peer   *peer.Peer
	doomed []foci.NodeID
	passed atomic.Int64 // passed is added to the server's clock.
	disk   fillableDisk
}

// fillableDisk reports a chosen amount of free space. The reserve has 64 MiB.
type fillableDisk struct {
	vfs.FS
	freeMiB atomic.Uint64
}

func (d *fillableDisk) GetDiskUsage(string) (pebblevfs.DiskUsage, error) {
	return pebblevfs.DiskUsage{AvailBytes: d.freeMiB.Load() << 20, TotalBytes: 1 << 40}, nil
}

// newOutage starts a cluster, calls the functions that store its old data, and then starts a server.
func newOutage(t *testing.T, before ...func(*outage)) *outage {
	o := &outage{disk: fillableDisk{FS: testcluster.Unsynced(vfs.OS())}}
	o.disk.freeMiB.Store(1 << 20)
	c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(6), Groups: 3, Change: func(_ int, cfg *node.Config) {
		cfg.CompareEvery, cfg.FS = -1, &o.disk
	}})
	o.peer, o.doomed = c.Nodes[0].Peer(), []foci.NodeID{c.Nodes[4].ID(), c.Nodes[5].ID()}
	for _, store := range before {
		store(o)
	}
	o.door = newDoorOn(t, c, func(cfg *Config) {
		cfg.Now = func() time.Time { return time.Now().Add(time.Duration(o.passed.Load())) }
	})
	return o
}

// isLost reports whether an object has no quorum during the outage. Its replica in group 1 always survives.
func (o *outage) isLost(n foci.Name) bool {
	_, second, _ := o.peer.Layout().Owner(2, foci.ObjectID(n))
	_, third, _ := o.peer.Layout().Owner(3, foci.ObjectID(n))
	return slices.Contains(o.doomed, second) && slices.Contains(o.doomed, third)
}

// name picks a name such that its records with the given prefixes lose their quorum in the outage. The object k in the
// bucket of that name keeps its quorum, and no record of the name is lost together with its witness.
func (o *outage) name(stem string, lost ...string) string {
	for i := 0; ; i++ {
		name := fmt.Sprint(stem, i)
		isLost := func(prefix string) bool { return o.isLost(reserved.Name(prefix, name)) }
		switch {
		case slices.ContainsFunc(lost, func(p string) bool { return !isLost(p) }):
		case slices.ContainsFunc(reserved.Prefixes(reserved.Witnessed), func(p string) bool { return isLost(p) && isLost(reserved.Witnesses+p) }):
		case !o.isLost(foci.Name{Bucket: name, Key: "k"}):
			return name
		}
	}
}

// bucketLosing creates a bucket with the object k and a name from [outage.name].
func (o *outage) bucketLosing(stem string, lost ...string) string {
	name := o.name(stem, lost...)
	o.bucket(name)
	o.want(o.do("PUT", "/"+name+"/k", "content"), 200, "")
	return name
}

// storeOn writes a record to only some groups, as a client that knows nothing of witnesses. It leaves no hint.
func (o *outage) storeOn(n foci.Name, op record.Op, content string, groups ...foci.Group) {
	r := record.Record{Entry: record.Entry{Op: op, Size: uint64(len(content))}, ID: foci.ObjectID(n), Name: n, Payload: []byte(content)}
	r.Seal()
	cfg, err := o.peer.Config(n.Bucket, r.ID, foci.All, o.peer.Now()+time.Minute)
	o.check(err)
	cfg.Plan.Groups = groups
	w := quorum.NewWrite(cfg, r)
	o.peer.RunAndWait(o.t.Context(), w, peer.Op{ID: r.ID, Scope: wire.ObjectScope(n), Bucket: n.Bucket, Class: foci.Reg, Deadline: cfg.Deadline})
	_, err = w.Result()
	o.check(err)
}

// storeUnwitnessed leaves a record without a witness in some groups, as releases before 0.7.0 did. It sends a node's
// repair, which raises no witness.
func storeUnwitnessed(t *testing.T, p *peer.Peer, n foci.Name, content string, groups ...foci.Group) {
	r := record.Record{ID: foci.ObjectID(n), Name: n, Payload: []byte(content)}
	r.Entry = record.Entry{Op: record.OpPut, Size: uint64(len(content)), Version: foci.Version{Time: time.Now().UnixNano(), Nonce: 1}}
	r.Seal()
	cfg, err := p.Config(n.Bucket, r.ID, foci.All, p.Now()+time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Plan.Groups = groups
	w := quorum.NewWriteBack(cfg, r)
	p.RunAndWait(t.Context(), w, peer.Op{ID: r.ID, Scope: wire.ObjectScope(n), Bucket: n.Bucket, Class: foci.Reg, Deadline: cfg.Deadline})
	if _, err := w.Result(); err != nil {
		t.Fatal(err)
	}
	name, _ := witness.Of(n)
	if _, err := client.Hosted(p).Session(client.SessionOptions{}).Stat(t.Context(), name); foci.KindOf(err) != foci.NotFound {
		t.Fatalf("the witness of %v: %v, want none", n, err)
	}
}

// awaitTrust waits for the server's own check of the witnesses.
func (o *outage) awaitTrust() {
	testwait.Until(o.t, time.Minute, "the server has checked the witnesses", func() error {
		if !o.peer.TrustsWitnesses() {
			return foci.NotReady
		}
		return nil
	})
}

// settle copies all records to every replica.
func (o *outage) settle() {
	all := o.s.s.With(client.SessionOptions{Read: foci.All})
	for item, err := range o.s.s.List(o.t.Context(), reserved.Bucket, client.ListOptions{Removed: true}) {
		o.check(err)
		_, err = all.StatChange(o.t.Context(), reserved.Bucket, client.Change{Key: item.Key})
		o.check(err)
	}
}

// stop stops the two nodes, and lets the server's caches expire.
func (o *outage) stop() {
	o.check(o.cluster.Stop(4))
	o.check(o.cluster.Stop(5))
	bubble.Sleep(time.Minute)
}

func TestRequestsSurviveRecordsWithoutAQuorum(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		o, ctx := newOutage(t), t.Context()
		plain := o.bucketLosing("plain", reserved.Marker, reserved.Policy, reserved.Limits, reserved.Versioning, reserved.Lifecycle)
		denied := o.bucketLosing("denied", reserved.Policy)
		o.putPolicy(denied, denyAllGets)
		limited := o.bucketLosing("limited", reserved.Marker, reserved.Limits)
		o.check(throttle.Store{Session: o.s.s}.Set(ctx, throttle.Subject{Kind: throttle.Bucket, Name: limited}, throttle.Limit{Requests: 1000}))
		recreated := o.name("recreated", reserved.Marker, reserved.Policy)
		o.bucket(recreated)
		o.putPolicy(recreated, denyAllGets)
		o.want(o.do("DELETE", "/"+recreated, ""), 204, "")
		o.bucket(recreated)

		name := o.name("user", reserved.Users, reserved.UserLimits, reserved.AccessKeys, reserved.IdentityPolicies)
		user := o.addPolicyUser(name, "*=rw", plain, `{"Effect":"Deny","Action":"s3:DeleteObject","Resource":"ARN/*"}`)
		key := o.addKey(name, "key", "*=rw")
		group := o.name("group", reserved.UserGroups, reserved.Users) // The record under Users reserves the chosen access key.
		o.check(account.UserGroups{Session: o.s.s}.Add(ctx, account.UserGroup{Name: group, Policies: []string{name}}))
		member := o.addUser(o.name("member", reserved.Users, reserved.AccessKeys), "*=rw")
		users := account.Users{Session: o.s.s}
		o.check(users.Change(ctx, member.pair.AccessKey, func(a *account.Access) { a.Groups = append(a.Groups, group) }))
		chosen, err := users.AddKey(ctx, member.pair.AccessKey, account.KeySpec{Name: "app", AccessKey: group}, account.NewSecret())
		o.check(err)
		removed := o.addUser(o.name("removed", reserved.Users), "*=rw")
		o.want(removed.do("GET", "/"+plain+"/k", ""), 200, "content") // The server loads the gateway key, whose place is random.
		o.check(account.Users{Session: o.s.s}.Remove(ctx, removed.pair.AccessKey))

		o.awaitTrust()
		o.settle()
		o.stop()
		for _, h := range []holder{user, key, member, o.with(chosen)} {
			for _, bucket := range []string{plain, limited, recreated} {
				o.want(h.do("PUT", "/"+bucket+"/k", "new"), 200, "")
				o.want(h.do("GET", "/"+bucket+"/k", ""), 200, "new")
			}
			o.want(h.do("GET", "/"+denied+"/k", ""), 403, "explicit deny")
			o.want(h.do("DELETE", "/"+plain+"/k", ""), 403, "explicit deny")
		}
		o.want(removed.do("GET", "/"+plain+"/k", ""), 403, "InvalidAccessKeyId")
	})
}

// The surviving replica has missed a change of the policy, which happened before or after the upgrade to a release with witnesses.
func TestWitnessRejectsAnOutdatedReplica(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var intact, early string
		o, ctx := newOutage(t, func(o *outage) {
			intact, early = o.name("intact", reserved.Policy), o.name("early", reserved.Policy)
			for bucket, groups := range map[string][]foci.Group{intact: {1, 2, 3}, early: {2, 3}} {
				storeUnwitnessed(t, o.peer, reserved.Name(reserved.Marker, bucket), "", 1, 2, 3)
				storeUnwitnessed(t, o.peer, reserved.Name(reserved.Policy, bucket), policyOf(bucket, denyAllGets), groups...)
			}
		}), t.Context()
		policy := func(stem string) (string, foci.Name) {
			bucket := o.name(stem, reserved.Policy)
			o.bucket(bucket)
			return bucket, reserved.Name(reserved.Policy, bucket)
		}
		o.awaitTrust()

		added, addedPolicy := policy("added")
		replaced, replacedPolicy := policy("replaced")
		removed, removedPolicy := policy("removed")
		o.storeOn(replacedPolicy, record.OpPut, policyOf(replaced, allowPublicRead), 1, 2, 3)
		o.storeOn(removedPolicy, record.OpPut, policyOf(removed, allowPublicRead), 1, 2, 3)
		o.storeOn(addedPolicy, record.OpPut, policyOf(added, denyAllGets), 2, 3)
		o.storeOn(replacedPolicy, record.OpPut, policyOf(replaced, denyAllGets), 2, 3)
		o.storeOn(removedPolicy, record.OpRemove, "", 2, 3)
		o.stop()

		if p, err := o.s.catalog.Policy(ctx, intact); p == nil {
			t.Errorf("a policy from before the upgrade is unreadable: %v", err)
		}
		impatient := o.s.s.With(client.SessionOptions{Timeout: time.Second})
		for bucket, want := range map[string]string{
			early: policyOf(early, denyAllGets), added: policyOf(added, denyAllGets), replaced: policyOf(replaced, denyAllGets), removed: "",
		} {
			// The read succeeds only if a background read has repaired the replica.
			reader := catalog.New(peer.With(impatient, peer.Options{Witnesses: true}), time.Now)
			if got, err := reader.Read(ctx, bucket, catalog.Policy); err == nil && string(got) != want {
				t.Errorf("bucket %s has the outdated policy %q", bucket, got)
			}
		}

		n := reserved.Name(reserved.Policy, intact)
		for i := 0; o.isLost(n) || !o.isLost(reserved.Name(reserved.Witnesses, n.Key)); i++ {
			n = reserved.Name(reserved.Policy, fmt.Sprint("unwitnessed", i))
		}
		_, putErr := impatient.Put(ctx, n, strings.NewReader("{}"), 2, client.PutOptions{})
		if _, err := o.s.s.Stat(ctx, n); putErr == nil || foci.KindOf(err) != foci.NotFound {
			t.Errorf("a record was stored without its witness: %v, %v", putErr, err)
		}
	})
}

func TestOnlyUnusedWitnessesAreRemoved(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		o, ctx := newOutage(t), t.Context()
		o.awaitTrust()
		const witnesses = reserved.Witnesses + reserved.UserLimits
		o.storeOn(reserved.Name(witnesses, "crashed"), record.OpPut, "", 1, 2, 3)
		o.storeOn(reserved.Name(reserved.UserLimits, "unfinished"), record.OpPut, "{}", 3)
		o.storeOn(reserved.Name(reserved.UserLimits, "removed"), record.OpRemove, "", 1, 2, 3)
		for _, age := range []time.Duration{0, witness.Grace + time.Minute} {
			o.passed.Store(int64(age))
			o.check(o.s.catalog.CheckWitnesses(ctx))
			for name, want := range map[string]bool{"crashed": age == 0, "unfinished": true, "removed": true} {
				if got := o.hasRecord(witnesses, name); got != want {
					t.Errorf("after %v, the existence of the witness of %s is %v", age, name, got)
				}
			}
		}
	})
}

func TestWitnessesOnFullDisks(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		o := newOutage(t)
		o.bucket("full")
		o.putPolicy("full", denyAllGets)
		o.disk.freeMiB.Store(21)
		o.want(o.do("PUT", "/another", ""), 507, "")
		o.want(o.do("DELETE", "/full", ""), 204, "")
	})
}
