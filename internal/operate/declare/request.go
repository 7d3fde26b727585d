package declare

import (
	"cmp"
	"context"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/identity/account"
)

// ErrState is the cause of a refusal of a valid setting that the resource's present state forbids.
var ErrState = errors.New("the resource's state forbids the setting")

func forbidden(msg string) error {
	return &foci.Error{Kind: foci.Invalid, Msg: msg, Err: foci.Cause(ErrState)}
}

// FieldError reports an invalid field in a request.
type FieldError struct {
	// Field is a path such as "lifecycle[0].expire_days". It is empty if the error concerns the whole resource.
	Field string
	Err   error
}

// Error implements error.
func (e *FieldError) Error() string {
	if e.Field == "" {
		return e.Err.Error()
	}
	return e.Field + ": " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *FieldError) Unwrap() error { return e.Err }

// Request creates, changes or removes one resource.
type Request struct {
	// GeneratedSecret is the secret that was generated for a new user. It is empty if the request supplies a secret.
	GeneratedSecret string

	in           Collection
	action, name string
	settings     *yaml.Node
	// secrets holds the secrets by setting. They stay out of the settings, so that no difference or error can show them.
	secrets map[string]string
	lists   map[string]ListChange // lists holds the changes to lists by setting.
}

// NewRequest checks the names and the types of a request's settings, without contacting a cluster. The action is [Create],
// [Change] or [Remove]. The settings may also be decoded JSON in which numbers are [json.Number].
func (k Collection) NewRequest(action, name string, settings Settings) (*Request, error) {
	r := &Request{in: k, action: action, name: name, secrets: map[string]string{}, lists: map[string]ListChange{}}
	if _, given := settings["secret"]; action == Create && k.Noun == aUser && !given {
		r.GeneratedSecret = account.NewSecret()
		completed := map[string]any{"secret": r.GeneratedSecret}
		maps.Copy(completed, settings)
		settings = completed
	}
	var err error
	if r.settings, err = r.node("", settings, k.settings); err != nil {
		return nil, err
	}
	return r, nil
}

func refuseField(path, format string, args ...any) error {
	return &FieldError{path, invalid(format, args...)}
}

// node converts a JSON value to a YAML node that [decode] can store in a value of type t.
func (r *Request) node(path string, v any, t reflect.Type) (*yaml.Node, error) {
	if change, ok := v.(ListChange); ok {
		r.lists[path], v = change, change.Add
	}
	if secret, ok := v.(Secret); ok && secret != "" {
		r.secrets[path] = string(secret)
		return &yaml.Node{Kind: yaml.MappingNode}, nil
	} else if ok {
		v = none
	}
	v = asJSON(v)
	switch {
	case v == nil:
		return nil, refuseField(path, `null is not a value: omit the field to keep it, or give it an empty value such as "", 0, [] or "none"`)
	case t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Struct && v == none:
		return textNode(none), nil
	case t == reflect.TypeFor[*secretRef]():
		text, _ := v.(string)
		if r.secrets[path] = strings.TrimSpace(text); r.secrets[path] == "" {
			return nil, refuseField(path, "want the secret itself, as a string that is not empty; the API accepts no references to secrets")
		}
		return &yaml.Node{Kind: yaml.MappingNode}, nil
	}
	switch t.Kind() {
	case reflect.Pointer:
		return r.node(path, v, t.Elem())
	case reflect.Struct, reflect.Map:
		return r.mappingNode(path, v, t)
	case reflect.Slice:
		items, ok := v.([]any)
		if !ok {
			return nil, refuseField(path, "want an array")
		}
		list := &yaml.Node{Kind: yaml.SequenceNode}
		for i, item := range items {
			n, err := r.node(fmt.Sprintf("%s[%d]", path, i), item, t.Elem())
			if err != nil {
				return nil, err
			}
			list.Content = append(list.Content, n)
		}
		return list, nil
	}
	return scalarNode(path, v, t)
}

func (r *Request) mappingNode(path string, v any, t reflect.Type) (*yaml.Node, error) {
	object, ok := v.(map[string]any)
	if !ok {
		return nil, refuseField(path, "want an object")
	}
	types := map[string]reflect.Type{}
	if t.Kind() == reflect.Struct {
		for _, f := range fieldsOf(reflect.Zero(t)) {
			types[f.name] = f.value.Type()
		}
	}
	mapping := &yaml.Node{Kind: yaml.MappingNode}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		inner, of := strings.TrimPrefix(path+"."+foci.Clip(key), "."), types[key]
		if t.Kind() == reflect.Map {
			of = t.Elem()
		}
		if of == nil {
			return nil, refuseField(inner, "the field is unknown: use one of %s", strings.Join(slices.Sorted(maps.Keys(types)), ", "))
		}
		n, err := r.node(inner, object[key], of)
		if err != nil {
			return nil, err
		}
		mapping.Content = append(mapping.Content, textNode(key), n)
	}
	return mapping, nil
}

