package lifecycle

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Action is what a rule does to an object, a version or an upload.
type Action string

// The actions of lifecycle rules.
const (
	DeleteObject  Action = "delete"         // DeleteObject deletes an unversioned object permanently.
	AddMarker     Action = "add-marker"     // AddMarker hides the current version behind a delete marker.
	DeleteVersion Action = "delete-version" // DeleteVersion deletes a version permanently.
	DeleteMarker  Action = "delete-marker"  // DeleteMarker removes a delete marker.
	AbortUpload   Action = "abort-upload"   // AbortUpload aborts a multipart upload.
)

// Deletion is one action that a run would take.
type Deletion struct {
	Action Action `json:"action"`
	Key    string `json:"key"`
	ID     string `json:"id,omitempty"` // ID is the version ID or upload ID. It is empty for DeleteObject.
	Size   int64  `json:"size"`
	Rule   int    `json:"rule"` // Rule is the position of the rule in the configuration, starting at 1.
	RuleID string `json:"rule_id,omitempty"`
}

// Preview calls the report function for each action that [Bucket.Run] would take at b.Now, and changes nothing. It
// reports objects and versions by key, and then uploads. As in a run, each rule sees the result of the rules before it.
// Preview does not use b.Settings, and stops if the report function fails.
func (b *Bucket) Preview(ctx context.Context, rules []s3xml.LifecycleRule, report func(Deletion) error) error {
	p := &preview{Bucket: b, ctx: ctx, report: report}
	if err := p.versions(rules); err != nil {
		return err
	}
	return p.uploads(rules)
}

// preview is the state of one call of [Bucket.Preview].
type preview struct {
	*Bucket
	ctx    context.Context
	report func(Deletion) error
	err    error // err is the first error of a stage.
}

// versions lists the bucket once, and passes each version through one stage for each rule.
func (p *preview) versions(rules []s3xml.LifecycleRule) error {
	var first *stage
	var prefix string // prefix is common to all rules.
	for i := len(rules) - 1; i >= 0; i-- {
		if r := (rule{&rules[i], p.Now}); r.Enabled && (r.expiresObjects() || r.expiresVersions()) {
			if first == nil {
				prefix = r.Filter.Prefix
			}
			prefix, first = sharedPrefix(prefix, r.Filter.Prefix), p.newStage(r, i+1, first)
		}
	}
	if first == nil {
		return nil
	}
	key := ""
	for v, err := range p.Session.ListVersions(p.ctx, p.Name, client.ListVersionsOptions{Prefix: prefix}) {
		if err := cmp.Or(p.err, err); err != nil {
			return err
		}
		if v.Key != key {
			first.endKey()
			key = v.Key
		}
		first.add(&v)
	}
	first.endKey()
	return p.err
}

// sharedPrefix returns the longest run of characters with which both strings begin.
func sharedPrefix(a, b string) string {
	for i, c := range a {
		if !strings.HasPrefix(b[i:], string(c)) {
			return a[:i]
		}
	}
	return a
}

// stage simulates one rule. The versions that the rule would keep are passed to the next stage. A nil stage discards
// its input.
type stage struct {
	p      *preview
	number int
	sieve  sieve
	next   *stage
	// nullReplaced reports that the stage has given the key a null delete marker, which replaces the
	// key's null version.
	nullReplaced bool
}

func (p *preview) newStage(r rule, number int, next *stage) *stage {
	s := &stage{p: p, number: number, next: next}
	s.sieve = sieve{rule: r, keep: next.add, drop: func(v, _ *client.ObjectVersion) { s.drop(v) }}
	return s
}

func (s *stage) add(v *client.ObjectVersion) {
	if s == nil {
		return
	}
	if !strings.HasPrefix(v.Key, s.sieve.Filter.Prefix) {
		s.next.add(v)
		return
	}
	if s.sieve.seen == 0 && !v.DeleteMarker && s.expired(v) {
		state := s.p.Session.Client().Bucket(s.p.Name).Versioning
		if state == client.VersioningOff {
			s.report(DeleteObject, v, "")
			return
		}
		s.report(AddMarker, v, v.ID)
		marker := client.ObjectVersion{Key: v.Key, DeleteMarker: true, Written: foci.Version{Time: s.p.Now.UnixNano()}}
		if s.nullReplaced = state == client.VersioningSuspended; s.nullReplaced {
			marker.ID = client.NullVersion
		}
		s.sieve.add(&marker)
	}
	if s.nullReplaced && v.ID == client.NullVersion {
		s.drop(v)
		return
	}
	s.sieve.add(v)
}

// expired reports whether the rule expires the current version v.
func (s *stage) expired(v *client.ObjectVersion) bool {
	info := objmeta.VersionInfo(s.p.Name, v)
	return s.sieve.expired(&info)
}

func (s *stage) endKey() {
	for ; s != nil; s = s.next {
		s.sieve.endKey()
		s.nullReplaced = false
	}
}

func (s *stage) drop(v *client.ObjectVersion) {
	if v.DeleteMarker {
		s.report(DeleteMarker, v, v.ID)
		return
	}
	switch locked, err := s.p.locked(s.p.ctx, foci.Name{Bucket: s.p.Name, Key: v.Key}, v.ID); {
	case err != nil:
		s.p.err = cmp.Or(s.p.err, foci.Except(err, foci.NotFound))
	case locked:
		s.next.add(v)
	default:
		s.report(DeleteVersion, v, v.ID)
	}
}

func (s *stage) report(action Action, v *client.ObjectVersion, id client.VersionID) {
	if s.p.err == nil {
		s.p.err = s.p.report(Deletion{Action: action, Key: v.Key, ID: string(id), Size: v.Size, Rule: s.number, RuleID: s.sieve.ID})
	}
}

// uploads reports each upload that a rule would abort, with the first such rule.
func (p *preview) uploads(rules []s3xml.LifecycleRule) error {
	store := upload.Store{Session: p.Session}
	for u, err := range store.Open(p.ctx, p.Name, "", "", "") {
		if err != nil {
			return err
		}
		i := abortingRule(rules, u, p.Now)
		if i < 0 {
			continue
		}
		size, err := store.Size(p.ctx, u.ID)
		if err == nil {
			err = p.report(Deletion{Action: AbortUpload, Key: u.Name.Key, ID: u.ID, Size: size, Rule: i + 1, RuleID: rules[i].ID})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// abortingRule returns the index of the first rule that aborts an upload, or -1.
func abortingRule(rules []s3xml.LifecycleRule, u *upload.Upload, now time.Time) int {
	for i := range rules {
		if r := (rule{&rules[i], now}); r.Enabled && strings.HasPrefix(u.Name.Key, r.Filter.Prefix) && r.due(u.Began, r.AbortDays) {
			return i
		}
	}
	return -1
}
