package s3err

import "net/http"

// Errors of the STS calls, with the codes and statuses of AWS STS.
var (
	InvalidAction  = of("InvalidAction", http.StatusBadRequest, "The action is not supported.")
	MissingAction  = of("MissingAction", http.StatusBadRequest, "The request has no Action parameter.")
	MalformedQuery = of("MalformedQueryString", http.StatusBadRequest, "The parameters are not valid application/x-www-form-urlencoded text.")
	Validation     = of("ValidationError", http.StatusBadRequest, "A parameter is not valid.")

	MissingSignature    = of("MissingAuthenticationToken", http.StatusForbidden, "The request is not signed. Sign it with signature version 4 for the service sts.")
	IncompleteSignature = of("IncompleteSignature", http.StatusBadRequest, "The signature is malformed.")
	InvalidClientToken  = of("InvalidClientTokenId", http.StatusForbidden, "The security token included in the request is invalid.")
	ExpiredClientToken  = of("ExpiredToken", http.StatusForbidden, "The security token included in the request is expired.")

	MalformedSessionPolicy = of("MalformedPolicyDocument", http.StatusBadRequest, "The session policy is not valid.")
	SessionPolicyTooLarge  = of("PackedPolicyTooLarge", http.StatusBadRequest, "The session policy is too large.")

	InvalidIdentity     = of("InvalidIdentityToken", http.StatusBadRequest, "The web identity token is not valid.")
	ExpiredIdentity     = of("ExpiredTokenException", http.StatusBadRequest, "The web identity token has expired. Get a new token from the provider.")
	ProviderUnreachable = of("IDPCommunicationError", http.StatusBadRequest, "The identity provider cannot be reached. Try again later.")
)
