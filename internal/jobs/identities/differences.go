package identities

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/iam"
)

// difference describes requests that Foci may decide differently from MinIO.
type difference struct {
	kind    Kind
	message string
	actions []string // actions lists the actions that Foci checks for those requests.
	// through is the request's own action, if Foci checks the listed actions in addition to it. Otherwise it is empty.
	through string
}

// passingOn lists the actions that delegate access. Foci refuses them unless the client itself has that access.
var passingOn = []string{putPolicy, "s3:DeleteBucketPolicy", "s3:PutLifecycleConfiguration", "s3:PutBucketAcl", "s3:PutObjectAcl", "s3:PutObjectVersionAcl"}

// restrictedKey is the difference for a service account with an inline policy or an expiry.
var restrictedKey = difference{
	kind: Access,
	message: "in Foci, a named key with a policy or an expiry cannot remove a bucket, change its policy, ACL, CORS or lifecycle rules, " +
		"weaken its versioning, object lock or encryption, bypass a retention or lift a legal hold; use the key pair of a user for that",
	actions: []string{
		"s3:DeleteBucket", putPolicy, "s3:DeleteBucketPolicy", "s3:PutBucketAcl", putCORS, "s3:PutLifecycleConfiguration", "s3:PutBucketVersioning",
		"s3:PutBucketObjectLockConfiguration", "s3:PutEncryptionConfiguration", "s3:BypassGovernanceRetention", putLegalHold,
	},
}

// omit records a part of the policy that is not carried over.
func (t *translation) omit(actions []string, format string, args ...any) {
	t.differences = append(t.differences, difference{kind: Omitted, message: fmt.Sprintf(format, args...), actions: actions})
}

// note records a difference unless it has no actions. The differences of several statements can share a message.
func (t *translation) note(actions []string, through, message string) {
	i := slices.IndexFunc(t.differences, func(d difference) bool { return d.message == message })
	switch {
	case len(actions) == 0:
	case i >= 0:
		t.differences[i].actions = sortedSet(t.differences[i].actions, actions)
	default:
		t.differences = append(t.differences, difference{Access, message, actions, through})
	}
}

func (w *statementWriter) noteForeignActions() {
	actions := strings.Join(sortedSet(w.s.foreignActions()), ", ")
	switch {
	case actions == "":
	case !w.s.isDeny():
		w.omit(nil, "the Allow of %s: Foci has no such actions, and an import grants no admin right", actions)
	case strings.Contains(actions, "admin:"), strings.Contains(actions, "sts:"):
		w.omit(nil, "the Deny of %s: no imported user is an administrator, but every user of Foci can create named keys and sessions with the user's own access", actions)
	}
}

func (w *statementWriter) noteInexact(actions []string) {
	if w.s.isDeny() {
		w.note(actions, "", fmt.Sprintf("statement %d denies more than in MinIO, because Foci cannot express the same Deny", w.number))
	} else {
		w.note(actions, "", fmt.Sprintf("statement %d allows less than in MinIO, because the same Allow could grant more in Foci", w.number))
	}
}

// noteRules records the rules of Foci that affect the translated statements, and that no policy can change.
func (w *statementWriter) noteRules(out []statement) {
	var actions []string
	for _, s := range out {
		actions = append(actions, s.Action...)
	}
	if slices.Contains(actions, "s3:*") {
		actions = iam.SupportedActions()
	}
	has := func(action string) bool { return slices.Contains(actions, action) }
	w.noteImpliedActions(has)
	w.notePassingOn(out, has)
	c := w.s.Condition
	if c.has(isTagKey) {
		w.note(actions, "", "Foci ignores the case of a tag's name in a condition, and also tests the tags in copies and in multipart uploads")
	}
	if c.has(func(key string) bool { return key == sourceIP }) {
		w.note(actions, "", "Foci takes aws:SourceIp from X-Forwarded-For only for a trusted proxy; if the clients use a proxy, configure it before they switch")
	}
	if !w.s.isDeny() {
		allowsLocation := has(getLocation) || has(iam.ListAllBuckets)
		w.listsBuckets = w.listsBuckets || (allowsLocation || has(listBucket)) && c.admitsEmptyPrefix()
	}
}

// noteImpliedActions records the actions that Foci checks in addition to those of MinIO.
func (w *statementWriter) noteImpliedActions(has func(string) bool) {
	// The stores differ in two cases. In the first, an Allow has the request's action but not the additional action. In
	// the second, a Deny has the additional action but not the request's action.
	lacking := func(request string, additional ...string) []string {
		return slices.DeleteFunc(additional, func(action string) bool {
			return has(request) == w.s.isDeny() || has(action) != w.s.isDeny()
		})
	}
	w.note(lacking(putObject, putTagging, putLegalHold), putObject, "an upload with tags or with a legal hold needs permission for a further action in Foci")
	if w.s.isDeny() {
		w.note(lacking(getObject, getTagging, "s3:GetObjectVersionTagging"), getObject, "a Deny of reading tags also stops the copying of an object with tags in Foci")
		if has(getVersion) && !has(getVersionAttributes) {
			w.noteInexact([]string{getVersionAttributes})
		}
	}
}

func (w *statementWriter) notePassingOn(out []statement, has func(string) bool) {
	switch {
	case len(out) == 0:
	case w.s.isDeny():
		w.note(slices.DeleteFunc(slices.Clone(passingOn), has), "", "in a bucket with a Deny, Foci refuses the settings that could evade the Deny")
	case !w.s.coversEverything() || out[0].Action[0] != "s3:*" || len(w.s.Condition) > 0:
		allowed := slices.DeleteFunc(slices.Clone(passingOn), func(action string) bool { return !has(action) })
		w.note(allowed, "", "in Foci, a change of a policy, an ACL or the lifecycle rules also needs unconditional access to all affected objects")
	}
}

// noteMissingObjects records that MinIO reveals the absence of an object to every client that may read the object.
func (t *translation) noteMissingObjects() {
	lists := func(s statement) bool { return s.covers(listBucket) && len(s.Condition) == 0 }
	if t.mayAllow[getObject] && !slices.ContainsFunc(t.allows, lists) {
		t.note([]string{listBucket}, getObject, "a request for a missing object gets 403 instead of 404 in Foci, unless the key may list the object")
	}
}

// holder is a key pair, with the policies that decide its access in MinIO.
type holder struct {
	accessKey string
	policies  []*translation // policies holds the policies of the user and of the user's groups.
	inline    *translation   // inline is nil unless the key pair is a service account with its own policy.
	// isRestricted reports whether the key pair is a service account with its own policy or an expiry.
	isRestricted bool
}

func (h *holder) mayPerform(action string) bool {
	return slices.ContainsFunc(h.policies, func(t *translation) bool { return t.mayAllow[action] }) &&
		(h.inline == nil || h.inline.mayAllow[action])
}

// finding returns the finding about a difference. The finding lists only the key pairs and the actions that the
// difference can affect. It reports false if there is nothing to say.
func (d *difference) finding(identity string, holders []*holder) (Finding, bool) {
	f := Finding{Kind: d.kind, Identity: identity, Message: d.message}
	for _, h := range holders {
		actions := slices.DeleteFunc(slices.Clone(d.actions), func(action string) bool { return !h.mayPerform(cmp.Or(d.through, action)) })
		if len(actions) > 0 {
			f.Actions, f.AccessKeys = sortedSet(f.Actions, actions), append(f.AccessKeys, h.accessKey)
		}
	}
	return f, d.kind == Omitted || len(f.AccessKeys) > 0
}
