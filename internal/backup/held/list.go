package held

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/apitoken"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Item is an access grant, a rule or a job that waits for a confirmation.
type Item struct {
	Kind Kind   `json:"kind"`
	Name string `json:"name"`
	// Effect says what the item does once it is switched on. It can contain text that users have chosen.
	Effect string `json:"effect"`

	record  Record
	version foci.Version // version is the version of the held record.
	standIn foci.Version // standIn is the version of a policy's stand-in, or zero.
}

// String returns KIND/NAME, which selects the item in a [Choice].
func (it Item) String() string { return string(it.Kind) + "/" + it.Name }

var takeover = Item{
	Kind: Takeover, Name: "original",
	Effect: "takes the original cluster's place: jobs may use its destinations, and its credentials are renewed for this cluster",
}

// List returns the items that wait for a confirmation, in the order of [Kinds].
func List(ctx context.Context, s *client.Session) (items []Item, err error) {
	for it, err := range all(ctx, s) {
		if err != nil {
			return nil, err
		}
		if it.Effect != "" {
			items = append(items, it)
		}
	}
	slices.SortStableFunc(items, func(a, b Item) int { return slices.Index(Kinds, a.Kind) - slices.Index(Kinds, b.Kind) })
	return items, nil
}

// Any reports whether an item waits for a confirmation. It ignores the given kinds.
func Any(ctx context.Context, s *client.Session, ignored ...Kind) (bool, error) {
	for it, err := range all(ctx, s) {
		if err != nil || it.Effect != "" && !slices.Contains(ignored, it.Kind) {
			return err == nil, err
		}
	}
	return false, nil
}

// all yields the takeover of a trial, and the items of all held records. A stale item has no Effect.
func all(ctx context.Context, s *client.Session) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		if trial, err := (job.Store{Session: s}).Trial(ctx); trial != nil || err != nil {
			if !yield(takeover, err) || err != nil {
				return
			}
		}
		in := &inspector{s: s}
		var previous string
		for listed, err := range s.List(ctx, reserved.Bucket, client.ListOptions{Prefix: Prefix}) {
			if err != nil {
				yield(Item{}, err)
				return
			}
			kind, name, _ := strings.Cut(strings.TrimPrefix(listed.Key, Prefix), "/")
			it := Item{Kind: Kind(kind), Name: name}
			if it.Kind == ObjectACLs {
				it.Name, _, _ = strings.Cut(name, "/")
			}
			if it.String() == previous || it.Kind == Takeover || !slices.Contains(Kinds, it.Kind) {
				continue
			}
			previous = it.String()
			it.record, it.version, err = Read(ctx, s, reserved.Name("", listed.Key))
			if err == nil && !it.version.IsZero() {
				it.Effect, err = in.effect(ctx, &it)
			}
			if err != nil {
				err = fmt.Errorf("%v: %w", it, err)
			}
			if !yield(it, err) || err != nil {
				return
			}
		}
	}
}

// inspector compares held records with the cluster. It reads the roles and the jobs only once.
type inspector struct {
	s        *client.Session
	roles    []*account.Role
	hasRoles bool
	jobs     []job.Job
}

// effect returns the value of [Item.Effect], or "" if the item is stale.
func (in *inspector) effect(ctx context.Context, it *Item) (string, error) {
	switch it.Kind {
	case User, Secret:
		return in.user(ctx, it)
	case UserGroup:
		return in.userGroup(ctx, it)
	case Token:
		return in.token(ctx, it)
	case Job:
		return in.job(ctx, it)
	case SnapshotSchedule:
		return in.snapshotSchedule(ctx, it)
	case ClusterKey:
		return "the credentials of mounts and clients that the old cluster key has signed", nil
	case Provider:
	default:
		if gone, err := in.isBucketGone(ctx, it); gone || err != nil {
			return "", err
		}
	}
	switch it.Kind {
	case ObjectACLs:
		return "the grants in the ACLs of the restored objects", nil
	case Export:
		var e client.Export
		if err := json.Unmarshal(it.record.Data, &e); err != nil || in.s.Client().Bucket(it.Name).Export != nil {
			return "", err
		}
		return "shows the files of file system " + e.FileSystem + " through S3", nil
	}
	if taken, err := in.isPlaceTaken(ctx, it); taken || err != nil {
		return "", err
	}
	return describe(it), nil
}

// isBucketGone reports whether an item's bucket was removed. Another bucket may have its name.
func (in *inspector) isBucketGone(ctx context.Context, it *Item) (bool, error) {
	marker, err := in.s.StatChange(ctx, reserved.Bucket, client.Change{Key: reserved.Marker + it.Name})
	if err != nil || marker.Exists {
		// A restore into an existing bucket does not write the marker, and such a bucket can get its first marker later.
		return it.Kind != ObjectACLs && it.version.Less(marker.Newest), err
	}
	exists, err := in.s.BucketExists(ctx, it.Name)
	return !exists, err
}

// isPlaceTaken reports whether somebody has stored or removed an item's own record since the restore.
func (in *inspector) isPlaceTaken(ctx context.Context, it *Item) (bool, error) {
	n := place(it.Kind, it.Name)
	state, err := in.s.StatChange(ctx, n.Bucket, client.Change{Key: n.Key})
	if err != nil || !state.Exists {
		return it.version.Less(state.Newest), err
	}
	if it.Kind != Policy || it.version.Less(state.Newest) {
		return true, nil
	}
	var present Record
	present, it.standIn, err = Read(ctx, in.s, n)
	denies, _ := iam.WithoutAllows(it.record.Data)
	return !bytes.Equal(present.Data, denies), err
}

