package declare

import (
	"encoding"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/identity/account"
)

// document is a text that people write on several lines, such as a policy or a certificate.
type document string

// size is a number of bytes. Unlike [display.Size], it is printed with a unit only if that is exact.
type size int64

// UnmarshalText implements [encoding.TextUnmarshaler].
func (s *size) UnmarshalText(text []byte) error { return (*display.Size)(s).UnmarshalText(text) }

// MarshalText implements [encoding.TextMarshaler].
func (s size) MarshalText() ([]byte, error) {
	var parsed display.Size
	if short := display.Size(s).String(); parsed.Set(short) == nil && size(parsed) == s {
		return []byte(short), nil
	}
	return display.Size(s).MarshalText()
}

// duration is written like the value of a flag, such as 90m or 30d.
type duration time.Duration

// UnmarshalText implements [encoding.TextUnmarshaler].
func (d *duration) UnmarshalText(text []byte) error {
	parsed, err := display.ParseDuration(string(text))
	if err == nil && parsed < 0 {
		return invalid("a duration cannot be negative")
	}
	*d = duration(parsed)
	return err
}

// MarshalText implements [encoding.TextMarshaler].
func (d duration) MarshalText() ([]byte, error) {
	return []byte(account.FormatDuration(time.Duration(d))), nil
}

// encode is the inverse of decode.
func encode(v reflect.Value) *yaml.Node {
	if v.Kind() == reflect.Pointer {
		if v.IsNil() {
			return textNode(none)
		}
		return encode(v.Elem())
	}
	if m, ok := v.Interface().(encoding.TextMarshaler); ok {
		text, _ := m.MarshalText() // Sizes and durations never fail.
		return textNode(string(text))
	}
	n := &yaml.Node{Kind: yaml.MappingNode}
	switch v.Kind() {
	case reflect.Struct:
		for _, f := range fieldsOf(v) {
			if !f.optional || !isEmpty(f.value) {
				n.Content = append(n.Content, textNode(f.name), encode(f.value))
			}
		}
	case reflect.Map:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, key := range keys {
			n.Content = append(n.Content, textNode(key.String()), encode(v.MapIndex(key)))
		}
	case reflect.Slice:
		n.Kind = yaml.SequenceNode
		for i := range v.Len() {
			n.Content = append(n.Content, encode(v.Index(i)))
		}
		if v.Type().Elem().Kind() != reflect.Struct {
			n.Style = yaml.FlowStyle
		}
	case reflect.String:
		return textNode(v.String())
	default:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(v.Interface())}
	}
	return n
}

func isEmpty(v reflect.Value) bool {
	return v.IsZero() || (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0
}

// textNode returns the node of a string. A string with unprintable characters is double-quoted. Inside double quotes,
// the escapes that protect a terminal are valid YAML, so they do not change the value.
func textNode(text string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	unprintable := strings.ContainsFunc(text, func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) })
	if unprintable || text != strings.TrimLeft(text, " \n") || text == "off" || text == "on" || text == "<<" {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

// plainText matches the values that a diff shows without quotes.
var plainText = regexp.MustCompile(`^[\w./:@+*=-]+$`)

// oneLine formats a node for a diff. Different values give different texts.
func oneLine(n *yaml.Node) string {
	if n.Kind == yaml.ScalarNode {
		if plainText.MatchString(n.Value) {
			return n.Value
		}
		return strconv.Quote(n.Value)
	}
	var parts []string
	for i, item := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 1 {
			parts[len(parts)-1] += ": " + oneLine(item)
		} else {
			parts = append(parts, oneLine(item))
		}
	}
	if n.Kind == yaml.MappingNode {
		return "{" + strings.Join(parts, ", ") + "}"
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

// equal reports whether two values are printed alike. An empty list equals a nil list.
func equal[T any](a, b T) bool { return sameValue(reflect.ValueOf(a), reflect.ValueOf(b)) }

func sameValue(a, b reflect.Value) bool { return oneLine(encode(a)) == oneLine(encode(b)) }

// differences compares the fields of two structs. It skips the references to secrets.
func differences(prefix string, old, next reflect.Value) (all []Difference) {
	before := fieldsOf(old)
	for i, f := range fieldsOf(next) {
		from := before[i].value
		switch {
		case f.value.Type() == reflect.TypeFor[*secretRef](), sameValue(from, f.value):
		case from.Kind() == reflect.Struct:
			all = append(all, differences(prefix+f.name+".", from, f.value)...)
		default:
			all = append(all, Difference{prefix + f.name, shown(from), shown(f.value)})
		}
	}
	return all
}

// shown formats a value for a [Difference].
func shown(v reflect.Value) string {
	switch {
	case v.Type() == reflect.TypeFor[document]() && v.Len() > 0:
		return strings.TrimSuffix(v.String(), "\n") + "\n"
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct && v.Len() > 0:
		var lines strings.Builder
		for i := range v.Len() {
			lines.WriteString(oneLine(encode(v.Index(i))) + "\n")
		}
		return lines.String()
	}
	return oneLine(encode(v))
}

// withChanges compares its "from" and "to" arguments field by field, and applies the differences to a copy of the
// present value. A step therefore keeps another administrator's concurrent changes to the other fields.
func withChanges[T any](present, from, to T) T {
	before, after := fieldsOf(reflect.ValueOf(from)), fieldsOf(reflect.ValueOf(to))
	for i, f := range fieldsOf(reflect.ValueOf(&present).Elem()) {
		if !sameValue(before[i].value, after[i].value) {
			f.value.Set(after[i].value)
		}
	}
	return present
}

// sorted returns the distinct values of a list, in order.
func sorted(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// without returns the items of a that b lacks.
func without[T any](a, b []T) []T {
	has := map[string]bool{}
	for _, item := range b {
		has[oneLine(encode(reflect.ValueOf(item)))] = true
	}
	return slices.DeleteFunc(slices.Clone(a), func(item T) bool { return has[oneLine(encode(reflect.ValueOf(item)))] })
}

// common returns the items of a that b has too.
func common[T any](a, b []T) []T { return without(a, without(a, b)) }
