package s3

import (
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3/buckets"
	"github.com/foci-store/foci/internal/s3/multipart"
	"github.com/foci-store/foci/internal/s3/objects"
	"github.com/foci-store/foci/internal/s3/objlock"
)

// handler implements one S3 operation.
type handler struct {
	right rights.Op // right is the right that the operation needs on the request's bucket.
	run   func(*call) error
}

// handlers maps the supported operations to their handlers. Other operations return 501.
var handlers = map[string]handler{
	"ListBuckets":         {rights.Read, on(bucketHandlers, buckets.Handlers.List)},
	"CreateBucket":        {rights.Write, on(bucketHandlers, buckets.Handlers.Create)},
	"HeadBucket":          {rights.Read, on(bucketHandlers, buckets.Handlers.Head)},
	"DeleteBucket":        {rights.Write, on(bucketHandlers, buckets.Handlers.Delete)},
	"GetBucketLocation":   {rights.Read, on(bucketHandlers, buckets.Handlers.GetLocation)},
	"GetBucketVersioning": {rights.Read, on(bucketSettings, buckets.Settings.GetVersioning)},
	"PutBucketVersioning": {rights.Write, on(bucketSettings, buckets.Settings.PutVersioning)},
	"GetBucketAcl":        {rights.Read, on(bucketSettings, buckets.Settings.GetACL)},
	"PutBucketAcl":        {rights.Write, on(bucketSettings, buckets.Settings.PutACL)},

	"GetBucketOwnershipControls":    {rights.Read, on(bucketSettings, buckets.Settings.GetOwnership)},
	"PutBucketOwnershipControls":    {rights.Write, on(bucketSettings, buckets.Settings.PutOwnership)},
	"DeleteBucketOwnershipControls": {rights.Write, on(bucketSettings, buckets.Settings.DeleteOwnership)},

	"GetBucketPolicy":       {rights.Read, on(bucketSettings, buckets.GetSetting(catalog.Policy))},
	"GetBucketPolicyStatus": {rights.Read, on(bucketSettings, buckets.Settings.GetPolicyStatus)},
	"PutBucketPolicy":       {rights.Write, on(bucketSettings, buckets.Settings.PutPolicy)},
	"DeleteBucketPolicy":    {rights.Write, on(bucketSettings, buckets.DeleteSetting(catalog.Policy))},

	"GetBucketEncryption":    {rights.Read, on(bucketSettings, buckets.Settings.GetEncryption)},
	"PutBucketEncryption":    {rights.Write, on(bucketSettings, buckets.Settings.PutEncryption)},
	"DeleteBucketEncryption": {rights.Write, on(bucketSettings, buckets.Settings.DeleteEncryption)},

	"GetPublicAccessBlock":    {rights.Read, on(bucketSettings, buckets.Settings.GetPublicAccessBlock)},
	"PutPublicAccessBlock":    {rights.Write, on(bucketSettings, buckets.PutSetting(catalog.PublicAccessBlock))},
	"DeletePublicAccessBlock": {rights.Write, on(bucketSettings, buckets.DeleteSetting(catalog.PublicAccessBlock))},

	"GetBucketLifecycleConfiguration": {rights.Read, on(bucketSettings, buckets.Settings.GetLifecycle)},
	"PutBucketLifecycleConfiguration": {rights.Write, on(bucketSettings, buckets.Settings.PutLifecycle)},
	"DeleteBucketLifecycle":           {rights.Write, on(bucketSettings, buckets.DeleteSetting(catalog.Lifecycle))},

	"GetBucketLogging": {rights.Read, on(bucketLogging, accesslog.Handlers.Get)},
	"PutBucketLogging": {rights.Write, on(bucketLogging, accesslog.Handlers.Put)},

	"GetBucketNotificationConfiguration": {rights.Read, on(bucketNotifications, buckets.Notifications.Get)},
	"PutBucketNotificationConfiguration": {rights.Write, on(bucketNotifications, buckets.Notifications.Put)},

	"GetBucketWebsite":    {rights.Read, on(bucketSettings, buckets.GetSetting(catalog.Website))},
	"PutBucketWebsite":    {rights.Write, on(bucketSettings, buckets.Settings.PutWebsite)},
	"DeleteBucketWebsite": {rights.Write, on(bucketSettings, buckets.DeleteSetting(catalog.Website))},

	"GetObjectLockConfiguration": {rights.Read, on(objectLocks, (*objlock.Locks).GetConfiguration)},
	"PutObjectLockConfiguration": {rights.Write, on(objectLocks, (*objlock.Locks).PutConfiguration)},
	"GetObjectLegalHold":         {rights.Read, on(objectLocks, (*objlock.Locks).GetLegalHold)},
	"GetObjectRetention":         {rights.Read, on(objectLocks, (*objlock.Locks).GetRetention)},
	"PutObjectLegalHold":         {rights.Write, on(objectLocks, (*objlock.Locks).PutLegalHold)},
	"PutObjectRetention":         {rights.Write, on(objectLocks, (*objlock.Locks).PutRetention)},

	"GetBucketCors":       {rights.Read, on(bucketSettings, buckets.GetSetting(catalog.CORS))},
	"PutBucketCors":       {rights.Write, on(bucketSettings, buckets.PutSetting(catalog.CORS))},
	"DeleteBucketCors":    {rights.Write, on(bucketSettings, buckets.DeleteSetting(catalog.CORS))},
	"GetBucketTagging":    {rights.Read, on(bucketSettings, buckets.GetSetting(catalog.Tags))},
	"PutBucketTagging":    {rights.Write, on(bucketSettings, buckets.PutSetting(catalog.Tags))},
	"DeleteBucketTagging": {rights.Write, on(bucketSettings, buckets.DeleteSetting(catalog.Tags))},

	"ListObjects":   {rights.Read, on(objectLists, objects.Lists.Objects)},
	"ListObjectsV2": {rights.Read, on(objectLists, objects.Lists.ObjectsV2)},

	"ListObjectVersions": {rights.Read, on(objectLists, objects.Lists.Versions)},

	"PutObject":     {rights.Write, on(objectPuts, objects.Puts.Put)},
	"GetObject":     {rights.Read, on(objectReads, objects.Reads.GetOrReport)},
	"HeadObject":    {rights.Read, on(objectReads, objects.Reads.HeadOrReport)},
	"DeleteObject":  {rights.Write, on(objectDeletes, objects.Deletes.Delete)},
	"DeleteObjects": {rights.Write, on(objectDeletes, objects.Deletes.DeleteMany)},
	"PostObject":    {rights.Write, (*call).postObject},
	"CopyObject":    {rights.Write, on(objectCopies, objects.Copies.Copy)},

	"GetObjectAcl":        {rights.Read, on(objectMetadata, objects.Metadata.GetACL)},
	"PutObjectAcl":        {rights.Write, on(objectMetadata, objects.Metadata.PutACL)},
	"GetObjectAttributes": {rights.Read, on(objectReads, objects.Reads.GetAttributes)},
	"GetObjectTagging":    {rights.Read, on(objectMetadata, objects.Metadata.GetTagging)},
	"PutObjectTagging":    {rights.Write, on(objectMetadata, objects.Metadata.PutTagging)},
	"DeleteObjectTagging": {rights.Write, on(objectMetadata, objects.Metadata.DeleteTagging)},

	"CreateMultipartUpload":   {rights.Write, on(multipartUploads, multipart.Handlers.Create)},
	"UploadPart":              {rights.Write, on(multipartUploads, multipart.Handlers.UploadPart)},
	"UploadPartCopy":          {rights.Write, on(multipartUploads, multipart.Handlers.UploadPartCopy)},
	"ListParts":               {rights.Read, on(multipartUploads, multipart.Handlers.ListParts)},
	"ListMultipartUploads":    {rights.Read, on(multipartUploads, multipart.Handlers.ListUploads)},
	"CompleteMultipartUpload": {rights.Write, on(multipartUploads, multipart.Handlers.Complete)},
	"AbortMultipartUpload":    {rights.Write, on(multipartUploads, multipart.Handlers.Abort)},
}
