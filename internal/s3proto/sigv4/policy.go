package sigv4

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/textproto"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Policy is a POST policy: the signed conditions that a form upload must meet.
type Policy struct {
	Claim    *Claim
	Min, Max int64 // allowed file size in bytes; a negative Max means no limit

	text   string
	fields map[string]string
}

// signed is the list of fields that a form with a version 4 signature must have.
var signed = []string{"policy", "x-amz-signature", "x-amz-credential", "x-amz-date", "x-amz-algorithm"}

// ParsePolicy parses the policy in a form's fields and checks the other fields against it. The
// field names must be in lower case. ParsePolicy returns nil if the form is not signed.
func ParsePolicy(fields map[string]string, bucket string, now time.Time) (*Policy, error) {
	required, free := signed, map[string]bool{"policy": true, "x-amz-signature": true, "file": true}
	if IsFormV2(fields) {
		required, free = signedV2, map[string]bool{"policy": true, "signature": true, "awsaccesskeyid": true, "file": true}
	}
	missing := ""
	count := 0
	for _, name := range required {
		if _, ok := fields[name]; ok {
			count++
		} else {
			missing = name
		}
	}
	if count == 0 {
		return nil, nil
	}
	if missing != "" {
		if strings.HasPrefix(missing, "x-amz-") {
			missing = textproto.CanonicalMIMEHeaderKey(missing)
		}
		return nil, s3err.Argument(missing, "", "Bucket POST must contain a field named '%s'.  If it is specified, please check the order of the fields.", missing)
	}
	p := &Policy{Max: -1, text: fields["policy"], fields: fields}
	if err := p.claim(); err != nil {
		return nil, err
	}
	p.Claim.Token = fields[strings.ToLower(TokenHeader)]
	conditions, err := p.read(now)
	if err != nil {
		return nil, err
	}
	for _, c := range conditions {
		name, err := p.check(c, bucket)
		if err != nil {
			return nil, err
		}
		free[name] = true
	}
	for name := range fields {
		if !free[name] && !strings.HasPrefix(name, "x-ignore-") {
			return nil, s3err.AccessDenied.With("Invalid according to Policy: Extra input fields: %.100s", name)
		}
	}
	return p, nil
}

// claim parses the credential and signature fields of the form.
func (p *Policy) claim() error {
	if IsFormV2(p.fields) {
		p.Claim = &Claim{Version2: true, AccessKey: p.fields["awsaccesskeyid"], signature: p.fields["signature"], textsV2: []string{p.text}}
		return nil
	}
	algorithm, credential, date := p.fields["x-amz-algorithm"], p.fields["x-amz-credential"], p.fields["x-amz-date"]
	p.Claim = &Claim{time: date, signature: p.fields["x-amz-signature"]}
	if algorithm != "AWS4-HMAC-SHA256" {
		return s3err.Argument("X-Amz-Algorithm", algorithm, "Only AWS4-HMAC-SHA256 is supported")
	}
	if wrong := p.Claim.scope(credential); wrong != "" {
		return s3err.Argument("X-Amz-Credential", credential, "%s", wrong)
	}
	if _, err := time.Parse(timestamp, date); err != nil {
		return s3err.Argument("X-Amz-Date", date, "X-Amz-Date must be formated via ISO8601 Long format")
	}
	return nil
}

func invalidPolicy(format string, args ...any) error {
	return s3err.InvalidPolicy.With("Invalid Policy: "+format, args...)
}

// read returns the policy's conditions. It fails if the policy has expired.
func (p *Policy) read(now time.Time) ([]json.RawMessage, error) {
	if p.text == "" {
		return nil, invalidPolicy("Expecting '{' but found End-of-Input")
	}
	text, err := base64.StdEncoding.DecodeString(p.text)
	if err != nil {
		return nil, invalidPolicy("invalid Base64 encoding.")
	}
	var in map[string]json.RawMessage
	var expiration string
	if json.Unmarshal(text, &in) != nil || in["expiration"] != nil && json.Unmarshal(in["expiration"], &expiration) != nil {
		return nil, invalidPolicy("Invalid JSON.")
	}
	for name := range in {
		if name != "expiration" && name != "conditions" {
			return nil, invalidPolicy("Unexpected: %.100q", name)
		}
	}
	at, err := time.Parse(time.RFC3339, expiration)
	var conditions []json.RawMessage
	switch {
	case in["expiration"] == nil:
		return nil, invalidPolicy("Policy missing expiration.")
	case err != nil:
		return nil, invalidPolicy("Invalid 'expiration' value: '%.100s'", expiration)
	case in["conditions"] == nil:
		return nil, invalidPolicy("Policy missing conditions.")
	case json.Unmarshal(in["conditions"], &conditions) != nil:
		return nil, invalidPolicy("Invalid 'conditions' value: must be a List.")
	case now.After(at):
		return nil, s3err.AccessDenied.With("Invalid according to Policy: Policy expired.")
	}
	return conditions, nil
}

