package iam

import (
	"slices"
	"strings"
)

// A dataType is a set of the types that condition operators compare.
type dataType uint8

const (
	stringType dataType = 1 << iota
	numberType
	dateType
	boolType
	addressType
	arnType

	anyType = ^dataType(0)
)

// keyInfo describes a condition key.
type keyInfo struct {
	// types is the set of types, other than string, as which the key can be compared.
	types dataType
	// actions are the actions that define the key. Nil means all actions.
	actions []string
	// set is true if a request can have several values for the key.
	set bool
	// values lists the possible values of the key. The value "" represents a request without the key. Nil means any
	// value.
	values []string
}

func (k keyInfo) definedFor(action string) bool {
	return k.actions == nil || slices.ContainsFunc(k.actions, func(a string) bool { return strings.EqualFold(a, action) })
}

const (
	sourceIP        = "aws:sourceip"
	secureTransport = "aws:securetransport"
	viaService      = "aws:viaawsservice"
)

// UserID is the condition key for the name of a user, or for the person who has assumed a role.
const UserID = "aws:userid"

var listActions = []string{"s3:ListBucket", "s3:ListBucketVersions"}

// keys are the condition keys of the basic dialect and [UserID], in lower case. Each has at most one value in a
// request and can also be used as a policy variable.
var keys = map[string]keyInfo{
	sourceIP:          {types: addressType},
	secureTransport:   {types: boolType, values: []string{"true", "false"}},
	"aws:currenttime": {types: dateType},
	"aws:epochtime":   {types: dateType | numberType},
	"aws:useragent":   {},
	"aws:referer":     {},
	"aws:username":    {},
	UserID:            {},
	"s3:prefix":       {actions: listActions},
	"s3:delimiter":    {actions: listActions},
	"s3:max-keys":     {actions: listActions, types: numberType},
	"s3:x-amz-acl":    {actions: aclActions},
	"s3:versionid": {actions: []string{
		"s3:GetObjectVersion", "s3:DeleteObjectVersion", "s3:GetObjectVersionAttributes", "s3:GetObjectVersionAcl", "s3:PutObjectVersionAcl",
		"s3:GetObjectVersionTagging", "s3:PutObjectVersionTagging", "s3:DeleteObjectVersionTagging",
	}},
}

// The extended keys that need more than a header's value. ExistingTag and RequestTag are followed by
// the name of a tag.
const (
	ExistingTag    = "s3:existingobjecttag/"
	RequestTag     = "s3:requestobjecttag/"
	RequestTagKeys = "s3:requestobjecttagkeys"
	CopySource     = "s3:x-amz-copy-source"
	TLSVersion     = "s3:tlsversion"
	RetentionDays  = "s3:object-lock-remaining-retention-days"
	AuthType       = "s3:authtype"
	SignatureAge   = "s3:signatureage"
	IfNoneMatch    = "s3:if-none-match"
	CreatesObject  = "s3:objectcreationoperation"
	Location       = "s3:locationconstraint"
)

// The values of [AuthType].
const (
	AuthHeader = "REST-HEADER"
	AuthQuery  = "REST-QUERY-STRING"
	AuthForm   = "POST"
)

var (
	putActions    = []string{"s3:PutObject"}
	aclActions    = []string{"s3:PutObject", "s3:PutBucketAcl", "s3:PutObjectAcl", "s3:PutObjectVersionAcl"}
	tagActions    = []string{"s3:PutObject", "s3:PutObjectTagging", "s3:PutObjectVersionTagging"}
	retainActions = []string{"s3:PutObject", "s3:PutObjectRetention"}
)

// extendedKeys are the condition keys that [Dialect] adds, in lower case. They cannot be used as
// policy variables.
var extendedKeys = map[string]keyInfo{
	ExistingTag: {actions: []string{
		"s3:GetObject", "s3:GetObjectVersion", "s3:GetObjectAttributes", "s3:GetObjectVersionAttributes",
		"s3:GetObjectAcl", "s3:GetObjectVersionAcl", "s3:PutObjectAcl", "s3:PutObjectVersionAcl",
		"s3:GetObjectTagging", "s3:GetObjectVersionTagging", "s3:PutObjectTagging", "s3:PutObjectVersionTagging",
		"s3:DeleteObjectTagging", "s3:DeleteObjectVersionTagging",
	}},
	RequestTag:     {actions: tagActions},
	RequestTagKeys: {actions: tagActions, set: true},
	TLSVersion:     {types: numberType},

	CopySource:                    {actions: putActions},
	"s3:x-amz-metadata-directive": {actions: putActions},
	"s3:x-amz-storage-class":      {actions: putActions},

	"s3:x-amz-server-side-encryption":                    {actions: putActions},
	"s3:x-amz-server-side-encryption-aws-kms-key-id":     {actions: putActions, types: arnType},
	"s3:x-amz-server-side-encryption-customer-algorithm": {actions: putActions},

	"s3:x-amz-grant-read":         {actions: aclActions},
	"s3:x-amz-grant-write":        {actions: aclActions},
	"s3:x-amz-grant-read-acp":     {actions: aclActions},
	"s3:x-amz-grant-write-acp":    {actions: aclActions},
	"s3:x-amz-grant-full-control": {actions: aclActions},

	RetentionDays:                      {actions: retainActions, types: numberType},
	"s3:object-lock-mode":              {actions: retainActions},
	"s3:object-lock-retain-until-date": {actions: retainActions, types: dateType},
	"s3:object-lock-legal-hold":        {actions: []string{"s3:PutObject", "s3:PutObjectLegalHold"}},

	viaService:    {types: boolType, values: []string{"false"}},
	AuthType:      {values: []string{"", AuthHeader, AuthQuery, AuthForm}},
	SignatureAge:  {types: numberType},
	IfNoneMatch:   {actions: putActions, values: []string{"", "*"}},
	CreatesObject: {actions: putActions, types: boolType, values: []string{"true", "false"}},
	Location:      {actions: []string{"s3:CreateBucket"}},
}

func isVariable(key string) bool {
	_, ok := keys[key]
	return ok
}

// describeKey looks up a condition key of either dialect, which is given in lower case.
func describeKey(key string) (keyInfo, bool) {
	if info, ok := keys[key]; ok {
		return info, true
	}
	if family, tag, ok := strings.Cut(key, "/"); ok {
		info, known := extendedKeys[key[:len(family)+1]]
		return info, known && tag != "" && !strings.Contains(tag, "${")
	}
	info, ok := extendedKeys[key]
	return info, ok
}

// unsupportedKeys are prefixes of the other condition keys that AWS defines.
var unsupportedKeys = strings.Fields(`
	aws:assumedroot aws:called aws:chatbot aws:ec2 aws:federated aws:multifactor aws:principal aws:request aws:resource
	aws:source aws:tagkeys aws:token aws:via aws:vpc
	s3:access s3:buckettag s3:dataaccesspoint s3:existing s3:if- s3:inventory s3:job s3:object
	s3:request s3:resource s3:signature s3:tls s3:x-amz-`)

// unknownKey returns the error for a key that is not supported. If AWS also refuses the key, the error
// has AWS's message.
func unknownKey(name string) error {
	key := strings.ToLower(name)
	service, _, _ := strings.Cut(key, ":")
	if service != "aws" && service != "s3" || slices.ContainsFunc(unsupportedKeys, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
		return malformed("The condition key %.100q is not supported: remove the condition or use another key", name)
	}
	return invalid("Policy has an invalid condition key", name)
}
