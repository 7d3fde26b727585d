package s3

// changesObjects lists the operations that change a bucket's objects, prepare such a change, or make the
// cluster change them later. The bucket of a file system refuses them.
var changesObjects = map[string]bool{
	"PutObject": true, "PostObject": true, "CopyObject": true, "DeleteObject": true, "DeleteObjects": true,
	"PutObjectTagging": true, "DeleteObjectTagging": true, "PutObjectAcl": true,
	"CreateMultipartUpload": true, "UploadPart": true, "UploadPartCopy": true, "CompleteMultipartUpload": true,
	"DeleteBucket": true, "PutBucketVersioning": true, "PutBucketLifecycleConfiguration": true,
	"PutBucketEncryption": true, "DeleteBucketEncryption": true, "PutObjectLockConfiguration": true,
}

// refuseFileSystem fails if the request would change the objects of a file system. The replicas refuse such writes too,
// but the file system's replicas never see the writes of settings and of upload records.
func (c *call) refuseFileSystem() error {
	if !changesObjects[c.req.Op.Name] {
		return nil
	}
	return c.server.s.CheckWritable(c.req.Context(), c.req.Bucket)
}
