package declare

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// section hides the type of a kind's resources from the planner.
type section interface {
	// describe returns the section's key, the noun of its resources, and the struct type of their settings.
	describe() (key, noun string, settings reflect.Type)
	// load adds at least the selected resources to c.old.
	load(ctx context.Context, c *cluster, which selection) error
	// resources returns the section's map in a state.
	resources(s *state) reflect.Value
	// needs lists a resource's references, both before and after the given settings are applied.
	needs(s *state, name string, settings *yaml.Node) ([]reference, error)
	// remover returns the section's remover, or nil if the resources cannot be pruned.
	remover() remover
	// merge stores the declared state in p.next, and adds the entries to p.
	merge(ctx context.Context, p *Plan) error
	addTo(g graph, s *state)
}

// sectionOf implements section.
type sectionOf[T any] struct {
	key, noun string
	kind      kind[T]
	in        func(*state) *map[string]T
}

func (s sectionOf[T]) describe() (string, string, reflect.Type) {
	return s.key, s.noun, reflect.TypeFor[T]()
}

func (s sectionOf[T]) load(ctx context.Context, c *cluster, which selection) error {
	found, err := s.kind.read(ctx, c, which)
	if err != nil {
		return fmt.Errorf("reading the %s: %w", s.key, err)
	}
	maps.Copy(found, *s.in(&c.old))
	*s.in(&c.old) = found
	return nil
}

func (s sectionOf[T]) resources(st *state) reflect.Value { return reflect.ValueOf(*s.in(st)) }

func (s sectionOf[T]) needs(st *state, name string, settings *yaml.Node) ([]reference, error) {
	old := (*s.in(st))[name]
	next := old
	err := decode(settings, reflect.ValueOf(&next).Elem())
	return append(s.kind.references(name, old), s.kind.references(name, next)...), err
}

func (s sectionOf[T]) remover() remover {
	r, _ := s.kind.(remover)
	return r
}

func (s sectionOf[T]) addTo(g graph, st *state) {
	for name, v := range *s.in(st) {
		g[id{s.noun, name}] = s.kind.references(name, v)
	}
}

func (s sectionOf[T]) merge(ctx context.Context, p *Plan) error {
	present, all := *s.in(&p.old), map[string]T{}
	maps.Copy(all, present)
	*s.in(&p.next) = all
	files := p.declaration.filesWith(s.key)
	m, err := p.recall(ctx, s.key, s.noun)
	if err != nil {
		return err
	}
	for _, f := range files {
		err := eachPair(child(f.root, s.key), func(key, value *yaml.Node) error {
			return s.mergeResource(p, m, &entry{id: id{s.noun, key.Value}, file: f, key: key, node: value})
		})
		if err != nil {
			return err
		}
	}
	if r := s.remover(); r != nil && p.options.Prune && len(files) > 0 {
		for _, name := range slices.Sorted(maps.Keys(present)) {
			if i := (id{s.noun, name}); p.byID[i] == nil && !p.protected[i] {
				delete(all, name)
				p.addRemoval(i, files[0], s.key, r)
			}
		}
	}
	if m == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(m.stored)) {
		if _, remains := all[name]; p.trackUndeclared(m, name, remains, files) { // The resource is never pruned, but its declared settings are.
			e := &entry{id: id{s.noun, name}, file: files[0], key: child(files[0].root, s.key), node: &yaml.Node{Kind: yaml.MappingNode}}
			if err := s.mergeResource(p, m, e); err != nil {
				return err
			}
		}
	}
	return nil
}

// mergeResource decodes a declared resource over its current settings, stores the result in p.next, and adds the entry
// to p. m is nil if the plan records nothing.
func (s sectionOf[T]) mergeResource(p *Plan, m *memory, e *entry) error {
	old, exists := (*s.in(&p.old))[e.name]
	e.Action = Change
	if !exists {
		old, e.Action = s.kind.blank(), Create
	}
	next := old
	if !isNull(e.node) {
		if err := decode(e.node, reflect.ValueOf(&next).Elem()); err != nil {
			return fmt.Errorf("%s: %w", e.file.name, err)
		}
	}
	if m != nil {
		p.track(m, e, new(s.kind.blank()), &next)
	}
	s.kind.normalize(e, old, &next)
	(*s.in(&p.next))[e.name] = next
	e.Differences = differences("", reflect.ValueOf(old), reflect.ValueOf(next))
	e.plan = func(ctx context.Context) error { return s.kind.plan(ctx, p, e, old, next) }
	p.addEntry(e)
	return nil
}

// entry is a resource that is declared or pruned.
type entry struct {
	id
	Edit
	file      *file
	key, node *yaml.Node // key and node locate the resource in the file.
	plan      action     // plan validates the resource and adds its steps.
	reset     []string   // reset names the omitted settings that a prune resets.
}

func (e *entry) isNew() bool { return e.Action == Create }

// changed reports whether the resource is new, or has a setting that changes. Other resources are not validated, so
// a cluster always accepts its own printed state.
func (e *entry) changed() bool { return e.isNew() || len(e.Differences) > 0 }

// has reports whether the declaration has a setting.
func (e *entry) has(setting string) bool { return child(e.node, setting) != nil }

// fail adds the name and the position of a setting to an error. The empty setting stands for the resource.
func (e *entry) fail(setting string, err error) error {
	if err == nil {
		return nil
	}
	err = withoutFault(err)
	if e.file.isRequest {
		return &FieldError{setting, fmt.Errorf("%s %s: %w", e.noun, foci.Clip(e.name), err)}
	}
	if n := child(e.node, setting); n != nil {
		return e.file.at(n, fmt.Errorf("%s %s: %s: %w", e.noun, foci.Clip(e.name), setting, err))
	}
	return e.file.at(e.key, fmt.Errorf("%s %s: %w", e.noun, foci.Clip(e.name), err))
}

// refuse is like fail for a new error of the kind Invalid.
func (e *entry) refuse(setting, format string, args ...any) error {
	return e.fail(setting, invalid(format, args...))
}

// refuseRemoval returns the error for a resource that is still in use. The pronoun argument is the word by which the
// message refers to the resource.
func (e *entry) refuseRemoval(because, pronoun, remedy string) error {
	if e.file.isRequest {
		return foci.Errorf(foci.PreconditionFailed, "%v cannot be removed, because %s: %s first", e.id, because, remedy)
	}
	return e.refuse("", "cannot be pruned, because %s: declare %s, or %s", because, pronoun, remedy)
}

// risk records a consequence that needs [Options.AcceptRisks].
func (e *entry) risk(format string, args ...any) {
	e.Risks = append(e.Risks, fmt.Sprintf(format, args...))
}

func (e *entry) warn(format string, args ...any) {
	e.Warnings = append(e.Warnings, fmt.Sprintf(format, args...))
}

// withoutFault turns the refusal of an S3 document into an error of the kind Invalid.
func withoutFault(err error) error {
	f, ok := err.(*s3err.Fault)
	if !ok {
		return err
	}
	why := f.Msg
	if f.Err != nil {
		why = f.Err.Error()
	}
	for _, d := range f.Details {
		why += fmt.Sprintf(": %q", d.Value)
	}
	return invalid("%s", why)
}
