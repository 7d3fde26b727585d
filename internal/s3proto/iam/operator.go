package iam

import (
	"cmp"
	"encoding/base64"
	"errors"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A test compares the value of a key in a request with one value of a condition.
type test func(r *Request, got string) bool

// A compiler validates one value of a condition and returns its test.
type compiler func(want string, mode variableMode) (test, error)

type operator struct {
	name     string
	compares dataType
	compile  compiler
	// not is true for a negated operator, which holds when no value matches.
	not bool
	// ifExists reports whether the operator holds when the request lacks the key.
	ifExists bool
	// null reports whether the operator tests the absence of the key instead of its value.
	null bool
	// forAll and forAny report whether the operator has the prefix ForAllValues: or ForAnyValue:.
	forAll, forAny bool
}

// operators are the condition operators, without the suffix IfExists.
var operators = func() map[string]operator {
	all := map[string]operator{
		"Null":         {compares: anyType, compile: compileBool, null: true},
		"Bool":         {compares: boolType, compile: compileBool},
		"BinaryEquals": {compares: stringType, compile: compileBinary},
	}
	pair := func(name, negated string, t dataType, c compiler) {
		all[name] = operator{compares: t, compile: c}
		all[negated] = operator{compares: t, compile: c, not: true}
	}
	pair("StringEquals", "StringNotEquals", stringType, compileString(false, pattern.match))
	pair("StringEqualsIgnoreCase", "StringNotEqualsIgnoreCase", stringType, compileString(false, pattern.matchFold))
	pair("StringLike", "StringNotLike", stringType, compileString(true, pattern.match))
	pair("IpAddress", "NotIpAddress", addressType, compileNetwork)
	pair("ArnEquals", "ArnNotEquals", arnType, compileARN)
	pair("ArnLike", "ArnNotLike", arnType, compileARN)
	for suffix, accepts := range map[string]func(order int) bool{
		"Equals":            func(order int) bool { return order == 0 },
		"NotEquals":         func(order int) bool { return order == 0 },
		"LessThan":          func(order int) bool { return order < 0 },
		"LessThanEquals":    func(order int) bool { return order <= 0 },
		"GreaterThan":       func(order int) bool { return order > 0 },
		"GreaterThanEquals": func(order int) bool { return order >= 0 },
	} {
		not := suffix == "NotEquals"
		all["Numeric"+suffix] = operator{compares: numberType, compile: compileOrdered(parseNumber, cmp.Compare[float64], accepts), not: not}
		all["Date"+suffix] = operator{compares: dateType, compile: compileOrdered(parseDate, time.Time.Compare, accepts), not: not}
	}
	return all
}()

func parseOperator(name string) (operator, error) {
	base, ifExists := strings.CutSuffix(name, "IfExists")
	base, forAll := strings.CutPrefix(base, "ForAllValues:")
	base, forAny := strings.CutPrefix(base, "ForAnyValue:")
	op, ok := operators[base]
	if !ok || forAll && forAny || op.null && (ifExists || forAll || forAny) {
		return op, malformed("Invalid Condition type : %.100s", name)
	}
	op.name, op.ifExists, op.forAll, op.forAny = name, ifExists, forAll, forAny
	return op, nil
}

func compileString(wildcards bool, match func(pattern, string) bool) compiler {
	return func(want string, mode variableMode) (test, error) {
		p, err := compile(want, wildcards, mode)
		return func(r *Request, got string) bool {
			resolved, ok := p.resolve(r)
			return ok && match(resolved, got)
		}, err
	}
}

// arnFields is the number of colon-separated fields in an ARN.
const arnFields = 6

// compileARN matches each field of an ARN separately, so a wildcard does not span fields.
func compileARN(want string, _ variableMode) (test, error) {
	fields := strings.SplitN(want, ":", arnFields)
	if len(fields) != arnFields || strings.Contains(want, "${") {
		return nil, errors.New("write arn:PARTITION:SERVICE:REGION:ACCOUNT:RESOURCE, without variables")
	}
	return func(_ *Request, got string) bool {
		return slices.EqualFunc(fields, strings.SplitN(got, ":", arnFields), func(want, got string) bool { return glob(want).match(got) })
	}, nil
}

func compileBool(want string, _ variableMode) (test, error) {
	if want = strings.ToLower(want); want != "true" && want != "false" {
		return nil, errors.New("write true or false")
	}
	return func(_ *Request, got string) bool { return got == want }, nil
}

// compileBinary compares base64 texts: a request carries a binary value in that encoding.
func compileBinary(want string, _ variableMode) (test, error) {
	if _, err := base64.StdEncoding.DecodeString(want); err != nil {
		return nil, errors.New("write it in base64")
	}
	return func(_ *Request, got string) bool { return got == want }, nil
}

func compileNetwork(want string, _ variableMode) (test, error) {
	network, err := parseNetwork(want)
	return func(_ *Request, got string) bool {
		a, err := netip.ParseAddr(got)
		return err == nil && network.Contains(a.WithZone("").Unmap())
	}, err
}

// parseNetwork parses a network in CIDR notation, or a single address.
func parseNetwork(text string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(text); err == nil {
		text += "/" + strconv.Itoa(a.BitLen())
	}
	network, err := netip.ParsePrefix(text)
	if err == nil && network.Addr().Is4In6() {
		err = errors.New("write an IPv4 address without ::ffff") // client addresses are unmapped
	}
	return network, err
}

func compileOrdered[T any](parse func(string) (T, error), compare func(T, T) int, accepts func(int) bool) compiler {
	return func(want string, _ variableMode) (test, error) {
		limit, err := parse(want)
		return func(_ *Request, got string) bool {
			value, err := parse(got)
			return err == nil && accepts(compare(value, limit))
		}, err
	}
}

// decimal matches a decimal number. strconv.ParseFloat also accepts other forms, such as NaN.
var decimal = regexp.MustCompile(`^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?$`)

func parseNumber(text string) (float64, error) {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || !decimal.MatchString(text) {
		return 0, errors.New("write an integer or a decimal number")
	}
	return n, nil
}

// dateLayouts are the W3C profile of ISO 8601. A date without a time is midnight UTC.
var dateLayouts = []string{time.RFC3339, "2006-01-02T15:04Z07:00", time.DateOnly, "2006-01"}

// lastSecond is the end of the year 9999, in seconds since 1970.
const lastSecond = 253402300799

// parseDate parses a date or seconds since 1970. It refuses a four-digit number, which could be a
// year or seconds.
func parseDate(text string) (time.Time, error) {
	if s, err := strconv.ParseUint(text, 10, 64); err == nil && len(text) != 4 && s <= lastSecond {
		return time.Unix(int64(s), 0), nil
	}
	for _, layout := range dateLayouts {
		if t, err := time.Parse(layout, text); err == nil {
			return t, nil
		}
	}
	return time.Time{}, errors.New("write a date such as 2030-01-31 or 2030-01-31T12:00:00Z, or seconds since 1970")
}
