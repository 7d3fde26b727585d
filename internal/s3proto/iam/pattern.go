package iam

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// A pattern is a resource, an action or a condition value, split into literal text,
// wildcards and policy variables.
type pattern []token

type token struct {
	kind tokenKind
	// text is the literal text, or the default value of a variable.
	text string
	// key is the condition key of a variable, in lower case.
	key        string
	hasDefault bool
	// strict reports whether the variable belongs to an identity policy; see [token.value].
	strict bool
}

type tokenKind uint8

const (
	literal tokenKind = iota
	anyText           // *
	anyChar           // ?
	variable
)

// anything matches every text.
var anything = pattern{{kind: anyText}}

// variableMode says how a policy treats "${". It depends on the policy's Version.
type variableMode uint8

const (
	variablesOff      variableMode = iota // 2008-10-17 or no Version: "${" is literal text
	variablesOn                           // 2012-10-17
	variablesBasic                        // 2012-10-17 in a policy of the basic dialect, which lacks UserID
	variablesIdentity                     // 2012-10-17 in an identity policy, which also has claims
	variablesUnknown                      // the Version is invalid or ambiguous: "${" is an error
)

// glob compiles a text that has wildcards and no variables.
func glob(text string) pattern {
	p, _ := compile(text, true, variablesOff) // only variables can be malformed
	return p
}

// compile splits text into tokens. Unless the wildcards argument is set, "*" and "?" are literal text.
func compile(text string, wildcards bool, mode variableMode) (pattern, error) {
	var p pattern
	for text != "" {
		t, size := token{}, 1
		switch {
		case wildcards && text[0] == '*':
			t.kind = anyText
		case wildcards && text[0] == '?':
			t.kind = anyChar
		case mode != variablesOff && strings.HasPrefix(text, "${"):
			var err error
			if t, size, err = parseVariable(text, mode); err != nil {
				return nil, err
			}
		default:
			size = len(text)
			if next := strings.IndexAny(text[1:], "*?$"); next >= 0 {
				size = 1 + next
			}
			t.text = text[:size]
		}
		p, text = append(p, t), text[size:]
	}
	return p, nil
}

// variableSyntax matches ${KEY} and ${KEY, 'DEFAULT'}.
var variableSyntax = regexp.MustCompile(`^\$\{\s*([^\s,'{}]+)\s*(,\s*'([^']*)'\s*)?\}`)

// parseVariable parses the variable at the start of text and returns its length in bytes.
func parseVariable(text string, mode variableMode) (token, int, error) {
	m := variableSyntax.FindStringSubmatch(text)
	if m == nil {
		return token{}, 0, malformed("The policy variable in %.100q is malformed: write ${KEY} or ${KEY, 'DEFAULT'}", text)
	}
	t := token{kind: variable, key: strings.ToLower(m[1]), hasDefault: m[2] != "", text: m[3]}
	t.strict = mode == variablesIdentity
	known := isVariable(t.key) || t.strict && isClaim(t.key)
	switch {
	case mode == variablesUnknown:
		return t, 0, malformed("The policy variable %.100s needs exactly one Version, 2012-10-17", m[0])
	case !t.hasDefault && (t.key == "*" || t.key == "?" || t.key == "$"):
		t = token{text: t.key}
	case !known, mode == variablesBasic && t.key == UserID:
		return t, 0, malformed("The policy variable %.100s is not supported: use a supported condition key, such as ${aws:username}", m[0])
	case strings.ContainsAny(t.text, "*?") || strings.Contains(t.text, "${"):
		return t, 0, malformed("The policy variable %.100s is not supported: its default must not contain a wildcard or a variable", m[0])
	}
	return t, len(m[0]), nil
}

// resolve replaces each variable with its value in the request. The value is literal text,
// so a client cannot introduce a wildcard. resolve reports false if a variable has neither
// a value nor a default; such a pattern matches nothing.
func (p pattern) resolve(r *Request) (pattern, bool) {
	if !slices.ContainsFunc(p, func(t token) bool { return t.kind == variable }) {
		return p, true
	}
	p = slices.Clone(p)
	for i, t := range p {
		if t.kind != variable {
			continue
		}
		value, ok := t.value(r)
		if !ok {
			return nil, false
		}
		p[i] = token{text: value}
	}
	return p, true
}

// usesAddress reports whether the pattern has the variable for the client's address.
func (p pattern) usesAddress() bool {
	return slices.ContainsFunc(p, func(t token) bool { return t.key == sourceIP })
}

// value returns the value of a variable, or else its default. In an identity policy, a name or a claim counts as having
// no value if it could make the pattern match another user's folder. The default is not used in that case.
func (t token) value(r *Request) (string, bool) {
	value, ok := r.lookup(t.key)
	if !ok {
		return t.text, t.hasDefault
	}
	return value, !t.strict || !namesClient(t.key) || isSegment(value)
}

// match reports whether text matches a resolved pattern. Only the last "*" is ever retried, so the
// time is at most proportional to the length of the pattern times the length of the text.
func (p pattern) match(text string) bool {
	star, retry := -1, ""
	for i := 0; i < len(p) || text != ""; {
		switch {
		case i < len(p) && p[i].kind == anyText:
			if i == len(p)-1 {
				return true
			}
			star, retry = i, text
		case i < len(p) && p[i].kind == anyChar && text != "":
			text = skipChar(text)
		case i < len(p) && p[i].kind == literal && strings.HasPrefix(text, p[i].text):
			text = text[len(p[i].text):]
		case star >= 0 && retry != "":
			retry = skipChar(retry)
			i, text = star, retry
		default:
			return false
		}
		i++
	}
	return true
}

// matchFold compares text with a resolved pattern that has no wildcards, ignoring case.
func (p pattern) matchFold(text string) bool {
	for _, t := range p {
		rest := text
		for range t.text {
			rest = skipChar(rest)
		}
		if !strings.EqualFold(t.text, text[:len(text)-len(rest)]) {
			return false
		}
		text = rest
	}
	return text == ""
}

func skipChar(text string) string {
	_, size := utf8.DecodeRuneInString(text)
	return text[size:]
}

// literalStart returns the literal text with which a pattern starts, and the remaining tokens.
func (p pattern) literalStart() (text string, rest pattern) {
	for len(p) > 0 && p[0].kind == literal {
		text, p = text+p[0].text, p[1:]
	}
	return text, p
}

// includes reports whether a pattern certainly matches everything that another pattern matches.
func (p pattern) includes(o pattern) bool {
	prefix, rest := p.literalStart()
	start, _ := o.literalStart()
	return slices.Equal(p, o) || slices.Equal(rest, anything) && strings.HasPrefix(start, prefix)
}

// mayOverlap reports whether some text may match both patterns.
func (p pattern) mayOverlap(o pattern) bool {
	a, _ := p.literalStart()
	b, _ := o.literalStart()
	return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
}