// Verify fails unless one of the secrets has signed the policy.
func (p *Policy) Verify(secrets *Secrets) error {
	err := p.verify(secrets)
	if err == nil {
		return nil
	}
	for name := range p.fields {
		if s3err.NamesCustomerKey(name) || s3err.NamesToken(name) { // The string to sign is the policy, which may quote the secret.
			return p.Claim.mismatch(s3err.Redacted)
		}
	}
	return err
}

func (p *Policy) verify(secrets *Secrets) error {
	if p.Claim.Version2 {
		return p.Claim.verifyV2(secrets)
	}
	for _, key := range secrets.keysFor(p.Claim) {
		if equal(p.Claim.signature, sign(key, p.text)) {
			return nil
		}
	}
	return p.Claim.mismatch(p.text)
}

// check evaluates one condition and returns the name of the field that it covers. A condition is
// {"name": "value"}, ["eq" or "starts-with", "$name", "value"], or ["content-length-range", min,
// max].
func (p *Policy) check(text json.RawMessage, bucket string) (name string, err error) {
	var exact map[string]any
	if json.Unmarshal(text, &exact) == nil && exact != nil {
		if len(exact) != 1 {
			return "", invalidPolicy("Invalid Simple-Condition: Simple-Conditions must have exactly one property specified.")
		}
		for name, want := range exact {
			want, ok := want.(string)
			if !ok {
				return "", invalidPolicy("Invalid Simple-Condition: value must be a string.")
			}
			return strings.ToLower(name), p.compare("eq", name, want, bucket, fmt.Sprintf("[\"eq\", \"$%s\", %q]", name, want))
		}
	}
	var list []any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if d.Decode(&list) != nil {
		return "", invalidPolicy("Invalid condition test: must be a List or Object.")
	}
	if len(list) == 0 {
		return "", invalidPolicy("Invalid Condition: missing operation identifier.")
	}
	kind, _ := list[0].(string)
	kind = strings.ToLower(kind)
	switch {
	case kind != "eq" && kind != "starts-with" && kind != "content-length-range":
		return "", invalidPolicy("Invalid Condition: unknown operation '%.50v'.", list[0])
	case len(list) != 3:
		return "", invalidPolicy("Invalid %s: wrong number of arguments.", kind)
	case kind == "content-length-range":
		least, err1 := number(list[1])
		most, err2 := number(list[2])
		if err1 != nil || err2 != nil || least < 0 || most < least {
			return "", invalidPolicy("Invalid JSON.")
		}
		p.Min, p.Max = least, most
		return "", nil
	}
	field, ok1 := list[1].(string)
	want, ok2 := list[2].(string)
	if !ok1 || !ok2 {
		return "", invalidPolicy("Invalid JSON.")
	}
	name, ok := strings.CutPrefix(field, "$")
	if !ok {
		return "", failed(string(text))
	}
	return strings.ToLower(name), p.compare(kind, name, want, bucket, string(text))
}

func number(v any) (int64, error) {
	switch v := v.(type) {
	case json.Number:
		return v.Int64()
	case string:
		return strconv.ParseInt(v, 10, 64)
	}
	return 0, strconv.ErrSyntax
}

// compare evaluates an eq or starts-with condition. For starts-with, every type in a
// comma-separated Content-Type must have the prefix.
func (p *Policy) compare(kind, name, want, bucket, condition string) error {
	got := p.fields[strings.ToLower(name)]
	if strings.EqualFold(name, "bucket") {
		got = bucket
	}
	if kind == "eq" {
		if got != want {
			return failed(condition)
		}
		return nil
	}
	parts := []string{got}
	if strings.EqualFold(name, "content-type") {
		parts = strings.Split(got, ",")
		for i := range parts {
			parts[i] = strings.TrimSpace(parts[i])
		}
	}
	for _, part := range parts {
		if !strings.HasPrefix(part, want) {
			return failed(condition)
		}
	}
	return nil
}

func failed(condition string) error {
	if s3err.NamesCustomerKey(condition) {
		condition = "a condition on the customer key or its MD5"
	} else if s3err.NamesToken(condition) {
		condition = "a condition on the session token"
	}
	return s3err.AccessDenied.With("Invalid according to Policy: Policy Condition failed: %.200s", condition)
}
