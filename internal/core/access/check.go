package access

import (
	"bytes"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Requester is a request's sender and its rights. For a relayed request, the sender is the original client.
type Requester struct {
	Principal rights.Principal
	Rights    rights.Rights
}

// Check returns nil if the requester has the right that a request needs. Otherwise it returns a
// Denied error whose text does not depend on the stored data.
func Check(a *Requester, m codec.Message) error {
	if a.Rights.Everything() {
		return nil
	}
	n := wire.NeedOf(m)
	switch {
	case n.Anyone:
		return nil
	case n.AndAdmin && !a.Rights.Allows(rights.Admin, ""):
		return a.deny(&wire.Need{Op: rights.Admin, Verb: n.Verb}, n.Bucket)
	case n.Scope == nil:
		return a.deny(&n, n.Bucket)
	case n.Scope.Named():
		bucket, ok := n.Scope.Within(n.ID)
		if !ok {
			return a.unnamed("the object name in the request does not match its object ID")
		}
		if bucket == reserved.Bucket && n.Op == rights.Read && a.usesPolicy(n.Scope) {
			return nil
		}
		return a.deny(&n, bucket)
	}
	return a.unnamed("the request does not include the object name, which is needed to check access rights")
}

// policyPreimage is the start of the scope of every bucket policy.
var policyPreimage = wire.ObjectScope(reserved.Name(reserved.Policy, "")).Preimage

// usesPolicy reports whether a scope names the policy of a bucket that the requester may read or write. The requester may
// read that policy, because the foci command honors some of its Deny statements.
func (a *Requester) usesPolicy(s *wire.Scope) bool {
	bucket, isPolicy := bytes.CutPrefix(s.Preimage, policyPreimage)
	return isPolicy && (a.Rights.Allows(rights.Read, string(bucket)) || a.Rights.Allows(rights.Write, string(bucket)))
}

// MayRead reports whether the requester may read a request's object. Passing [Check] does not prove that, because some
// requests need a weaker right than read.
func MayRead(a *Requester, s *wire.Scope, id foci.ID) bool {
	if a.Rights.Everything() {
		return true
	}
	bucket, ok := s.Within(id)
	return ok && a.Rights.Allows(rights.Read, bucket)
}

// deny returns nil if the requester has one of the needed rights, and a Denied error otherwise.
func (a *Requester) deny(n *wire.Need, bucket string) error {
	if a.Rights.Allows(n.Op, bucket) || n.Or != 0 && a.Rights.Allows(n.Or, bucket) {
		return nil
	}
	e := &foci.Error{Kind: foci.Denied}
	has := " (current rights: " + a.rightsText() + ")"
	switch {
	case n.Op&rights.Admin != 0 || rights.IsReserved(bucket):
		e.Msg = a.name() + " lacks the admin right to " + n.Verb + bucketSuffix(bucket) + has
		e.Fix = "use the credential of an administrator"
	case bucket == "":
		e.Msg = a.name() + " lacks the right to " + verb(n.Op) + " all buckets, needed to " + n.Verb + has
		e.Fix = "use a credential with the right *=" + n.Op.String()
	default:
		e.Msg = a.name() + " lacks the right to " + verb(n.Op) + " bucket " + bucket + has
		e.Fix = "use a credential with the right " + bucket + "=" + n.Op.String()
	}
	return e
}

// unnamed returns the error for a request whose bucket cannot be determined.
func (a *Requester) unnamed(why string) error {
	return &foci.Error{Kind: foci.Denied, Msg: a.name() + " (current rights: " + a.rightsText() + "): " + why}
}

func (a *Requester) name() string {
	if a.Principal == "" {
		return "the client"
	}
	return string(a.Principal)
}

func (a *Requester) rightsText() string {
	if s := a.Rights.String(); s != "" {
		return foci.Clip(s)
	}
	return "none"
}

func bucketSuffix(bucket string) string {
	if bucket == "" {
		return ""
	}
	return " bucket " + bucket
}

func verb(o rights.Op) string {
	if o == rights.Write {
		return "write"
	}
	return "read"
}
