package container

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/transport/auth"
)

// A deployment declares users and buckets in variables or in the values of the Helm chart. The cluster keeps a record of
// the declaration that was last applied to each user and bucket. [Declaration.Apply] requests only the settings in which
// the present declaration differs from that record, and package declare validates and performs the requests.
//
// An administrator's change therefore lasts until the declaration of the same setting changes, and a user or bucket that
// an administrator has removed stays removed. Once a declaration has replaced a key, another node's variables may be
// outdated and still hold the old key. Only the node or the Helm release that declared the current key can therefore
// bring the old key back.
//
// Every write is a compare-and-set or is idempotent, so several nodes may apply the same declaration at once.

// MaxItems is the maximum number of users, and of buckets, in a declaration.
const MaxItems = 256

// Declaration lists users and buckets.
type Declaration struct {
	// Root is the deployment's main user, or nil. When its name changes, the user with the former name is removed. In
	// contrast, [Declaration.Apply] does not remove a user or bucket that is dropped from the lists.
	Root    *User
	Users   []User
	Buckets []Bucket
	// Compress is the cluster's default compression for new buckets. An empty value leaves the default unchanged.
	// An empty value is also omitted from the digest, because a changed digest would make an upgraded node apply an
	// outdated declaration again.
	Compress client.Compression `json:",omitempty"`
	// Roster is nil unless the deployment is a Helm release. It is not a part of the digest.
	Roster *Roster `json:"-"`
	// Node identifies the node whose variables hold the declaration. It is not a part of the digest.
	Node string `json:"-"`
}

// Check fails with Invalid if the declaration could never be applied.
func (d *Declaration) Check() error {
	if len(d.Users) > MaxItems || len(d.Buckets) > MaxItems {
		return foci.Errorf(foci.Invalid, "%d users and %d buckets are declared: want at most %d of each", len(d.Users), len(d.Buckets), MaxItems)
	}
	if err := layout.Compression(d.Compress).Check(); err != nil {
		return err
	}
	users := d.Users
	if d.Root != nil {
		users = append(slices.Clip(users), *d.Root)
	}
	for i, u := range users {
		if err := u.Check(); err != nil {
			return err
		}
		if slices.ContainsFunc(users[:i], func(other User) bool { return other.Name == u.Name }) {
			return foci.Errorf(foci.Invalid, "user %s is declared twice: remove one of the declarations", u.Name)
		}
	}
	for i, b := range d.Buckets {
		if err := b.check(); err != nil {
			return err
		}
		if slices.ContainsFunc(d.Buckets[:i], func(other Bucket) bool { return other.Name == b.Name }) {
			return foci.Errorf(foci.Invalid, "bucket %s is declared twice: remove one of the declarations", b.Name)
		}
	}
	return nil
}

// Digest identifies the declaration. It depends on the secrets, so store it as carefully as a key.
func (d *Declaration) Digest() string {
	text, _ := json.Marshal(d) // A Declaration has no field that can fail to encode.
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// Apply applies a declaration. It needs an administrator's or a node's client, and the cluster keys.
//
// Apply continues past a user or bucket that the cluster refuses, and stops at any other error. It is safe to repeat.
// It fails with PreconditionFailed or Conflict if another node has made a change first.
func (d *Declaration) Apply(ctx context.Context, cl *client.Client, keys *auth.Keys, log *slog.Logger) (refused error) {
	if err := d.Check(); err != nil {
		return err
	}
	a := applier{session: cl.Session(client.SessionOptions{}), keys: keys, log: log, source: d.Node}
	if d.Roster != nil {
		a.release, a.source = d.Roster.Release, d.Roster.Release
	}
	var steps []func() error
	if d.Root != nil {
		steps = append(steps, func() error { return about("user", d.Root.Name, a.root(ctx, d)) })
	}
	for _, u := range d.Users {
		steps = append(steps, func() error { return about("user", u.Name, a.user(ctx, u, false)) })
	}
	if d.Compress != "" { // The default comes first, so that the declared buckets get it.
		steps = append(steps, func() error { return about("default", "compression", a.defaultCompression(ctx, d.Compress)) })
	}
	for _, b := range d.Buckets {
		steps = append(steps, func() error { return about("bucket", b.Name, a.bucket(ctx, b)) })
	}
	for _, step := range steps {
		switch err := step(); {
		case err == nil:
		case !IsRefusal(err):
			return err
		case refused == nil:
			refused = err
		}
	}
	return refused
}

// IsRefusal reports whether an error of [Declaration.Apply] lasts until someone changes the declaration or the cluster.
func IsRefusal(err error) bool {
	kind := foci.KindOf(err)
	return kind == foci.Invalid || kind == foci.Denied
}

// applier applies the parts of a declaration.
type applier struct {
	session *client.Session
	keys    *auth.Keys
	log     *slog.Logger
	release string // release names the Helm release, or is empty.
	source  string // source identifies who declares the secrets: the Helm release, whose pods share their Secrets, or else the node.
}

// requestTimeout limits the creation of a bucket.
const requestTimeout = time.Minute

// request performs a request, unless it has no settings. No operator is present to confirm a risk, so the declaration
// itself counts as the confirmation. If refusal is not nil, a request with a risk fails with that error instead.
func (a applier) request(ctx context.Context, in declare.Collection, action, name string, s declare.Settings, refusal error) error {
	if len(s) == 0 {
		return nil
	}
	_, err := in.Perform(ctx, a.session.Client(), action, name, s, declare.Call{
		AcceptRisks: refusal == nil, SkipDigests: true, Timeout: requestTimeout,
		Why: "a declared " + in.Noun, Confirm: func(declare.Edit) error { return refusal },
	})
	return err
}

// compressionRecord holds the default compression that was last applied.
type compressionRecord struct {
	Compress client.Compression `json:"compress"`
}

// defaultCompression sets the compression of new buckets, unless the same default has been applied before.
func (a applier) defaultCompression(ctx context.Context, c client.Compression) error {
	const key = "compression"
	records := declared[compressionRecord](a.session, "")
	last, version, err := records.Get(ctx, key)
	if err != nil || last.Compress == c {
		return err
	}
	if err := bucketlayout.SetDefaultCompression(ctx, a.session.Client(), c, "the declared default"); err != nil {
		return err
	}
	_, err = records.Put(ctx, key, compressionRecord{c}, version)
	return err
}

// declared returns the table of the applied declarations of one type. Its records have names such as
// provisioned/user/alice.
func declared[T any](s *client.Session, prefix string) table.Table[T] {
	return table.New[T](s, reserved.Bucket, reserved.Declared+prefix)
}

func about(kind, name string, err error) error {
	if _, isNamed := errors.AsType[*declare.FieldError](err); isNamed || err == nil {
		return err
	}
	return fmt.Errorf("%s %s: %w", kind, name, err)
}
