package declare

import (
	"bytes"
	"encoding"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
)

// MaxSize limits one file of a declaration, in bytes.
const MaxSize = 4 << 20

// none is the value of an optional mapping that is absent, as in "website: none".
const none = "none"

// parse parses the text of one file.
func parse(raw []byte) (*file, error) {
	if len(raw) > MaxSize {
		return nil, invalid("the declaration is larger than %d MiB: split it into several files", MaxSize>>20)
	}
	text, err := files.DecodeText(raw)
	if err != nil {
		return nil, err
	}
	d := &file{lines: strings.Split(string(text), "\n")}
	if i := slices.IndexFunc(d.lines, func(line string) bool { return !utf8.ValidString(line) }); i >= 0 {
		return nil, invalid("line %d: the text is not UTF-8: save the file with that encoding", i+1)
	}
	if d.root, err = onlyDocument(text); err != nil {
		return nil, err
	}
	if err := decode(d.root, reflect.ValueOf(new(state)).Elem()); err != nil {
		return nil, err
	}
	return d, nil
}

// onlyDocument returns the content of the only YAML document that is not empty.
func onlyDocument(text []byte) (root *yaml.Node, err error) {
	for stream := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var next yaml.Node
		switch err := stream.Decode(&next); {
		case errors.Is(err, io.EOF) && root == nil:
			return nil, invalid("the declaration is empty: start from the output of foci export")
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, invalid("%s; %s", strings.TrimPrefix(err.Error(), "yaml: "), syntaxHint(string(text)))
		case len(next.Content) == 0 || isNull(next.Content[0]):
		case root != nil:
			return nil, at(next.Content[0], invalid("a second YAML document begins here: merge the documents"))
		default:
			root = next.Content[0]
		}
	}
}

// syntaxHint names the likely cause of a syntax error.
func syntaxHint(text string) string {
	for i, line := range strings.Split(text, "\n") {
		switch {
		case strings.HasPrefix(line, "\t"):
			return fmt.Sprintf("line %d is indented with a tab: use spaces", i+1)
		case strings.Contains(line, "\u00a0"):
			return fmt.Sprintf("line %d has a no-break space: use an ordinary space", i+1)
		case strings.HasPrefix(line, "```"):
			return fmt.Sprintf("line %d is a Markdown fence: remove it", i+1)
		}
	}
	return "check the indentation, and put quotes around a value that starts with *"
}

func invalid(format string, args ...any) error { return foci.Errorf(foci.Invalid, format, args...) }

