// Package provision creates the users and buckets that a deployment declares, such as those in the values of the Helm chart.
//
// The cluster keeps a record of the declaration that was last applied to each user and bucket. [Apply] changes only the
// fields in which the present declaration differs from that record. An administrator's change therefore lasts until the
// declaration of the same field changes, and a user or bucket that an administrator has removed stays removed. Once a
// declaration has replaced a key, another node's variables may be outdated and still hold the old key. Only the node or
// the Helm release that declared the current key can therefore bring the old key back. [DisableUnlisted] disables the
// users that were removed from the values of a Helm release.
//
// Every write is a compare-and-set or is idempotent, so several nodes may apply the same declaration at once.
//
// The package has no goroutines and no locks.
package provision

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/transport/auth"
)

// MaxItems is the maximum number of users, and of buckets, in a declaration.
const MaxItems = 256

// Declaration lists users and buckets.
type Declaration struct {
	// Root is the deployment's main user, or nil. When its name changes, the user with the former name is removed. In
	// contrast, [Apply] does not remove a user or bucket that is dropped from the lists.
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
// It fails with PreconditionFailed if another node has changed a record first.
func Apply(ctx context.Context, cl *client.Client, keys *auth.Keys, d *Declaration, log *slog.Logger) (refused error) {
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

// IsRefusal reports whether an error of [Apply] lasts until someone changes the declaration or the cluster.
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

// declared returns the table of the applied declarations of one type. Its records have names such as
// provisioned/user/alice.
func declared[T any](s *client.Session, prefix string) table.Table[T] {
	return table.New[T](s, reserved.Bucket, reserved.Declared+prefix)
}

func about(kind, name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %s: %w", kind, name, err)
}