// jsonType returns the JSON Schema type of a scalar setting.
func jsonType(t reflect.Type) string {
	switch {
	case t.Kind() == reflect.String, reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return "string"
	case t.Kind() == reflect.Bool:
		return "boolean"
	}
	return "integer"
}

func scalarNode(path string, v any, t reflect.Type) (*yaml.Node, error) {
	want, fits := jsonType(t), false
	switch v.(type) {
	case string:
		fits = want == "string"
	case bool:
		fits = want == "boolean"
	case json.Number:
		fits = want == "integer" || t == reflect.TypeFor[size]()
	}
	if !fits {
		return nil, refuseField(path, "want a value of the type %s", want)
	}
	n := textNode(fmt.Sprint(v))
	if err := decodeScalar(n, reflect.New(t).Elem()); err != nil {
		return nil, &FieldError{path, err}
	}
	return n, nil
}

// plan is like [NewPlan] for a request.
func (r *Request) plan(ctx context.Context, cl *client.Client, why string, o Options) (*Plan, error) {
	o.Prune, o.Getenv = false, nil
	c, err := r.readState(ctx, cl, o.Direct)
	if err != nil {
		return nil, err
	}
	f := &file{isRequest: true, isDirect: o.Direct}
	if r.action != Remove {
		f.root = mappingOf(r.in.Section, mappingOf(r.name, r.settings))
	}
	p, err := mergedPlan(ctx, c, &Declaration{files: []*file{f}}, o)
	if err != nil {
		return nil, err
	}
	p.why = why
	p.readSecret = func(s secretSlot, _ *secretRef) (string, error) { return r.secrets[s.setting], nil }
	if r.action == Remove {
		if err := r.addRemoval(ctx, p, f); err != nil {
			return nil, err
		}
	}
	if err := p.addSteps(ctx); err != nil {
		return nil, err
	}
	return p, nil
}

func mappingOf(key string, value *yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{textNode(key), value}}
}

func (r *Request) target() id { return id{r.in.Noun, r.name} }

// readState returns the partial state that the request's plan needs.
func (r *Request) readState(ctx context.Context, cl *client.Client, direct bool) (c *cluster, err error) {
	if direct {
		c, err = r.readDirect(ctx, cl)
	} else if c, err = openCluster(ctx, cl, false); err == nil {
		err = c.readAround(ctx, r.target())
	}
	switch {
	case err != nil:
		return nil, err
	case c.has(r.target()) && r.action == Create:
		return nil, errExists(r.target())
	case !c.has(r.target()) && r.action != Create:
		return nil, r.in.errMissing(r.name)
	case r.action == Remove:
		return c, c.readDependents(ctx, r.target())
	}
	if err := r.resolveLists(&c.old); err != nil || direct {
		return c, err
	}
	return c, c.readNeeded(ctx, r.target(), r.settings)
}

// addRemoval takes the request's resource out of the plan's next state, and adds the entry that removes the resource.
func (r *Request) addRemoval(ctx context.Context, p *Plan, f *file) error {
	target, s := r.target(), r.in.section
	s.resources(&p.next).SetMapIndex(reflect.ValueOf(r.name), reflect.Value{})
	if target.noun == aBucket {
		p.addRemoval(target, f, r.in.Section, emptyBuckets{})
		return cmp.Or(emptyBuckets{}.run(ctx, p, r.name, true), p.warnAboutGrants(ctx, p.byID[target]))
	}
	p.addRemoval(target, f, r.in.Section, s.remover())
	e := p.byID[target]
	if target.noun != aUser {
		return nil
	}
	provisioned, err := DeployedUsers(ctx, p.session)
	if slices.Contains(provisioned, r.name) {
		e.risk("a container or the Helm chart has declared the user, and will not create the user again")
	}
	return err
}

// emptyBuckets implements remover for requests. A prune never uses it.
type emptyBuckets struct{}

func (k emptyBuckets) remove(p *Plan, name string) (phase, action) {
	return concluding, func(ctx context.Context) error { return k.run(ctx, p, name, false) }
}

func (emptyBuckets) run(ctx context.Context, p *Plan, name string, dryRun bool) error {
	ctx, cancel := context.WithTimeout(ctx, p.options.Timeout)
	defer cancel()
	err := bucketadmin.Remove(ctx, p.cl, name, client.BucketOptions{DryRun: dryRun, Why: p.why})
	if foci.KindOf(err) == foci.Invalid && !foci.IsTemporary(err) { // The bucket's state prevents the removal, and the request itself is valid.
		return foci.Errorf(foci.PreconditionFailed, "%w", err)
	}
	return err
}
