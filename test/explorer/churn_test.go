package explorer

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/client"
)

const (
	churnNames = 3 // churnNames is the number of names that a life reuses.
	churnKeys  = 2 // churnKeys is the number of objects in each bucket under such a name.
	// cacheTime is the time within which every gateway notices a change of a bucket.
	cacheTime = 2 * time.Second
)

// churned is a name under which one client creates, writes and removes buckets with random specifications. The client
// belongs to one step, and later steps continue with the same name.
type churned struct {
	name string
	// current is the creation that the bucket has come from. It is nil while the bucket is absent, or may be absent.
	current *request
	// unanswered lists the creations with an unknown outcome. Each of them may take effect at any later time.
	unanswered []request
	// values holds the value of each key whose write was acknowledged, or "" if its bucket was removed since.
	values      map[string]string
	written     int  // written counts the keys.
	isImplicit  bool // isImplicit reports that a write has created the bucket, which then ends with its last object.
	isAbandoned bool // isAbandoned reports that a removal has an unknown outcome, so the bucket may vanish at any time.
	// hadOneReplica reports that a creation has asked for a single replica.
	hadOneReplica atomic.Bool
}

// request is a creation of a bucket.
type request struct {
	spec
	answered int64 // answered is when the bucket was known to exist.
}

// churnBuckets lets buckets come and go while the default redundancy changes, with or without a conversion, and while
// machines are killed.
func (l *life) churnBuckets(r *rand.Rand) {
	if len(l.site.members()) == 0 {
		return
	}
	for len(l.churned) < churnNames {
		b := &churned{name: fmt.Sprint("churned", len(l.churned)+1), values: map[string]string{}}
		l.churned, l.otherBuckets = append(l.churned, b), append(l.otherBuckets, b.name)
		own := fork(r)
		l.finalChecks = append(l.finalChecks, func(m *machine) error { return b.verify(l.visit(m), own) })
	}
	choices := l.ownRedundancies()
	for _, b := range l.churned {
		v, own := l.visit(pick(r, l.site.members())), fork(r)
		l.clients.Go(func() {
			for i := 1 + own.IntN(4); i > 0 && !b.isAbandoned; i-- {
				if err := b.churn(v, own, choices); err != nil {
					l.logf("%s: %.600v", b.name, err)
					time.Sleep(5 * time.Second)
				}
			}
		})
	}
	switch choice := pick(r, redundancies(len(l.site.disks()))); {
	case choice == "" || r.IntN(4) == 0:
	case r.IntN(3) > 0:
		l.change(r, "redundancy", choice, "--yes")
	case isCode(choice):
		l.change(r, "layout", "erasure", choice, "--yes")
	default:
		l.change(r, "layout", "erasure", "off")
	}
	for range r.IntN(3) {
		time.Sleep(thinkTime(r))
		l.killBriefly(r)
	}
}

// killBriefly kills a machine at one of its next changes, and starts the machine again.
func (l *life) killBriefly(r *rand.Rand) {
	m := pick(r, l.site.members())
	if m == nil {
		return
	}
	m.atChange(r, r.IntN(2) == 0, func() {
		l.logf("kill %v", m)
		m.end(intact)
	})
	l.restart(m)
	l.faulted(r, false, nil)
}

// ownRedundancies returns the redundancies that a churned bucket may choose. A single replica is among them only in a life
// that destroys no data, because such a bucket would void the promise with which a destructive fault has begun.
func (l *life) ownRedundancies() []string {
	all := redundancies(len(l.site.disks()))
	destroys := func(s step) bool {
		return strings.HasPrefix(s.Action, "lose-") || slices.Contains([]string{"damage-disk", "old-copies", "drill"}, s.Action)
	}
	if !slices.ContainsFunc(l.plan.Steps, destroys) {
		all = append(all, "1")
	}
	return all
}

