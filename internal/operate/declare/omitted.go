package declare

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// A grant must end when it is deleted from a declaration, but a setting that no declaration has set must stay. The
// cluster therefore records which settings a declaration has given a value other than their default:
//
//  1. A plan adds its settings to the record before it grants anything, so an interrupted run forgets no grant.
//  2. A recorded setting that the declaration omits is a difference. A prune resets that setting to its default.
//  3. A plan's last step drops the settings that have their default again.
//
// Runs with different files share the record, and may be concurrent. Only a prune, which needs all files, therefore forgets
// a resource that does not exist: another run may be about to create it.
//
// A [Request] neither reads nor writes the record.

// resettable lists the settings that can return to a default. All other settings are permanent, are required, or
// describe where data is stored, so they stay when they are omitted. The reset of a protection is a risk. The reset of
// another setting has only the risks that the setting's kind reports.
var resettable = map[string]struct{ protections, others []string }{
	aUser:        {[]string{"disabled", "limit"}, []string{"rights", "policies", "user_groups"}},
	aUserGroup:   {[]string{"disabled"}, []string{"policies"}},
	anAccessKey:  {[]string{"rights", "policies", "expires", "disabled"}, nil},
	aRole:        {[]string{"max_duration", "max_key_duration", "limit"}, []string{"rights", "policies", "users"}},
	aProvider:    {nil, []string{"audiences", "policy_claims", "allow_hosts", "allow_http", "rules", "blocked"}},
	aDestination: {nil, []string{"allow_users", "allow_buckets"}},
	aQuota:       {[]string{"bytes", "objects", "buckets", "max_retention"}, nil},
	"mirror":     {[]string{"bytes_per_second"}, []string{"delete", "allow_plaintext"}},
	aBucket: {
		[]string{"default_retention", "encryption", "block_customer_keys", "quota", "limit", "public_access_block"},
		[]string{"policy", "ownership", "acl", "publishers", "tags", "cors", "lifecycle", "website", "logging", "notifications"},
	},
}

// declared is the record of one resource.
type declared struct {
	Settings []string `json:"settings"` // Settings holds names such as "quota.bytes".
	File     string   `json:"file"`     // File names the file that has last declared a setting.
	// Marker is the version of a bucket's marker, if that is known. The record does not apply to a later bucket of that name.
	Marker string `json:"marker,omitempty"`
}

// memory is a section's record, and a plan's changes to that record. The keys are the names of resources.
type memory struct {
	noun          string
	stored, added map[string]declared
	dropped       map[string][]string
	removed       map[string]string // removed holds the recorded markers of buckets that were removed since.
}

func (p *Plan) memoryTable() table.Table[map[string]declared] {
	return table.New[map[string]declared](p.session, reserved.Bucket, reserved.Declared+"settings/")
}

// recall reads the record of a section. It returns nil if the plan records nothing.
func (p *Plan) recall(ctx context.Context, key, noun string) (*memory, error) {
	if _, ok := resettable[noun]; !ok || p.partial || len(p.declaration.filesWith(key)) == 0 {
		return nil, nil
	}
	stored, _, err := p.memoryTable().Get(ctx, key)
	if foci.KindOf(err) == foci.Corrupt { // The damage must not block a revocation.
		p.options.Notify(fmt.Sprintf("the record of the declared settings of the %s is damaged; clear omitted settings in the declaration", key))
		err = nil
	}
	if err != nil {
		return nil, err
	}
	m := &memory{noun, stored, map[string]declared{}, map[string][]string{}, map[string]string{}}
	for name, d := range stored {
		if d.Marker == "" {
			continue
		}
		if marker, err := p.catalog().Marker(ctx, name); err != nil {
			return nil, err
		} else if marker != d.Marker {
			m.removed[name] = d.Marker
			delete(stored, name)
		}
	}
	p.memories[key] = m
	return m, nil
}

// trackUndeclared handles a recorded resource that the declaration lacks, and reports whether a prune resets its settings.
func (p *Plan) trackUndeclared(m *memory, name string, remains bool, files []*file) bool {
	i, d := id{m.noun, name}, m.stored[name]
	switch e := p.byID[i]; {
	case !p.options.Prune:
		if remains && e == nil && slices.ContainsFunc(files, func(f *file) bool { return filepath.Clean(f.name) == filepath.Clean(d.File) }) {
			p.Omitted = append(p.Omitted, fmt.Sprintf("%v: an earlier declaration has set %s, and this declaration omits the %s", i, strings.Join(d.Settings, ", "), m.noun))
		}
	case remains:
		return e == nil
	default:
		if e != nil && m.noun == aQuota {
			e.risk("the quota is a protection, which the prune removes")
		}
		m.dropped[name] = d.Settings
	}
	return false
}

// leavesOf is like fieldsOf, but replaces a nested struct by its fields.
func leavesOf(prefix string, v reflect.Value) (all []field) {
	for _, f := range fieldsOf(v) {
		f.name = prefix + f.name
		if f.value.Kind() == reflect.Struct && len(fieldsOf(f.value)) > 0 {
			all = append(all, leavesOf(f.name+".", f.value)...)
		} else {
			all = append(all, f)
		}
	}
	return all
}

