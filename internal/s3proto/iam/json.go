package iam

import (
	"bytes"
	"encoding/json"
	"strings"
	"unicode/utf8"
)

// A member is one name within a JSON object, together with every value given for that name.
// encoding/json would keep only the last value of a repeated name, which can turn a Deny into an
// Allow.
type member struct {
	name   string
	values []json.RawMessage
	at     []byte // at is the rest of the text, starting at the last occurrence of the name.
}

// object holds the members of a JSON object, in the order in which they appear in the text. Names that
// differ only in letter case are the same member.
type object []member

// parseObject splits valid JSON into members. It reports false if text is not an object. The values are
// slices of text, so [position] can locate them.
func parseObject(text []byte) (object, bool) {
	d := json.NewDecoder(bytes.NewReader(text))
	if open, err := d.Token(); err != nil || open != json.Delim('{') {
		return nil, false
	}
	var o object
	index := map[string]int{}
	for d.More() {
		at := bytes.TrimLeft(text[d.InputOffset():], ", \t\r\n")
		t, err := d.Token()
		name, ok := t.(string)
		var value json.RawMessage
		if err != nil || !ok || d.Decode(&value) != nil {
			return nil, false
		}
		folded := strings.ToLower(strings.ToUpper(name))
		i, seen := index[folded]
		if !seen {
			i, index[folded] = len(o), len(o)
			o = append(o, member{name: name})
		}
		o[i].values, o[i].at = append(o[i].values, original(text[:d.InputOffset()], value)), at
	}
	return o, true
}

// original maps a copied value back to a subslice of the text argument. It returns the value's last occurrence in that
// text.
func original(text, value []byte) []byte {
	start := bytes.LastIndex(text, value)
	return text[start : start+len(value)]
}

// position returns the line and the column at which a slice of text begins. Both count from 1.
func position(text, part []byte) (line, column int) {
	before := text[:max(0, min(len(text), cap(text)-cap(part)))]
	last := before[bytes.LastIndexByte(before, '\n')+1:]
	return bytes.Count(before, []byte("\n")) + 1, utf8.RuneCount(last) + 1
}

// get returns all values of the member with the given name.
func (o object) get(name string) []json.RawMessage {
	for _, m := range o {
		if strings.EqualFold(m.name, name) {
			return m.values
		}
	}
	return nil
}

// checkOnce fails if the member is repeated.
func (m member) checkOnce() error {
	if len(m.values) > 1 {
		return malformed("%.100q appears more than once in the same JSON object: merge its values", m.name)
	}
	return nil
}

// elements returns the elements of a JSON array, or any other value as the only element.
func elements(text json.RawMessage) []json.RawMessage {
	var all []json.RawMessage
	if bytes.HasPrefix(text, []byte("[")) && json.Unmarshal(text, &all) == nil {
		rest := text[1:]
		for i, element := range all {
			rest = bytes.TrimLeft(rest, ", \t\r\n")
			all[i], rest = rest[:len(element)], rest[len(element):]
		}
		return all
	}
	return []json.RawMessage{text}
}

// stringOf returns the value of a JSON string. Any other JSON value is returned as it was
// written, for use in an error, and stringOf reports false.
func stringOf(text json.RawMessage) (string, bool) {
	var s string
	if bytes.HasPrefix(text, []byte(`"`)) && json.Unmarshal(text, &s) == nil {
		return s, true
	}
	return string(text), false
}

func isNull(text json.RawMessage) bool { return string(text) == "null" }
