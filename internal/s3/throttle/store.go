package throttle

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Limit holds the rates that each gateway allows. A rate of zero is unlimited.
type Limit struct {
	Requests int64 `json:"requests_per_second,omitempty"`
	Bytes    int64 `json:"bytes_per_second,omitempty"`
}

// The ranges of the rates. Below MinBytes, clients would time out while their send buffers drain.
const (
	MaxRequests = 1_000_000
	MinBytes    = 64 << 10
	MaxBytes    = 1 << 40
)

// Validate fails with Invalid if a rate is out of range.
func (l Limit) Validate() error {
	switch {
	case l.Requests < 0 || l.Requests > MaxRequests:
		return foci.Errorf(foci.Invalid, "a limit of %d requests per second is out of range: want 1 to %d, or 0 for no limit", l.Requests, MaxRequests)
	case l.Bytes != 0 && (l.Bytes < MinBytes || l.Bytes > MaxBytes):
		return foci.Errorf(foci.Invalid, "a limit of %v per second is out of range: want %v to %v, or 0 for no limit",
			display.Size(l.Bytes), display.Size(MinBytes), display.Size(MaxBytes))
	}
	return nil
}

func parseLimit(text []byte) (l Limit, err error) {
	if err := json.Unmarshal(text, &l); err != nil {
		return Limit{}, err
	}
	return l, l.Validate()
}

// Kind is a kind of [Subject].
type Kind string

// The kinds of subjects.
const (
	User   Kind = "user"   // A user shares one allowance with all its keys and sessions.
	Role   Kind = "role"   // Each user and each OpenID person in a role has a separate allowance.
	Bucket Kind = "bucket" // All users of a bucket share one allowance, and anonymous requests share another.
)

// documents describes the records of each kind.
var documents = map[Kind]*catalog.Document{
	User: document(reserved.UserLimits), Role: document(account.RoleLimits), Bucket: catalog.Bound(*document(reserved.Limits)),
}

func document(prefix string) *catalog.Document {
	return &catalog.Document{Prefix: prefix, Parse: func(_ string, text []byte) (any, error) { return parseLimit(text) }}
}

// Subject is the owner of a limit.
type Subject struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name"`
}

func (s Subject) String() string { return string(s.Kind) + " " + s.Name }

// Validate fails with Invalid unless the subject could exist.
func (s Subject) Validate() error {
	switch {
	case s.Kind == User:
		return account.CheckName(s.Name)
	case s.Kind == Role:
		return account.CheckRoleName(s.Name)
	case s.Kind != Bucket:
		return foci.Errorf(foci.Invalid, "%q cannot have a limit: want user, role or bucket", foci.Clip(string(s.Kind)))
	case rights.IsReserved(s.Name):
		return foci.Errorf(foci.Invalid, "bucket %s is reserved for the cluster", foci.Clip(s.Name))
	}
	return foci.ValidateBucket(s.Name)
}

// Store reads and changes the limits of a cluster. It caches nothing, and is safe for concurrent use.
type Store struct {
	// Session must belong to a node or to an administrator.
	Session *client.Session
}

func (s Store) catalog() *catalog.Catalog { return catalog.New(s.Session, time.Now) }

// Get returns a subject's limit, which is zero if there is none. It does not check that the subject exists.
func (s Store) Get(ctx context.Context, of Subject) (Limit, error) {
	if err := of.Validate(); err != nil {
		return Limit{}, err
	}
	text, err := s.catalog().Read(ctx, of.Name, documents[of.Kind])
	if err != nil || text == nil {
		return Limit{}, err
	}
	l, err := parseLimit(text)
	if err != nil {
		return Limit{}, &foci.Error{Kind: foci.Corrupt, Where: of.String(), Msg: "the limit cannot be read", Err: err, Fix: "run foci limit rm " + of.String()}
	}
	return l, nil
}

// Check fails if [Store.Set] would refuse a limit for any reason other than a missing subject. It sends no request.
func (s Store) Check(of Subject, l Limit) error {
	if err := cmp.Or(of.Validate(), l.Validate()); err != nil || l == (Limit{}) {
		return err
	}
	if of.Kind == Bucket && s.Session.Client().Bucket(of.Name).FileSystem {
		return &foci.Error{Kind: foci.Invalid, Where: of.String(), Msg: "the bucket holds a file system, and limits do not apply to mounts"}
	}
	return nil
}

// Set replaces a subject's limit. The zero limit removes the record. Set fails with NotFound if the subject does not exist.
func (s Store) Set(ctx context.Context, of Subject, l Limit) error {
	if err := of.Validate(); err != nil {
		return err
	}
	if err := s.require(ctx, of); err != nil { // The read also refreshes an outdated layout.
		return err
	}
	if err := s.Check(of, l); err != nil {
		return err
	}
	if l == (Limit{}) {
		return s.Remove(ctx, of)
	}
	text, _ := json.Marshal(l) // never fails
	d := documents[of.Kind]
	if of.Kind == Bucket { // The catalog also writes the bucket's marker, so that the bucket outlives its last object.
		return s.catalog().Store(ctx, of.Name, d, text)
	}
	_, err := s.Session.Put(ctx, reserved.Name(d.Prefix, of.Name), bytes.NewReader(text), int64(len(text)), client.PutOptions{})
	return err
}

// require fails with NotFound unless a subject exists.
func (s Store) require(ctx context.Context, of Subject) (err error) {
	switch of.Kind {
	case User:
		_, err = account.Users{Session: s.Session}.Find(ctx, of.Name)
	case Role:
		_, err = account.Roles{Session: s.Session}.Get(ctx, of.Name)
	default:
		var exists bool
		if exists, err = s.Session.BucketExists(ctx, of.Name); err == nil && !exists {
			err = &foci.Error{Kind: foci.NotFound, Where: of.String(), Msg: "there is no such bucket", Fix: "list the buckets with foci bucket ls"}
		}
	}
	return err
}

// Remove removes a subject's limit. It succeeds if there is no limit.
func (s Store) Remove(ctx context.Context, of Subject) error {
	if err := of.Validate(); err != nil {
		return err
	}
	return s.catalog().Remove(ctx, of.Name, documents[of.Kind])
}

// Entry is a subject with its limit.
type Entry struct {
	Subject
	Limit
}

// All returns the limits of the existing users, roles and buckets, in that order and then by name.
func (s Store) All(ctx context.Context) (all []Entry, err error) {
	for _, kind := range []Kind{User, Role, Bucket} {
		prefix := documents[kind].Prefix
		for item, err := range s.Session.List(ctx, reserved.Bucket, client.ListOptions{Prefix: prefix}) {
			if err != nil {
				return nil, fmt.Errorf("listing the limits: %w", err)
			}
			e := Entry{Subject: Subject{kind, strings.TrimPrefix(item.Key, prefix)}}
			if e.Subject.Validate() != nil { // The records of roles share the key prefix of the records of users.
				continue
			}
			if err = s.require(ctx, e.Subject); err == nil {
				e.Limit, err = s.Get(ctx, e.Subject)
			}
			if err != nil && foci.KindOf(err) != foci.NotFound {
				return nil, err
			}
			if e.Limit != (Limit{}) {
				all = append(all, e)
			}
		}
	}
	return all, nil
}
