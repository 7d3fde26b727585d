package declare

import (
	"context"
	"fmt"
	"maps"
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

// settingNames holds the names of settings, such as "quota.bytes", by the name of their resource.
type settingNames map[string][]string

// memory is a section's record, and a plan's changes to that record.
type memory struct {
	stored, added, dropped settingNames
}

func (p *Plan) memoryTable() table.Table[settingNames] {
	return table.New[settingNames](p.session, reserved.Bucket, reserved.Declared+"settings/")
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
	p.memories[key] = &memory{stored, settingNames{}, settingNames{}}
	return p.memories[key], err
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
			m.added[e.name] = append(m.added[e.name], f.name)
		case !slices.Contains(m.stored[e.name], f.name):
		case isDefault || e.isNew():
			m.dropped[e.name] = append(m.dropped[e.name], f.name)
		default:
			p.Omitted = append(p.Omitted, fmt.Sprintf("%v: an earlier declaration has set %s, and this declaration omits it", e.id, f.name))
			if !p.options.Prune {
				continue
			}
			if protects || p.denies(setting, f.value) {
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
		err := records.Update(ctx, key, func(stored *settingNames, _ foci.Version) (table.Action, error) {
			next := settingNames{}
			maps.Copy(next, *stored)
			for name, added := range m.added {
				next[name] = sorted(slices.Concat(next[name], added))
			}
			if isDone {
				for name, dropped := range m.dropped {
					next[name] = without(next[name], dropped)
				}
			}
			maps.DeleteFunc(next, func(_ string, settings []string) bool { return len(settings) == 0 })
			if maps.EqualFunc(next, *stored, slices.Equal) {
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
