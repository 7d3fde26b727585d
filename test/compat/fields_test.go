package compat

import (
	"cmp"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// field is one key of a JSON or TOML document.
type field struct {
	path string // in the notation of jq, such as .backends[].id; .* stands for any key of a map
	kind string // text, number, bool, list, object or any
}

// fields returns all keys in the encoding of a type. tag is "json" or "toml".
func (s *source) fields(t types.Type, tag string, bound bindings) []field {
	w := fieldWalk{source: s, tag: tag, bound: bound}
	w.value(t, "")
	return w.found
}

// fieldWalk follows a type by the rules of encoding/json, which the TOML decoder shares.
type fieldWalk struct {
	*source
	tag     string
	bound   bindings
	parents []types.Type // the enclosing types, to stop at a recursive type
	found   []field
}

func (w *fieldWalk) value(t types.Type, path string) {
	t = w.encodedAs(t)
	if path != "" {
		w.found = append(w.found, field{path, kindOf(t)})
	}
	w.children(t, path)
}

func (w *fieldWalk) children(t types.Type, path string) {
	if slices.Contains(w.parents, t) {
		return
	}
	w.parents = append(w.parents, t)
	defer func() { w.parents = w.parents[:len(w.parents)-1] }()
	switch u := t.Underlying().(type) {
	case *types.Map:
		w.value(u.Elem(), path+".*")
	case interface{ Elem() types.Type }: // slice or array
		w.value(u.Elem(), path+"[]")
	case *types.Struct:
		for i := range u.NumFields() {
			w.structField(u.Field(i), reflect.StructTag(u.Tag(i)).Get(w.tag), path)
		}
	}
}

func (w *fieldWalk) structField(f *types.Var, tag, path string) {
	name, options, _ := strings.Cut(tag, ",")
	_, isStruct := deref(f.Type()).Underlying().(*types.Struct)
	switch {
	case tag == "-":
	case f.Embedded() && isStruct && name == "":
		w.children(deref(f.Type()), path)
	case !f.Exported() && !(f.Embedded() && isStruct):
	case slices.Contains(strings.Split(options, ","), "string"):
		w.value(types.Typ[types.String], path+"."+cmp.Or(name, f.Name()))
	default:
		w.value(f.Type(), path+"."+cmp.Or(name, f.Name()))
	}
}

// encodedAs returns the type that determines the encoding of t.
func (w *fieldWalk) encodedAs(t types.Type) types.Type {
	t = deref(w.bound.resolve(deref(t)))
	methods := types.NewMethodSet(types.NewPointer(t))
	if m := methods.Lookup(nil, "MarshalJSON"); m != nil && w.tag == "json" {
		if f, ok := w.funcs[m.Obj().(*types.Func).Origin()]; ok {
			values := w.encoded(f)
			if len(values) != 1 {
				w.t.Fatalf("cannot determine the JSON fields of %v; its MarshalJSON must call json.Marshal once", t)
			}
			return w.encodedAs(f.pkg.TypesInfo.TypeOf(values[0]))
		}
	}
	if methods.Lookup(nil, "MarshalText") != nil || types.Identical(t.Underlying(), types.NewSlice(types.Typ[types.Byte])) {
		return types.Typ[types.String]
	}
	return t
}

func kindOf(t types.Type) string {
	switch u := t.Underlying().(type) {
	case *types.Struct, *types.Map:
		return "object"
	case *types.Slice, *types.Array:
		return "list"
	case *types.Basic:
		switch {
		case u.Info()&types.IsString != 0:
			return "text"
		case u.Info()&types.IsBoolean != 0:
			return "bool"
		}
		return "number"
	}
	return "any"
}

func deref(t types.Type) types.Type {
	if p, ok := types.Unalias(t).(*types.Pointer); ok {
		return deref(p.Elem())
	}
	return types.Unalias(t)
}
