package notify

import (
	"fmt"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/notification"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

// wantRefusal waits until opening the worker fails with the given text.
func (r *rig) wantRefusal(text string) {
	r.t.Helper()
	r.retry("a refusal", func() error {
		w, err := r.tryOpen()
		if err == nil {
			r.t.Fatalf("the worker has opened, want an error with %q; closing it: %v", text, w.Close())
		}
		return lacking(err, text)
	})
}

// lacking fails unless err has the given text.
func lacking(err error, text string) error {
	if err == nil || !strings.Contains(err.Error(), text) {
		return fmt.Errorf("got %v, want an error with %q", err, text)
	}
	return nil
}

func testPermission(r *rig) {
	r.start(notification.Rule{})
	allow := func(users, buckets []string) {
		check(r.t, destination.NewStore(r.s).Update(r.t.Context(), r.bucket, nil, func(d *destination.Destination) error {
			d.Users, d.Buckets = users, buckets
			return nil
		}))
	}
	allow([]string{"bob"}, nil)
	r.wantRefusal("only administrators")
	allow(nil, []string{r.bucket})
	r.open()
}

func testOwner(r *rig) {
	t, ctx, users := r.t, r.t.Context(), account.Users{Session: r.s}
	const refusal = "the rule's owner carol"
	check(t, destination.NewStore(r.s).Update(ctx, r.bucket, nil, func(d *destination.Destination) error {
		d.Buckets = []string{r.bucket}
		return nil
	}))
	policy := func(effect, network string) {
		text := fmt.Sprintf(`{"Statement":[{"Effect":%q,"Principal":{"AWS":"arn:aws:iam:::user/carol"},"Action":"s3:ListBucket","Resource":"arn:aws:s3:::%s",
			"Condition":{"IpAddress":{"aws:SourceIp":%q}}}]}`, effect, r.bucket, network)
		must(r.s.Put(ctx, reserved.Name(reserved.Policy, r.bucket), strings.NewReader(text), int64(len(text)), client.PutOptions{}))(t)
	}
	r.owner = job.Owner{Name: "carol", Rights: "*=rw", Conditions: map[string]string{"aws:sourceip": "10.0.0.1"}}
	r.start(notification.Rule{})

	r.denied = foci.Errorf(foci.Denied, "on the list")
	r.wantRefusal(refusal)
	r.denied = nil
	policy("Deny", "10.0.0.0/8")
	r.wantRefusal(refusal)
	policy("Allow", "192.168.0.0/16")
	check(t, users.Add(ctx, "carol", must(rights.Parse(r.bucket+"=w"))(t), account.NewSecret()))
	r.wantRefusal(refusal)
	policy("Allow", "10.0.0.0/8")
	r.open()

	check(t, users.Remove(ctx, "carol"))
	r.retry("the running rule to stop", func() error { return lacking(r.worker.NotifyGap(ctx, time.Now(), time.Now()), refusal) })
}

// testOwnersName replaces the owner of a rule by a new user of the same name.
func testOwnersName(r *rig) {
	t, ctx, users, jobs := r.t, r.t.Context(), account.Users{Session: r.s}, job.Store{Session: r.s}
	check(t, destination.NewStore(r.s).Update(ctx, r.bucket, nil, func(d *destination.Destination) error {
		d.Buckets = []string{r.bucket}
		return nil
	}))
	add := func() {
		check(t, users.TakeOver(ctx, "erin", account.Access{Rights: rights.Data()}, account.NewSecret()))
	}
	setOwner := func(owner job.Owner) {
		r.env.Job = must(jobs.Update(ctx, r.env.Job.Name, func(j *job.Job) error { j.Owner = owner; return nil }))(t)
	}
	wantEnded := func() {
		t.Helper()
		r.env.Job = must(jobs.Get(ctx, r.env.Job.Name))(t)
		r.wantRefusal("the rule's owner erin")
	}
	add()
	unbound := job.Owner{Name: "erin"} // Release 0.6.0 stores only the name.
	bound := job.Owner{Name: "erin", Origin: must(users.Origin(ctx, account.Identity{User: "erin"}))(t)}
	r.owner = bound
	r.start(notification.Rule{})
	check(t, users.Renew(ctx, "erin", account.NewSecret(), account.Rotation{}))
	r.open()

	// Release 0.6.0 has removed the user, and has left the rule unchanged.
	check(t, users.Remove(ctx, "erin"))
	setOwner(unbound)
	add()
	wantEnded()

	// Release 0.6.0 has removed and added the user.
	setOwner(bound)
	wantEnded()

	// Release 0.6.0 may add the user, so the removal must end the rule.
	setOwner(unbound)
	check(t, users.Remove(ctx, "erin"))
	if owner := must(jobs.Get(ctx, r.env.Job.Name))(t).Owner; !owner.IsRemoved() {
		t.Errorf("the removal has left the owner %+v", owner)
	}
}

func testOwnersKey(r *rig) {
	t, ctx, users := r.t, r.t.Context(), account.Users{Session: r.s}
	check(t, destination.NewStore(r.s).Update(ctx, r.bucket, nil, func(d *destination.Destination) error {
		d.Users = []string{"dave"}
		return nil
	}))
	check(t, users.Add(ctx, "dave", rights.Data(), account.NewSecret()))
	pair := must(users.AddKey(ctx, "dave", account.KeySpec{Name: "app"}, account.NewSecret()))(t)
	key := must(account.NewDirectory(nil, users).Find(ctx, pair.AccessKey, time.Now()))(t)
	r.owner = job.Owner{Name: "dave", Key: key.Identity.KeyID}
	r.start(notification.Rule{})

	check(t, users.RemoveKey(ctx, "dave", "app"))
	must(users.AddKey(ctx, "dave", account.KeySpec{Name: "app"}, account.NewSecret()))(t)
	r.wantRefusal("the access key with which dave added the rule")
}

func testRedefined(r *rig) {
	t, ctx, all, jobs := r.t, r.t.Context(), destination.NewStore(r.s), job.Store{Session: r.s}
	r.owner = job.Owner{}
	r.start(notification.Rule{})
	d := must(all.Get(ctx, r.bucket))(t)
	check(t, all.Remove(ctx, d.Name))
	check(t, all.Add(ctx, *d, destination.Secret{SigningKey: testKey}))
	r.wantRefusal("foci jobs resume")

	check(t, jobs.Resume(ctx, r.env.Job.Name))
	r.env.Job = must(jobs.Get(ctx, r.env.Job.Name))(t)
	r.open()
}
