package api

import (
	"cmp"
	"encoding"
	"encoding/json"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/operate/doctor"
)

type schema = declare.Schema

// document collects the named schemas of the OpenAPI document.
type document struct {
	declare.Components
	// names holds the names of the struct types that the document describes.
	names map[reflect.Type]string
}

// describer returns the schema of a body.
type describer func(*document) schema

// capitalized turns words that are separated by spaces or underscores into one name, such as UserGroup.
func capitalized(words string) (name string) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(words, "_", " ")) {
		name += strings.ToUpper(word[:1]) + word[1:]
	}
	return name
}

func anyObject(*document) schema { return schema{"type": "object"} }

func (k collection) properties(d *document, withSecrets bool, texts ...string) schema {
	all := k.Properties(d.Components, withSecrets)
	for _, name := range texts {
		all[name] = schema{"type": "string"}
	}
	return all
}

// schemaName returns the name of the resource's schema. It avoids Quota, which names the schema of a bucket's setting.
func (k collection) schemaName() string {
	if k.Section == "quotas" {
		return "PrefixQuota"
	}
	return capitalized(k.singular())
}

func (k collection) resourceSchema(d *document) schema {
	all := k.properties(d, false, "name", "version")
	all["warnings"] = schema{"type": "array", "items": schema{"type": "string"}}
	if k.Section == "users" {
		all["secret"] = schema{"type": "string"}
	}
	return d.Ref(k.schemaName(), declare.Object(all, "name", "version"))
}

func (k collection) createSchema(d *document) schema {
	return d.Ref(k.schemaName()+"Create", declare.Object(k.properties(d, true, "name"), "name"))
}

func (k collection) updateSchema(d *document) schema {
	return d.Ref(k.schemaName()+"Update", declare.Object(k.properties(d, true, "name", "version")))
}

// typeOf describes the JSON encoding of a type.
func typeOf[T any](d *document) schema { return d.describe(reflect.TypeFor[T](), false) }

// schemaNames overrides the names of schemas.
var schemaNames = map[reflect.Type]string{reflect.TypeFor[doctor.Summary](): "Status", reflect.TypeFor[failure](): "Error"}

// describe returns the schema of a type. mayBeNull reports whether a nil value can appear in the JSON as null.
func (d *document) describe(t reflect.Type, mayBeNull bool) schema {
	kind := t.Kind()
	switch {
	case mayBeNull && (kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map):
		return schema{"anyOf": []schema{d.describe(t, false), {"type": "null"}}}
	case kind == reflect.Pointer:
		return d.describe(t.Elem(), false)
	case t == reflect.TypeFor[time.Time]():
		return schema{"type": "string", "format": "date-time"}
	case kind == reflect.Interface, reflect.PointerTo(t).Implements(reflect.TypeFor[json.Marshaler]()):
		return schema{}
	case kind == reflect.String, t.Implements(reflect.TypeFor[encoding.TextMarshaler]()), kind == reflect.Slice && t.Elem() == reflect.TypeFor[byte]():
		return schema{"type": "string"}
	case kind == reflect.Struct:
		return d.describeStruct(t)
	case kind == reflect.Slice, kind == reflect.Array:
		return schema{"type": "array", "items": d.describe(t.Elem(), true)}
	case kind == reflect.Map:
		return schema{"type": "object", "additionalProperties": d.describe(t.Elem(), true)}
	case kind == reflect.Bool:
		return schema{"type": "boolean"}
	case kind == reflect.Float32, kind == reflect.Float64:
		return schema{"type": "number"}
	}
	return schema{"type": "integer", "format": "int64"}
}

func (d *document) describeStruct(t reflect.Type) schema {
	if name, known := d.names[t]; known {
		return d.Ref(name, d.Components[name])
	}
	properties, required := schema{}, map[string]bool{}
	if t.Name() == "" {
		d.addFields(t, properties, required)
		return declare.Object(properties, slices.Sorted(maps.Keys(required))...)
	}
	name := cmp.Or(schemaNames[t], capitalized(t.Name()))
	if _, taken := d.Components[name]; taken {
		name = capitalized(path.Base(t.PkgPath())) + name
	}
	d.names[t], d.Components[name] = name, nil // A field may refer to this type recursively.
	d.addFields(t, properties, required)
	return d.Ref(name, declare.Object(properties, slices.Sorted(maps.Keys(required))...))
}

// addFields describes the fields that package json encodes.
func (d *document) addFields(t reflect.Type, properties schema, required map[string]bool) {
	isOwn := t.PkgPath() == reflect.TypeFor[document]().PkgPath() // This package never encodes a nil value.
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Anonymous && name == "" && f.Type.Kind() == reflect.Struct:
			d.addFields(f.Type, properties, required)
		case f.Anonymous && name == "" && f.Type.Kind() == reflect.Pointer:
			d.addFields(f.Type.Elem(), properties, map[string]bool{})
		case f.IsExported() && name != "-":
			name = cmp.Or(name, f.Name)
			isOptional := strings.Contains(options, "omit")
			properties[name] = d.describe(f.Type, !isOptional && !isOwn)
			if !isOptional {
				required[name] = true
			}
		}
	}
}