// describe returns the effect of a bucket's setting or of a provider.
func describe(it *Item) string {
	switch data := it.record.Data; it.Kind {
	case Policy:
		if iam.LoadPolicy(it.Name, data, string(it.record.Meta)).Public() {
			return "PUBLIC: the bucket policy allows requests from everybody"
		}
		return "the Allow statements of the bucket policy"
	case ACL:
		if acl, _ := s3xml.ReadACL(bytes.NewReader(data)); acl.Public() {
			return "PUBLIC: the bucket's ACL allows requests from everybody"
		}
		return "the bucket's ACL"
	case Ownership:
		return "enables the ACLs of the bucket and its objects, which can be public"
	case CORS:
		return "lets the pages of other sites send requests to the bucket"
	case Website:
		return "serves the bucket as a website"
	case Logging:
		return "writes the bucket's access log"
	case Lifecycle:
		rules, _ := s3xml.ReadStoredLifecycle(bytes.NewReader(data))
		var ids []string
		for _, r := range rules {
			if r.Enabled {
				ids = append(ids, r.ID)
			}
		}
		if ids == nil {
			return "lifecycle rules, which are all disabled"
		}
		return "DELETES data by the bucket's lifecycle" + listing(" rules", ids)
	}
	var p openid.Provider
	_ = json.Unmarshal(it.record.Data, &p) // A malformed provider accepts no login.
	var roles []string
	for _, r := range p.Rules {
		roles = append(roles, r.Role)
	}
	return "logins, keys and sessions from " + p.Issuer + listing("; roles", slices.Compact(slices.Sorted(slices.Values(roles))))
}

// listing returns a label and its names, or "" if there are no names.
func listing(label string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	return label + " " + strings.Join(names, ", ")
}

func (in *inspector) user(ctx context.Context, it *Item) (string, error) {
	users := account.Users{Session: in.s}
	user, err := users.Find(ctx, it.Name)
	switch {
	case err != nil:
		return "", foci.Except(err, foci.NotFound)
	case it.Kind == Secret && user.HasSecretOf(it.record.Data), it.Kind == User && !user.Held:
		return "", nil
	case it.Kind == Secret:
		return describeSecret(it.record.Data), nil
	case user.Disabled:
		return "stays disabled until foci user enable", nil
	}
	if !in.hasRoles {
		in.roles, _ = account.Roles{Session: in.s}.All(ctx) // A damaged role gives no access, and must not hide the users.
		in.hasRoles = true
	}
	var keys, roles []string
	for _, r := range in.roles {
		if slices.Contains(r.Users, it.Name) {
			roles = append(roles, r.Name)
		}
	}
	named, err := users.Keys(ctx, it.Name)
	for _, k := range named {
		keys = append(keys, k.Name)
	}
	rights := "rights " + user.Rights
	if user.Rights == "" {
		rights = "no rights"
	}
	return rights + listing("; policies", user.Policies) + listing("; user groups", user.Groups) + listing("; named keys", keys) +
		listing("; roles", roles), foci.Except(err, foci.Corrupt)
}

func (in *inspector) userGroup(ctx context.Context, it *Item) (string, error) {
	switch g, err := (account.UserGroups{Session: in.s}).Get(ctx, it.Name); {
	case err != nil:
		return "", foci.Except(err, foci.NotFound)
	case !g.Held:
		return "", nil
	case g.Disabled:
		return "stays disabled until foci user-group enable", nil
	case len(g.Policies) == 0:
		return "no policies", nil
	default:
		return listing("gives its members the policies", g.Policies), nil
	}
}

// describeSecret returns the effect of an item of the kind [Secret].
func describeSecret(content []byte) string {
	adopted, leftOut := account.CountSecrets(content, time.Now())
	effect := "the old secret and named keys of this administrator"
	if adopted > 1 {
		effect = fmt.Sprintf("the %d old secrets and named keys of this administrator", adopted)
	}
	if account.IsRestricted(content) {
		effect += "; the administrator also gets the old policies back, or is DISABLED again"
	} else {
		effect += "; the new secret stays valid"
	}
	if leftOut > 0 {
		effect += "; the secret that the last rotation replaced stays INVALID"
	}
	return effect
}

func (in *inspector) token(ctx context.Context, it *Item) (string, error) {
	var t apitoken.Token
	if err := json.Unmarshal(it.record.Data, &t); err != nil {
		return "", err
	}
	set, err := apitoken.Store{Session: in.s}.Load(ctx)
	if err != nil || set != nil && slices.ContainsFunc(set.Tokens, func(other apitoken.Token) bool { return other.Name == t.Name }) {
		return "", err
	}
	if t.ReadOnly {
		return "API token that can read the settings", nil
	}
	return "API token of an administrator", nil
}

func (in *inspector) job(ctx context.Context, it *Item) (_ string, err error) {
	if in.jobs == nil {
		if in.jobs, err = (job.Store{Session: in.s}).List(ctx); err != nil {
			return "", err
		}
	}
	i := slices.IndexFunc(in.jobs, func(j job.Job) bool { return j.Name == it.Name && j.Restored })
	if i < 0 {
		return "", nil
	}
	j := &in.jobs[i]
	if j.Destination == "" {
		return "resumes " + j.Kind.Traits().Noun, nil
	}
	return "resumes " + j.Kind.Traits().Noun + ", which writes to destination " + j.Destination, nil
}
