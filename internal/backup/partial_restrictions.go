package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// keepRestrictions prevents the saved version v from granting more access than the target's newest content does. If
// that content has its own ACL, which shields it from the bucket's ACL, then v becomes private. It is impossible to
// tell which tags grant more access, so if a policy tests tags, a version with different tags is refused.
func (r *objectRestore) keepRestrictions(ctx context.Context, v *savedVersion) error {
	if r.adopted || v.marker {
		return nil
	}
	present, isCurrent, err := r.newestContent(ctx)
	if present == nil || isCurrent && !r.Overwrite {
		return err
	}
	refuse := func(msg string) error {
		return &foci.Error{Kind: foci.Conflict, Msg: msg + ", so the restore could widen access", Fix: "restore the object into a new bucket with --as"}
	}
	saved := objmeta.Decode(v.meta)
	if present.Tags != saved.Tags {
		switch isTested, err := r.testsTags(ctx); {
		case err != nil:
			return err
		case isTested:
			return refuse("the object has other tags than in the backup, and a policy has a condition on tags")
		}
	}
	if present.ACL == "" || saved.ACL != "" { // withholdGrants has dealt with a saved ACL.
		return nil
	}
	fields := map[string]json.RawMessage{}
	if len(v.meta) > 0 && (json.Unmarshal(v.meta, &fields) != nil || fields == nil) {
		return refuse("the object has its own ACL, which the saved metadata cannot hold")
	}
	fields[held.ACLField], _ = json.Marshal(iam.Private)
	v.meta, _ = json.Marshal(fields) // The fields are valid JSON.
	return nil
}

// newestContent returns the attributes of the target's newest content, which a delete marker may hide. It returns nil if the
// target has no readable content.
func (r *objectRestore) newestContent(ctx context.Context) (_ *objmeta.Attributes, isCurrent bool, err error) {
	if r.bucket.Versioning == client.VersioningOff {
		if !r.Overwrite {
			return nil, false, nil
		}
		info, err := r.session.Stat(ctx, r.name)
		if err != nil {
			return nil, false, ignoreDamage(foci.Except(err, foci.NotFound))
		}
		return objmeta.Decode(info.Meta), true, nil
	}
	isCurrent = true
	for v, err := range r.session.Versions(ctx, r.name) {
		if err != nil {
			return nil, false, ignoreDamage(foci.Except(err, foci.NotFound))
		}
		if !v.DeleteMarker {
			return objmeta.Decode(v.Meta), isCurrent, nil
		}
		isCurrent = false
	}
	return nil, false, nil
}

// testsTags reports whether the target's policy or an identity policy has a condition on the tags of objects.
func (p *partial) testsTags(ctx context.Context) (bool, error) {
	if known := p.tagsTested.Load(); known != nil {
		return *known, nil
	}
	bucketPolicy, _, err := held.Read(ctx, p.session, reserved.Name(reserved.Policy, p.ToBucket))
	if err != nil {
		return false, err
	}
	isTested := namesTags(bucketPolicy.Data)
	policies := account.Policies{Session: p.session}
	holders, err := policies.Holders(ctx)
	if err != nil {
		return false, err
	}
	for _, name := range slices.Sorted(maps.Keys(holders)) {
		policy, err := policies.Get(ctx, name)
		if foci.KindOf(err) == foci.NotFound { // A missing policy denies everything.
			continue
		}
		if err != nil {
			return false, err
		}
		isTested = isTested || namesTags([]byte(policy.Text))
	}
	p.tagsTested.Store(&isTested)
	return isTested, nil
}

func namesTags(policy []byte) bool {
	var parsed any
	if json.Unmarshal(policy, &parsed) == nil {
		policy, _ = json.Marshal(parsed) // Encoding the policy again removes the escapes from slashes and letters.
	}
	return bytes.Contains(bytes.ToLower(policy), []byte(iam.ExistingTag))
}
