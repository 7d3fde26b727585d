// Package iam evaluates bucket policies, identity policies, session policies and ACLs. Package rights evaluates the rights of
// an access key; a bucket policy can allow more than those rights, and can deny anything. A session policy
// only restricts; see [SessionPolicies]. An identity policy belongs to a user, a role or a key; see [Attachments].
//
// [ParsePolicy] validates a policy before it is stored, and refuses every element that it cannot enforce. [LoadPolicy]
// reads a stored policy and fails closed on such elements. [ParseIdentityPolicy] and [BucketPolicyWarnings] also warn
// about valid statements that have less effect than they appear to have. The package has no state.
package iam
