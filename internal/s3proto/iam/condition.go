package iam

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// A condition compares one key of a request with a list of values.
type condition struct {
	operator
	key     string // in lower case
	keyName string // keyName is the key as the policy spells it.
	text    string // text is the same for two conditions with the same operator, key and values.
	// hasVariables reports whether a value has a variable. The same text is literal in a policy of an older Version.
	hasVariables bool
	// usesAddress reports whether the key or a variable stands for the client's address.
	usesAddress bool
	// tests has one test for each value. The condition matches if any test passes.
	tests []test
	// restricts is true if the condition limits a statement to known users or networks.
	restricts bool
	// variables lists the variables in the values of an identity policy's condition.
	variables []token
	// prefixes holds the values of a condition on s3:prefix, for [Hints].
	prefixes []pattern
}

// holds evaluates the condition for an Allow or a Deny. If the request lacks the key, the condition is true in only
// three cases: for ForAllValues, for an operator with IfExists, and for a negated operator without ForAnyValue.
func (c *condition) holds(r *Request, deny bool) bool {
	values, pending := r.values(c.key)
	switch {
	case c.lacksValue(r), c.usesAddress && r.hidesAddress():
		return deny
	case pending:
		return !deny
	}
	return c.holdsFor(r, values, deny)
}

// holdsFor is like holds for the given values of the key. It uses the request only to resolve variables.
func (c *condition) holdsFor(r *Request, values []string, deny bool) bool {
	switch {
	case c.null:
		values = []string{strconv.FormatBool(len(values) == 0)}
	case len(values) == 0:
		return c.ifExists || c.forAll || c.not && !c.forAny
	}
	passed := 0
	for _, got := range values {
		if slices.ContainsFunc(c.tests, func(t test) bool { return t(r, got) }) != c.not {
			passed++
		}
	}
	// A plain operator sees several values if tag names differ only in case. The operator then fails closed: a Deny
	// holds if any value passes, and an Allow only if all values pass.
	if c.forAny || deny && !c.forAll {
		return passed > 0
	}
	return passed == len(values)
}

// conditions parses the values of Condition. It omits invalid conditions, so the statement then
// matches more requests. The second result is true if no condition was omitted.
func (p *parser) conditions(values []json.RawMessage, actions []string) (all []condition, complete bool) {
	if len(values) != 1 || isNull(values[0]) {
		return nil, len(values) <= 1 // checkMembers reports a repeated Condition
	}
	blocks, complete := parseObject(values[0])
	if !complete {
		p.failedAt(values[0], malformed("Condition must be a JSON object"))
	}
	for _, block := range blocks {
		op, members, err := parseBlock(block)
		if err == nil && p.basic && (op.forAll || op.forAny) {
			err = malformed("The operator %s was not supported when the policy was stored", op.name)
		}
		if p.failedAt(block.at, err) {
			complete = false
			continue
		}
		for _, m := range members {
			c, err := p.condition(op, m, actions)
			if p.failedAt(m.at, err) {
				complete = false
				continue
			}
			all = append(all, c)
		}
	}
	return all, complete
}

// parseBlock parses an operator and returns its keys.
func parseBlock(block member) (operator, object, error) {
	op, err := parseOperator(block.name)
	if err != nil {
		return op, nil, err
	}
	members, ok := parseObject(block.values[0])
	if !ok {
		return op, nil, malformed("The value of %s must be a JSON object of condition keys", op.name)
	}
	return op, members, block.checkOnce()
}

func (p *parser) condition(op operator, m member, actions []string) (condition, error) {
	c := condition{operator: op, key: strings.ToLower(m.name), keyName: m.name}
	if p.basic && (!isVariable(c.key) || c.key == UserID) {
		return c, malformed("The condition %s on %.100s was not supported when the policy was stored", op.name, m.name)
	}
	c.restricts = true
	if err := c.checkKey(m, actions, p.identity); err != nil {
		return c, err
	}
	values := elements(m.values[0])
	if len(values) == 0 {
		return c, malformed("The condition %s on %s has no value", op.name, m.name)
	}
	var wanted []string
	for _, text := range values {
		want, isString := stringOf(text) // a number or a boolean means the same as its text
		wanted = append(wanted, want)
		if !isString && (isNull(text) || text[0] == '{' || text[0] == '[') {
			return c, malformed("The value %.100s of %s must be a string, a number or a boolean", want, m.name)
		}
		if c.key == sourceIP {
			if _, err := parseNetwork(want); err != nil {
				return c, invalid("Invalid IP address in Conditions", want)
			}
			if op.compares != addressType && strings.Contains(want, "/") {
				return c, malformed("%s cannot compare %s with the network %s: use IpAddress or NotIpAddress", op.name, m.name, want)
			}
		}
		if c.key == CopySource {
			want = strings.TrimPrefix(want, "/") // The slash is optional in the header too.
		}
		c.restricts = c.restricts && c.isRestriction(want)
		c.keepPrefix(want, p.variables)
		compile := op.compile
		if c.key == kmsKeyID {
			compile = op.compileKeyID
		}
		t, err := compile(want, p.variables)
		if err != nil {
			return c, malformed("The value %.100q of %s on %s is invalid: %s", want, op.name, m.name, s3err.Message(err))
		}
		c.tests = append(c.tests, t)
		c.hasVariables = c.hasVariables || p.variables != variablesOff && strings.Contains(want, "${")
		variables := variablesIn(want, p.variables)
		c.usesAddress = c.usesAddress || c.key == sourceIP || pattern(variables).usesAddress()
		if p.identity {
			c.variables = append(c.variables, variables...)
		}
	}
	slices.Sort(wanted)
	c.text = fmt.Sprintf("%s %s %q", op.name, c.key, wanted)
	return c, nil
}

// checkKey fails unless the key is supported and fits the operator and the actions.
func (c *condition) checkKey(m member, actions []string, allowClaims bool) error {
	info, known := describeKey(c.key)
	if !known && (!allowClaims || !isClaim(c.key)) {
		return unknownKey(m.name)
	}
	for _, a := range actions {
		if !strings.ContainsAny(a, "*?") && !info.definedFor(a) {
			return invalid("Conditions do not apply to combination of actions and resources in statement", m.name+" with "+a)
		}
	}
	if c.compares&(info.types|stringType) == 0 {
		return malformed("The operator %s does not apply to the type of %s: use an operator of the key's type, or a String operator", c.name, m.name)
	}
	if info.set && !c.forAll && !c.forAny && !c.null {
		return malformed("%s has several values: write ForAllValues:%s or ForAnyValue:%s", m.name, c.name, c.name)
	}
	return m.checkOnce()
}
