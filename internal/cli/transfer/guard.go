package transfer

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// Action is the policy action of the S3 request that has the same effect as a step of a command.
type Action struct {
	name    string
	changes bool
}

// The actions. The resource of ListBucket and ListBucketVersions is a name without a key.
var (
	ListBucket          = Action{name: "s3:ListBucket"}
	ListBucketVersions  = Action{name: "s3:ListBucketVersions"}
	GetObject           = Action{name: "s3:GetObject"}
	GetObjectVersion    = Action{name: "s3:GetObjectVersion"}
	GetObjectRetention  = Action{name: "s3:GetObjectRetention"}
	GetObjectLegalHold  = Action{name: "s3:GetObjectLegalHold"}
	getObjectTagging    = Action{name: "s3:GetObjectTagging"}
	getVersionTagging   = Action{name: "s3:GetObjectVersionTagging"}
	PutObject           = Action{name: "s3:PutObject", changes: true}
	putObjectTagging    = Action{name: "s3:PutObjectTagging", changes: true}
	PutObjectRetention  = Action{name: "s3:PutObjectRetention", changes: true}
	PutObjectLegalHold  = Action{name: "s3:PutObjectLegalHold", changes: true}
	DeleteObject        = Action{name: "s3:DeleteObject", changes: true}
	DeleteObjectVersion = Action{name: "s3:DeleteObjectVersion", changes: true}
	BypassGovernance    = Action{name: "s3:BypassGovernanceRetention", changes: true}
)

// ReadAction returns the action that reads the current version of an object, or else an earlier version.
func ReadAction(isCurrent bool) Action {
	if isCurrent {
		return GetObject
	}
	return GetObjectVersion
}

// ListAction is like [ReadAction] for a listing.
func ListAction(isCurrent bool) Action {
	if isCurrent {
		return ListBucket
	}
	return ListBucketVersions
}

// Guard refuses the steps of a command that a bucket's policy denies to everyone without a condition. It prevents
// accidents, and is no security boundary, because the nodes do not apply policies to credential files. A Guard reads each
// policy once, and is safe for concurrent use.
type Guard struct {
	session *client.Session

	mu         wait.Mutex // mu guards the maps, and is held while a policy is read.
	policies   map[string]*iam.Policy
	unreadable map[string]bool
}

// NewGuard returns the guard for one command.
func NewGuard(s *client.Session) *Guard {
	return &Guard{session: s, policies: map[string]*iam.Policy{}, unreadable: map[string]bool{}}
}

// Check fails with Denied if the policy denies one of the actions. If the policy cannot be read, Check fails only for a
// change, so that objects can still be rescued from a damaged cluster.
func (g *Guard) Check(ctx context.Context, n foci.Name, actions ...Action) error {
	resource := n.Bucket
	if n.Key != "" {
		resource = n.String()
	}
	for _, a := range actions {
		policy, err := g.policy(ctx, n.Bucket, a.changes)
		if err != nil {
			return fmt.Errorf("%s was not changed, because the bucket's policy cannot be read: %w", quoted(resource), err)
		}
		by, isDenied := policy.DeniesEveryone(a.name, resource)
		if !isDenied {
			continue
		}
		statement := fmt.Sprintf("statement %d", by.Number)
		if by.Sid != "" {
			statement += fmt.Sprintf(" (%.100q)", by.Sid)
		}
		return &foci.Error{
			Kind: foci.Denied, Where: quoted(resource), Msg: "the bucket's policy denies " + a.name + " to everyone, in " + statement,
			Fix: "if you intend this, ask an administrator to change the policy",
		}
	}
	return nil
}

// policyTimeout limits each attempt to read a policy, except for the last attempt before a change.
const policyTimeout = 2 * time.Second

// policy returns a bucket's policy, or nil. It fails only if isRequired is set.
func (g *Guard) policy(ctx context.Context, bucket string, isRequired bool) (*iam.Policy, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if policy, isKnown := g.policies[bucket]; isKnown || g.unreadable[bucket] && !isRequired {
		return policy, nil
	}
	ctx = client.WithTrace(ctx, 0) // --trace shows only the command's own operation.
	brief := client.SessionOptions{Timeout: policyTimeout}
	if deadline, ok := ctx.Deadline(); ok {
		brief.Timeout = max(min(policyTimeout, time.Until(deadline)/4), time.Millisecond)
	}
	policy, err := readPolicy(ctx, readerFor(g.session).With(brief), bucket)
	if err != nil && foci.KindOf(err) != foci.Denied {
		// The bucket can have a quorum while the settings have none. One replica's policy is then the best evidence.
		last := client.SessionOptions{Read: foci.One}
		if !isRequired {
			last.Timeout = brief.Timeout
		}
		policy, err = readPolicy(ctx, g.session.With(last), bucket)
	}
	switch {
	case err == nil, foci.KindOf(err) == foci.Denied: // Without a right to the bucket, the step itself fails with a clearer error.
		g.policies[bucket] = policy
	case isRequired:
		return nil, err
	default:
		g.unreadable[bucket] = true
	}
	return policy, nil
}

// readerFor returns the session for the lookups before a write. They must not need more groups than the write.
func readerFor(s *client.Session) *client.Session {
	if o := s.Options(); o.Ack == foci.One || o.Read == foci.One {
		return s.With(client.SessionOptions{Read: foci.One})
	}
	return s.With(client.SessionOptions{Read: foci.Quorum})
}

func readPolicy(ctx context.Context, s *client.Session, bucket string) (*iam.Policy, error) {
	r, err := s.Get(ctx, reserved.Name(reserved.Policy, bucket), client.GetOptions{})
	if foci.KindOf(err) == foci.NotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer r.Close()
	text, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	return iam.LoadPolicy(bucket, text, string(r.Meta)), nil
}

// checkListings fails if a policy denies a listing that the copy needs.
func (o *Options) checkListings(ctx context.Context) error {
	if o.From.Remote && (o.Sync || o.Recursive) {
		if err := o.Objects.Check(ctx, foci.Name{Bucket: o.From.Bucket}, ListAction(!o.Past)); err != nil {
			return err
		}
	}
	if o.To.Remote && o.Sync {
		return o.Objects.Check(ctx, foci.Name{Bucket: o.To.Bucket}, ListBucket)
	}
	return nil
}

// checkJob fails if a policy denies any step of a job, so that a move does not stop after its copy.
func (o *Options) checkJob(ctx context.Context, j *job) error {
	switch {
	case j.extra && o.To.Remote:
		return o.Objects.Check(ctx, j.name, DeleteObject)
	case j.extra:
		return nil
	case !o.From.Remote:
		return o.Objects.Check(ctx, j.name, PutObject)
	}
	onSource := []Action{ReadAction(!o.Past)}
	if o.Move {
		onSource = append(onSource, DeleteObject)
	}
	if err := o.Objects.Check(ctx, j.name, onSource...); err != nil || !o.To.Remote {
		return err
	}
	return o.Objects.Check(ctx, j.to, PutObject)
}

// guarded returns an action that first calls [Options.checkJob]. A sync calls that method itself, and only for the files
// that differ.
func (o *Options) guarded(do action) action {
	return func(ctx context.Context, j job) (int64, error) {
		if err := o.checkJob(ctx, &j); err != nil {
			return 0, err
		}
		return do(ctx, j)
	}
}
