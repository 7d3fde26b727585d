// Package sts serves the calls of the AWS Security Token Service that issue and describe temporary credentials:
// AssumeRole, AssumeRoleWithWebIdentity and GetCallerIdentity. Package account creates the credentials, and package
// access enforces their session policies.
//
// For a request for which [IsCall] is true, the gateway does the following:
//
//  1. It calls [Read] to parse the parameters.
//  2. It verifies the signature if [Call.NeedsSignature] is true, and converts an error with [SignatureError].
//  3. It calls [Handlers.Serve].
//  4. It sends the error of any step with [Fail].
//
// Before a caller is authenticated, the package reads at most [MaxBody] bytes and verifies at most one token. It
// stores nothing, and has no goroutines and no locks.
package sts
