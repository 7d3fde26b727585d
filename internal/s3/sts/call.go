package sts

import (
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
)

// MaxBody is the size limit of a request's body, in bytes.
const MaxBody = 64 << 10

// The supported calls.
const (
	assumeRole     = "AssumeRole"
	webIdentity    = "AssumeRoleWithWebIdentity"
	callerIdentity = "GetCallerIdentity"
)

const apiVersion = "2011-06-15"

// parameters lists the parameters that each call honors, besides Action and Version.
var parameters = map[string][]string{
	assumeRole:     {"RoleArn", "RoleSessionName", "DurationSeconds", "Policy"},
	webIdentity:    {"RoleArn", "RoleSessionName", "DurationSeconds", "Policy", "WebIdentityToken"},
	callerIdentity: nil,
}

// signatureParameters may appear in the query of a presigned URL.
var signatureParameters = []string{"X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-Security-Token", "X-Amz-Signature", "X-Amz-SignedHeaders"}

// unsupported maps the other parameters of AWS STS to the advice in their error.
var unsupported = map[string]string{
	"AWSAccessKeyId":          "Sign the request with signature version 4.",
	"PolicyArns":              "Foci has no managed policies. Send the policy's text in Policy.",
	"Tags":                    "Sessions have no tags. Remove the parameter.",
	"TransitiveTagKeys":       "Sessions have no tags. Remove the parameter.",
	"ExternalId":              "A role cannot require an external ID, so the ID would protect nothing. Remove the parameter.",
	"SerialNumber":            "Foci has no MFA devices. Remove the parameter.",
	"TokenCode":               "Foci has no MFA devices. Remove the parameter.",
	"SourceIdentity":          "Put the name in RoleSessionName, which the audit log records.",
	"ProvidedContexts":        "Remove the parameter.",
	"ProviderId":              "The token's issuer selects the provider. Remove the parameter.",
	"MinimumSessionTokenSize": "Foci does not pad session tokens. Remove the parameter.",
}

// Call is a parsed STS request.
type Call struct {
	// Body is the request's body, which the signature covers.
	Body []byte

	action   string
	role     string // role is the role's name, or "" for a session of the caller itself.
	name     string
	duration time.Duration // duration is 0 for the default.
	policy   []byte        // policy is not validated yet. It is empty if the request has none.
	token    string
}

// NeedsSignature reports whether the caller must sign the request. A web identity token replaces the signature.
func (q *Call) NeedsSignature() bool { return q.action != webIdentity }

// IsCall reports whether a request for the root path is an STS call.
func IsCall(r *http.Request, query url.Values) bool {
	if query.Has("Action") {
		return r.Method == http.MethodGet || r.Method == http.MethodPost
	}
	return r.Method == http.MethodPost && strings.HasPrefix(strings.ToLower(r.Header.Get("Content-Type")), "application/x-www-form-urlencoded")
}

var errTooLarge = s3err.Validation.With("The request is larger than %d bytes. Send a shorter policy or token.", MaxBody)

// Read parses the parameters in the query and in the body, and sets the request's operation. It parses the body
// regardless of Content-Type, because a signature need not cover that header.
func Read(r *request.Request) (*Call, error) {
	if r.HTTP.ContentLength > MaxBody {
		return nil, errTooLarge
	}
	body, err := io.ReadAll(io.LimitReader(r.HTTP.Body, MaxBody+1))
	switch {
	case errors.Is(err, s3err.RequestTimeout):
		return nil, err
	case err != nil:
		return nil, s3err.IncompleteBody.Because(err)
	case len(body) > MaxBody:
		return nil, errTooLarge
	}
	q := &Call{Body: body}
	err = q.parse(r.Query)
	if q.action != "" {
		r.Op = &s3op.Operation{Name: q.action, Method: r.HTTP.Method, Level: s3op.Service}
	}
	return q, err
}