// at adds the position of a YAML node to an error.
func at(n *yaml.Node, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("line %d, column %d: %w", n.Line, n.Column, err)
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

// child returns the value of a key in a mapping, or nil.
func child(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; mapping != nil && i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	return nil
}

// decode stores a node in v. A struct keeps the fields that the node omits, and all other values are replaced. decode
// never writes through a pointer, slice or map that v has, so v may be a shallow copy. Its errors quote no values,
// which could be secrets.
func decode(n *yaml.Node, v reflect.Value) error {
	switch {
	case n.Kind == yaml.AliasNode:
		return at(n, invalid("aliases are not supported: repeat the value, or put quotes around a text that starts with *"))
	case n.Style&yaml.TaggedStyle != 0:
		return at(n, invalid("YAML tags are not supported: remove the tag, or put quotes around a text that starts with an exclamation mark"))
	case isNull(n):
		return at(n, invalid(`the value is missing: omit the setting to keep it, or clear it with "", [], {} or none`))
	}
	switch v.Kind() {
	case reflect.Pointer:
		if v.Type().Elem().Kind() == reflect.Struct && n.Kind == yaml.ScalarNode && n.Value == none {
			v.SetZero()
			return nil
		}
		copied := reflect.New(v.Type().Elem())
		if !v.IsNil() {
			copied.Elem().Set(v.Elem())
		}
		v.Set(copied)
		return decode(n, copied.Elem())
	case reflect.Struct:
		return decodeStruct(n, v)
	case reflect.Map:
		return decodeMap(n, v)
	case reflect.Slice:
		if n.Kind != yaml.SequenceNode {
			return at(n, invalid("want a list, such as [a, b]"))
		}
		v.Set(reflect.MakeSlice(v.Type(), len(n.Content), len(n.Content)))
		for i, item := range n.Content {
			if err := decode(item, v.Index(i)); err != nil {
				return err
			}
		}
		return nil
	}
	return at(n, decodeScalar(n, v))
}

func decodeScalar(n *yaml.Node, v reflect.Value) error {
	if n.Kind != yaml.ScalarNode {
		if v.Type() == reflect.TypeFor[document]() {
			return invalid("want a text: write | after the key, and indent the document on the following lines")
		}
		return invalid("want a single value, not a list or a mapping")
	}
	if u, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
		return u.UnmarshalText([]byte(n.Value))
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(strings.EqualFold(n.Value, "true"))
		if !v.Bool() && !strings.EqualFold(n.Value, "false") {
			return invalid("want true or false")
		}
	case reflect.String:
		v.SetString(n.Value)
	default:
		number, err := strconv.ParseInt(n.Value, 10, v.Type().Bits())
		if err != nil || number < 0 {
			return invalid("want a whole number that is not negative, without separators")
		}
		v.SetInt(number)
	}
	return nil
}

// eachPair calls the do function for the keys and values of a mapping, and refuses repeated keys.
func eachPair(n *yaml.Node, do func(key, value *yaml.Node) error) error {
	seen := map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		if key.Kind != yaml.ScalarNode || key.Style&yaml.TaggedStyle != 0 {
			return at(key, invalid("want a name as the key"))
		}
		if line, repeated := seen[key.Value]; repeated {
			return at(key, invalid("%q already appears on line %d: merge the two", foci.Clip(key.Value), line))
		}
		seen[key.Value] = key.Line
		if err := do(key, n.Content[i+1]); err != nil {
			return err
		}
	}
	return nil
}

func decodeStruct(n *yaml.Node, v reflect.Value) error {
	all := fieldsOf(v)
	known := func() string {
		var names []string
		for _, f := range all {
			names = append(names, f.name)
		}
		return strings.Join(names, ", ")
	}
	if n.Kind != yaml.MappingNode {
		return at(n, invalid("want a mapping with some of the keys %s", known()))
	}
	return eachPair(n, func(key, value *yaml.Node) error {
		i := slices.IndexFunc(all, func(f field) bool { return f.name == key.Value })
		if i < 0 {
			return at(key, invalid("the element %q is unknown here: use one of %s", foci.Clip(key.Value), known()))
		}
		return decode(value, all[i].value)
	})
}

func decodeMap(n *yaml.Node, v reflect.Value) error {
	if n.Kind != yaml.MappingNode {
		return at(n, invalid("want a mapping whose keys are names"))
	}
	v.Set(reflect.MakeMap(v.Type()))
	return eachPair(n, func(key, value *yaml.Node) error {
		item := reflect.New(v.Type().Elem()).Elem()
		if !isNull(value) || item.Kind() != reflect.Struct { // A resource needs no settings.
			if err := decode(value, item); err != nil {
				return err
			}
		}
		v.SetMapIndex(reflect.ValueOf(key.Value), item)
		return nil
	})
}

// field is a struct field that has a name in the format.
type field struct {
	name     string
	optional bool // optional reports whether the field is printed only if it has a value.
	value    reflect.Value
}

func fieldsOf(v reflect.Value) (all []field) {
	for i := range v.NumField() {
		if name, option, _ := strings.Cut(v.Type().Field(i).Tag.Get("yaml"), ","); name != "" {
			all = append(all, field{name, option == "omitempty", v.Field(i)})
		}
	}
	return all
}
