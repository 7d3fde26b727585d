package iam

import "strings"

// kmsKeyID is the condition key for the SSE-KMS key ID of a write.
const kmsKeyID = "s3:x-amz-server-side-encryption-aws-kms-key-id"

// MasterKeyName returns the name of the master key that a KMS key ID refers to. The ID may be alias/NAME, or a KMS ARN
// of any region and account that ends in key/NAME or alias/NAME. The alias of the AWS-managed key refers to Foci's
// default key. Any other ID is returned unchanged.
func MasterKeyName(id string) string {
	resource := id
	fields := strings.SplitN(id, ":", arnFields)
	isARN := len(fields) == arnFields && fields[0] == "arn" && fields[2] == "kms"
	if isARN {
		resource = fields[arnFields-1]
	}
	switch kind, name, _ := strings.Cut(resource, "/"); {
	case resource == "alias/aws/s3":
		return "default"
	case name != "" && (kind == "alias" || kind == "key" && isARN):
		return name
	}
	return id
}

// compileKeyID compiles a test of the KMS key ID. The test compares the names of master keys, so that a
// client cannot evade a condition by spelling an ID differently.
func (op operator) compileKeyID(want string, variables variableMode) (test, error) {
	literal, err := op.compile(want, variables)
	name := MasterKeyName(want)
	if head, tail, _ := strings.Cut(want, "/"); name == want && strings.ContainsAny(head, "*?") && !strings.Contains(head, "${") && tail != "" {
		name = MasterKeyName("alias/" + tail) // A wildcard stands for a part of the ARN.
	}
	switch {
	case err != nil, (name == want || name == "*") && (op.compares == arnType || strings.HasPrefix(want, "arn:")): // The pattern names no key.
		return literal, err
	case op.compares == arnType:
		return func(_ *Request, got string) bool { return glob(name).match(MasterKeyName(got)) }, nil
	}
	byName, err := op.compile(name, variables)
	return func(r *Request, got string) bool { return byName(r, MasterKeyName(got)) }, err
}
