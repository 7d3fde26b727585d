package s3

import (
	"net/http"

	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/s3err"
)

// handler implements one S3 operation.
type handler struct {
	right rights.Op // right is the right that the operation needs on the request's bucket.
	run   func(*call) error
}

// unsupportedSetting returns a handler for a setting that Foci does not support. The handler fails
// with the given error, or responds with 204 if that error is nil.
func unsupportedSetting(fault *s3err.Fault) func(*call) error {
	return func(c *call) error {
		if err := c.requireBucket(c.bucket); err != nil {
			return err
		}
		if fault != nil {
			return fault
		}
		c.w.WriteHeader(http.StatusNoContent)
		return nil
	}
}

// handlers maps the supported operations to their handlers. Other operations return 501.
var handlers = map[string]handler{
	"ListBuckets":         {rights.Read, (*call).listBuckets},
	"CreateBucket":        {rights.Write, (*call).createBucket},
	"HeadBucket":          {rights.Read, (*call).headBucket},
	"DeleteBucket":        {rights.Write, (*call).deleteBucket},
	"GetBucketLocation":   {rights.Read, (*call).getBucketLocation},
	"GetBucketVersioning": {rights.Read, (*call).getBucketVersioning},
	"PutBucketVersioning": {rights.Write, (*call).putBucketVersioning},
	"GetBucketAcl":        {rights.Read, (*call).getBucketACL},
	"PutBucketAcl":        {rights.Write, (*call).putBucketACL},

	"GetBucketOwnershipControls":    {rights.Read, (*call).getOwnership},
	"PutBucketOwnershipControls":    {rights.Write, (*call).putOwnership},
	"DeleteBucketOwnershipControls": {rights.Write, (*call).deleteOwnership},

	"GetBucketPolicy":       {rights.Read, policyDocument.get},
	"GetBucketPolicyStatus": {rights.Read, (*call).getPolicyStatus},
	"PutBucketPolicy":       {rights.Write, (*call).putPolicy},
	"DeleteBucketPolicy":    {rights.Write, policyDocument.delete},

	"GetBucketEncryption":    {rights.Read, (*call).getBucketEncryption},
	"PutBucketEncryption":    {rights.Write, (*call).putBucketEncryption},
	"DeleteBucketEncryption": {rights.Write, (*call).deleteBucketEncryption},

	"GetPublicAccessBlock":    {rights.Read, (*call).getPublicAccessBlock},
	"PutPublicAccessBlock":    {rights.Write, publicAccessDocument.put},
	"DeletePublicAccessBlock": {rights.Write, publicAccessDocument.delete},

	"GetBucketLifecycleConfiguration": {rights.Read, (*call).getLifecycle},
	"PutBucketLifecycleConfiguration": {rights.Write, (*call).putLifecycle},
	"DeleteBucketLifecycle":           {rights.Write, lifecycleDocument.delete},

	"GetBucketWebsite":    {rights.Read, unsupportedSetting(s3err.NoSuchWebsite)},
	"DeleteBucketWebsite": {rights.Write, unsupportedSetting(nil)},

	"GetObjectLockConfiguration": {rights.Read, (*call).getLockConfiguration},
	"PutObjectLockConfiguration": {rights.Write, (*call).putLockConfiguration},
	"GetObjectLegalHold":         {rights.Read, (*call).getLegalHold},
	"GetObjectRetention":         {rights.Read, (*call).getRetention},
	"PutObjectLegalHold":         {rights.Write, (*call).putLegalHold},
	"PutObjectRetention":         {rights.Write, (*call).putRetention},

	"GetBucketCors":       {rights.Read, corsDocument.get},
	"PutBucketCors":       {rights.Write, corsDocument.put},
	"DeleteBucketCors":    {rights.Write, corsDocument.delete},
	"GetBucketTagging":    {rights.Read, tagsDocument.get},
	"PutBucketTagging":    {rights.Write, tagsDocument.put},
	"DeleteBucketTagging": {rights.Write, tagsDocument.delete},

	"ListObjects":   {rights.Read, (*call).listObjects},
	"ListObjectsV2": {rights.Read, (*call).listObjectsV2},

	"ListObjectVersions": {rights.Read, (*call).listObjectVersions},

	"PutObject":     {rights.Write, (*call).putObject},
	"GetObject":     {rights.Read, (*call).getObject},
	"HeadObject":    {rights.Read, (*call).headObject},
	"DeleteObject":  {rights.Write, (*call).deleteObject},
	"DeleteObjects": {rights.Write, (*call).deleteObjects},
	"PostObject":    {rights.Write, (*call).postObject},
	"CopyObject":    {rights.Write, (*call).copyObject},

	"GetObjectAcl":        {rights.Read, (*call).getObjectACL},
	"PutObjectAcl":        {rights.Write, (*call).putObjectACL},
	"GetObjectAttributes": {rights.Read, (*call).getObjectAttributes},
	"GetObjectTagging":    {rights.Read, (*call).getObjectTagging},
	"PutObjectTagging":    {rights.Write, (*call).putObjectTagging},
	"DeleteObjectTagging": {rights.Write, (*call).deleteObjectTagging},

	"CreateMultipartUpload":   {rights.Write, (*call).createUpload},
	"UploadPart":              {rights.Write, (*call).uploadPart},
	"UploadPartCopy":          {rights.Write, (*call).uploadPartCopy},
	"ListParts":               {rights.Read, (*call).listParts},
	"ListMultipartUploads":    {rights.Read, (*call).listUploads},
	"CompleteMultipartUpload": {rights.Write, (*call).completeUpload},
	"AbortMultipartUpload":    {rights.Write, (*call).abortUpload},
}