// churn removes the bucket if it exists, and creates and fills the next one.
func (b *churned) churn(v visitor, r *rand.Rand, redundancies []string) error {
	time.Sleep(thinkTime(r))
	if b.current != nil {
		if err := b.remove(v, r); err != nil {
			return err
		}
	}
	creators := []creator{byS3, byCommand, byConsole, byAPI}
	if len(b.unanswered) == 0 { // A declaration would change a bucket that a late request has created.
		creators = append(creators, byDeclaration, byFirstWrite)
	}
	c := pick(r, creators)
	if err := b.create(v, c, drawSpec(r, redundancies).within(c.features)); err != nil {
		return err
	}
	for range churnKeys {
		b.written++
		key := fmt.Sprint("key", b.written)
		value, err := v.store(b.name, key, v.drawSize(r))
		if err != nil {
			return err
		}
		b.values[key] = value
	}
	return v.checkObjects(b.name, b.values)
}

func (b *churned) remove(v visitor, r *rand.Rand) error {
	ctx, cancel := context.WithTimeout(context.Background(), commandLimit)
	defer cancel()
	err := v.remove(ctx, b.name, b.current.spec, r.IntN(2) == 0)
	isGone := codeOf(err) == minio.NoSuchBucket || err != nil && strings.Contains(err.Error(), "there is no such bucket")
	if isGone && b.isImplicit {
		err = nil
	}
	v.logf("remove %s: %.400v", b.name, err)
	b.current, b.isAbandoned = nil, err != nil
	for key := range b.values {
		b.values[key] = ""
	}
	return err
}

// create sends a creation, and checks that the bucket has the settings of exactly one request.
func (b *churned) create(v visitor, c creator, s spec) error {
	ctx, cancel := context.WithTimeout(context.Background(), commandLimit)
	defer cancel()
	if s.redundancy == "1" {
		b.hadOneReplica.Store(true)
	}
	createErr := c.create(v, ctx, b.name, s)
	v.logf("%s creates %s with %v: %.400v", c.name, b.name, s, createErr)
	own := request{spec: s}
	b.isImplicit = c.name == byFirstWrite.name
	candidates := append(slices.Clone(b.unanswered), own)
	if createErr == nil && c.isStrict {
		candidates = []request{own}
	}
	time.Sleep(cacheTime)
	got, exists, err := v.observe(b.name)
	if createErr != nil || err != nil {
		b.unanswered = append(b.unanswered, own)
	}
	switch {
	case err != nil:
		return err
	case !exists && createErr == nil:
		v.fail("creation", "%s has created %s, but the bucket does not exist", c.name, b.name)
	case !exists:
		return createErr
	}
	matches := where(candidates, func(q request) bool {
		return q.features == got.features && v.defaults.allows(b.name, q, got.redundancy, false)
	})
	if len(matches) == 0 {
		v.fail("creation", "%s has %v; want one of %v", b.name, got, candidates)
	}
	b.current = &request{matches[0].spec, now()}
	if slices.ContainsFunc(matches, func(q request) bool { return q.spec != matches[0].spec }) {
		b.current.redundancy = anyRedundancy
	}
	return nil
}

// verify is the final check of the name. A name without a bucket must accept a new one.
func (b *churned) verify(v visitor, r *rand.Rand) error {
	if b.isAbandoned {
		return nil
	}
	if b.current == nil {
		if err := b.create(v, byCommand, drawSpec(r, nil).within(byCommand.features)); err != nil {
			return err
		}
	}
	got, exists, err := v.observe(b.name)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), commandLimit)
	defer cancel()
	native, err := v.dial(ctx)
	if err != nil {
		return err
	}
	defer native.Close()
	v.defaults.note(native)
	switch {
	case !exists:
		v.fail("listing", "bucket %s has vanished", b.name)
	case got.features != b.current.features || !v.defaults.allows(b.name, *b.current, got.redundancy, true):
		v.fail("creation", "%s was created with %v, but has %v; %v", b.name, b.current.spec, got, v.defaults)
	}
	return v.checkObjects(b.name, b.values)
}

// noteDefault records the default redundancy with which the cluster starts.
func (l *life) noteDefault() error {
	native, err := client.Dial(context.Background(), l.visit(nil).config)
	if err != nil {
		return err
	}
	l.site.defaults.note(native)
	return native.Close()
}