// parse fills in the call. It sets the action if that is supported, even if another parameter is invalid.
func (q *Call) parse(query url.Values) error {
	all, err := url.ParseQuery(string(q.Body))
	if err != nil {
		return s3err.MalformedQuery // The parser's error could quote a token.
	}
	for name, values := range query {
		if !slices.Contains(signatureParameters, name) {
			all[name] = append(all[name], values...)
		}
	}
	action := all.Get("Action")
	switch _, known := parameters[action]; {
	case action == "":
		return s3err.MissingAction
	case !known:
		return s3err.InvalidAction.With("The action %.50q is not supported. Use %s, %s or %s.", action, assumeRole, webIdentity, callerIdentity)
	}
	q.action = action
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if len(all[name]) > 1 {
			return s3err.Validation.With("The parameter %.30q is repeated. Send only one value.", name)
		}
		if err := q.set(name, all.Get(name)); err != nil {
			return err
		}
	}
	if action == webIdentity && q.token == "" {
		return s3err.Validation.With("The parameter WebIdentityToken is missing. Send a token of a registered OpenID provider.")
	}
	return nil
}

// set validates and records one parameter.
func (q *Call) set(name, value string) (err error) {
	switch {
	case name == "Action":
	case name == "Version":
		if value != apiVersion {
			return s3err.InvalidAction.With("The version %.30q is not supported. Use %s.", value, apiVersion)
		}
	case !slices.Contains(parameters[q.action], name):
		return q.refuse(name, value)
	case value == "": // An empty policy or role must not be taken as a request for all of the caller's rights.
		return s3err.Validation.With("The parameter %s is empty. Give it a value, or remove it.", name)
	case name == "RoleArn":
		q.role, err = parseRole(value)
	case name == "RoleSessionName":
		q.name = value
	case name == "DurationSeconds":
		seconds, err := strconv.ParseInt(value, 10, 32)
		if q.duration = time.Duration(seconds) * time.Second; err != nil || q.duration < account.MinDuration {
			return s3err.Validation.With("DurationSeconds is %.30q, and must be a whole number from %.0f to the maximum duration of the role.", value, account.MinDuration.Seconds())
		}
	case name == "Policy":
		q.policy = []byte(value)
	case name == "WebIdentityToken":
		q.token = strings.TrimSpace(string(files.TrimByteOrderMark([]byte(value)))) // SDKs send the content of a token file without trimming it.
	}
	return err
}

// refuse returns the error for an unsupported parameter, or nil if the parameter's value would have no effect.
func (q *Call) refuse(name, value string) error {
	base, _, _ := strings.Cut(name, ".") // An element of a list has a name such as Tags.member.1.Key.
	advice, known := unsupported[base]
	switch {
	case !known:
		return s3err.Validation.With("%s has no parameter %.30q. Remove it or correct its name.", q.action, name)
	case name == base && value == "", name == "MinimumSessionTokenSize" && value == "0": // SDKs send an empty list as "Tags=".
		return nil
	}
	return s3err.Validation.With("The parameter %s is not supported. %s", base, advice)
}

// roleARN captures the name of a role. A cluster has no partitions, accounts or paths, so they may have any value.
var roleARN = regexp.MustCompile(`^arn:[\w-]+:iam:[\w-]*:[\w*-]*:role/(?:[^*?]*/)?([\w+=,.@-]{1,64})$`)

// placeholderARN is the RoleArn that programs for MinIO send to get a session of the caller itself.
const placeholderARN = "arn:xxx:xxx:xxx:xxxx"

// parseRole returns the name of the role in an ARN, or "" if the ARN stands for the caller.
func parseRole(arn string) (string, error) {
	switch m := roleARN.FindStringSubmatch(arn); {
	case arn == placeholderARN, m != nil && m[1] == account.SelfRole:
		return "", nil
	case m != nil:
		return m[1], nil
	}
	return "", s3err.Validation.With("RoleArn is not the ARN of a role. Write arn:aws:iam::%s:role/NAME, with the name %s for the caller's own rights.", iam.AccountID, account.SelfRole)
}
