package held

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/apitoken"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Prefix begins the keys of all held records in the reserved bucket.
const Prefix = reserved.HeldItems

// Kind is a kind of item. Its values are part of the stored format.
type Kind string

// The kinds of items. The kind of a bucket's setting is the key prefix of that setting.
const (
	Policy     Kind = "policy"
	ACL        Kind = "acl"
	Ownership  Kind = "ownership"
	ObjectACLs Kind = "object-acls" // ObjectACLs has one record for each version; see [PutObjectACL].
	CORS       Kind = "cors"
	Website    Kind = "website"
	Export     Kind = "export"      // The content of Export is a [client.Export] in JSON.
	ClusterKey Kind = "cluster-key" // ClusterKey is the item for the credentials that were signed with the old cluster key.
	Provider   Kind = "provider"
	Token      Kind = "token"
	Secret     Kind = "secret" // Secret is the backup's record of an administrator who also exists in the new cluster.
	User       Kind = "user"
	UserGroup  Kind = "user-group"
	Logging    Kind = "logging"
	Lifecycle  Kind = "lifecycle"
	Takeover   Kind = "takeover" // Takeover ends the trial of a restored cluster.
	Job        Kind = "job"

	SnapshotSchedule Kind = "snapshot-schedule" // See [StoreSchedule].
)

// Kinds lists the kinds in the order in which they are switched on. Logs and jobs come last, because they need their owners.
var Kinds = []Kind{Policy, ACL, Ownership, ObjectACLs, CORS, Website, Export, ClusterKey, Provider, Token, UserGroup, Secret, User, Logging, Lifecycle, SnapshotSchedule, Takeover, Job}

// Name returns the name of an item's held record.
func Name(k Kind, name string) foci.Name { return reserved.Name(Prefix+string(k)+"/", name) }

// place returns the name of the record that puts a setting, a user or a provider into effect.
func place(k Kind, name string) foci.Name { return reserved.Name(string(k)+"/", name) }

// Record is the content of a record in the reserved bucket.
type Record struct {
	Data, Meta []byte
}

// Put holds an item.
func Put(ctx context.Context, s *client.Session, k Kind, name string, content []byte) error {
	return write(ctx, s, Name(k, name), Record{Data: content}, client.PutOptions{})
}

// MayHold reports whether a record can grant access or delete data, and so must be passed to [Store].
func MayHold(n foci.Name) bool { return reserved.KindOf(n).Has(reserved.Held) }

// Store saves a record of a backup as a held record, and stores its stand-in. If the record grants and deletes nothing,
// Store reports false, and the caller must store the record itself. Store can be repeated.
func Store(ctx context.Context, s *client.Session, n foci.Name, r Record) (isHeld bool, err error) {
	if !MayHold(n) {
		return false, nil
	}
	if n.Key == reserved.Tokens {
		return storeTokens(ctx, s, n, r)
	}
	kind, name, _ := strings.Cut(n.Key, "/")
	var standIn []byte
	switch Kind(kind) {
	case User:
		if standIn, err = account.HeldRecord(name, r.Data); standIn == nil {
			return false, err
		}
		r.Data = nil
	case UserGroup:
		if standIn, err = account.HeldUserGroup(r.Data); standIn == nil {
			return false, err
		}
		r.Data = nil
	case Policy:
		if standIn, isHeld = iam.WithoutAllows(r.Data); !isHeld {
			return false, nil
		}
	case Ownership:
		if owner, _ := catalog.Ownership.Parse(name, r.Data); owner == s3xml.Enforced {
			return false, nil
		}
	}
	if standIn != nil {
		if err := Create(ctx, s, n, Record{standIn, r.Meta}); err != nil {
			return false, err
		}
	}
	return true, write(ctx, s, Name(Kind(kind), name), r, client.PutOptions{})
}

func storeTokens(ctx context.Context, s *client.Session, n foci.Name, r Record) (isHeld bool, err error) {
	var set apitoken.Set
	if json.Unmarshal(r.Data, &set) != nil || len(set.Tokens) == 0 { // A malformed record accepts no token.
		return false, nil
	}
	// Without the record, the API would return 404, which a client could mistake for a removed resource.
	if err := Create(ctx, s, n, Record{Data: []byte(`{"tokens":[]}`)}); err != nil {
		return false, err
	}
	for _, t := range set.Tokens {
		if err := PutJSON(ctx, s, Token, t.Name, t); err != nil {
			return false, err
		}
	}
	return true, nil
}

// PutJSON is like [Put] for the JSON encoding of v.
func PutJSON(ctx context.Context, s *client.Session, k Kind, name string, v any) error {
	content, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return Put(ctx, s, k, name, content)
}

// Create stores a record in its place, unless that record exists.
func Create(ctx context.Context, s *client.Session, n foci.Name, r Record) error {
	return foci.Except(write(ctx, s, n, r, client.PutOptions{IfAbsent: true}), foci.PreconditionFailed)
}

func write(ctx context.Context, s *client.Session, n foci.Name, r Record, o client.PutOptions) error {
	o.Meta = client.Meta(r.Meta)
	_, err := s.Put(ctx, n, bytes.NewReader(r.Data), int64(len(r.Data)), o)
	return err
}

// Read returns a record and its version. The version is zero if the record does not exist.
func Read(ctx context.Context, s *client.Session, n foci.Name) (Record, foci.Version, error) {
	o, err := s.Get(ctx, n, client.GetOptions{})
	if err != nil {
		return Record{}, foci.Version{}, foci.Except(err, foci.NotFound)
	}
	data, err := io.ReadAll(o)
	return Record{data, o.Meta}, o.Version, errors.Join(err, o.Close())
}