// track notes which of a resource's settings the declaration sets, and handles the recorded settings that it omits. Both
// arguments point to the resource's type: blank has the settings of a new resource, and next the declared state.
func (p *Plan) track(m *memory, e *entry, blank, next any) {
	if b, ok := blank.(*bucket); ok { // A blank bucket leaves these settings to its creation.
		b.Publishers, b.Encryption = reserved.AdminsPublish, peer.Of(p.cl).Layout().DefaultEncryption
	}
	defaults, r := leavesOf("", reflect.ValueOf(blank).Elem()), resettable[e.noun]
	for i, f := range leavesOf("", reflect.ValueOf(next).Elem()) {
		setting, inner, isNested := strings.Cut(f.name, ".")
		isDeclared := e.has(setting) && (!isNested || child(child(e.node, setting), inner) != nil)
		isDefault, protects := sameValue(f.value, defaults[i].value), slices.Contains(r.protections, setting)
		switch {
		case !protects && !slices.Contains(r.others, setting):
		case isDeclared && !isDefault:
			m.added[e.name] = declared{Settings: append(m.added[e.name].Settings, f.name), File: e.file.name}
		case !slices.Contains(m.stored[e.name].Settings, f.name):
		case isDefault || e.isNew():
			m.dropped[e.name] = append(m.dropped[e.name], f.name)
		default:
			p.Omitted = append(p.Omitted, fmt.Sprintf("%v: an earlier declaration has set %s, and this declaration omits it", e.id, f.name))
			if !p.options.Prune {
				continue
			}
			if isExemption := setting == "encryption" && f.value.IsZero(); protects && !isExemption || p.denies(setting, f.value) {
				e.risk("the omitted setting %s is a protection, which the prune removes", f.name)
			}
			e.reset = append(e.reset, f.name)
			m.dropped[e.name] = append(m.dropped[e.name], f.name)
			f.value.Set(defaults[i].value)
		}
	}
}

// denies reports whether a setting puts a Deny statement into effect.
func (p *Plan) denies(setting string, v reflect.Value) bool {
	names, _ := v.Interface().([]string)
	switch setting {
	case "policy":
		denies, _ := iam.WithoutAllows([]byte(v.String()))
		return denies != nil
	case "policies":
		return p.old.compiled(names...).HasDeny()
	case "user_groups":
		return p.old.policiesOf(user{Groups: names}).HasDeny()
	}
	return false
}

// addRecordingSteps surrounds the scheduled steps with the updates of the record. Leading revocations stay ahead of the
// first update, so that they depend on no other write.
func (p *Plan) addRecordingSteps() {
	recording := func(isDone bool) step {
		return step{moving, id{"recording", "the declared settings"}, func(ctx context.Context) error { return p.record(ctx, isDone) }}
	}
	if i := slices.IndexFunc(p.steps, func(s step) bool { return s.phase != narrowing }); i >= 0 {
		p.steps = slices.Insert(p.steps, i, recording(false))
	}
	p.steps = append(p.steps, recording(true))
}

// Record records the declared settings of a plan without edits. [Plan.Apply] includes this step.
func (p *Plan) Record(ctx context.Context) error { return p.record(ctx, true) }

// record adds the declared settings to the record. If the plan is done, record also drops the settings that have ended.
func (p *Plan) record(ctx context.Context, isDone bool) error {
	records := p.memoryTable()
	records.IgnoreDamage, records.RetryUnknown = true, true
	for _, key := range slices.Sorted(maps.Keys(p.memories)) {
		m := p.memories[key]
		if err := p.noteMarkers(ctx, m); err != nil {
			return err
		}
		err := records.Update(ctx, key, func(stored *map[string]declared, _ foci.Version) (table.Action, error) {
			next := m.applyTo(*stored, isDone)
			if len(next)+len(*stored) == 0 || reflect.DeepEqual(next, *stored) {
				return table.Keep, nil
			}
			*stored = next
			return table.Put, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// noteMarkers adds the markers that the plan's buckets have by now.
func (p *Plan) noteMarkers(ctx context.Context, m *memory) (err error) {
	for name, d := range m.added {
		d.Marker = cmp.Or(d.Marker, m.stored[name].Marker)
		if m.noun == aBucket && d.Marker == "" {
			if d.Marker, err = p.catalog().Marker(ctx, name); err != nil {
				return err
			}
		}
		m.added[name] = d
	}
	return nil
}

// applyTo returns a record with the plan's changes.
func (m *memory) applyTo(stored map[string]declared, isDone bool) map[string]declared {
	next := map[string]declared{}
	maps.Copy(next, stored)
	maps.DeleteFunc(next, func(name string, d declared) bool { return d.Marker != "" && d.Marker == m.removed[name] })
	for name, d := range m.added {
		d.Settings, d.Marker = sorted(slices.Concat(next[name].Settings, d.Settings)), cmp.Or(d.Marker, next[name].Marker)
		next[name] = d
	}
	for name, dropped := range m.dropped {
		if d := next[name]; isDone {
			d.Settings = without(d.Settings, dropped)
			next[name] = d
		}
	}
	maps.DeleteFunc(next, func(_ string, d declared) bool { return len(d.Settings) == 0 })
	return next
}
