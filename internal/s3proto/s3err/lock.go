package s3err

import "net/http"

// Errors about object lock.
var (
	Locked              = of("AccessDenied", http.StatusForbidden, "Access Denied because object protected by object lock.")
	LockNeedsVersioning = of("InvalidBucketState", http.StatusConflict, "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration")
	LockKeepsVersioning = of("InvalidBucketState", http.StatusConflict, "An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.")
	NoBucketLock        = of("InvalidRequest", http.StatusBadRequest, "Bucket is missing Object Lock Configuration")
	NoVersionLock       = of("NoSuchObjectLockConfiguration", http.StatusNotFound, "The specified object does not have a ObjectLock configuration")
	MissingBody         = of("MissingRequestBodyError", http.StatusBadRequest, "Request Body is empty")
)
