package s3clients

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/url"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// s3Interface uses the AWS SDK.
type s3Interface struct {
	t *testing.T
	c *s3.Client
}

// optional returns nil for an empty version ID.
func optional(id string) *string {
	if id == "" {
		return nil
	}
	return &id
}

func copySource(n foci.Name, id string) string {
	source := (&url.URL{Path: n.String()}).EscapedPath()
	if id != "" {
		source += "?versionId=" + id
	}
	return source
}

func (s s3Interface) setVersioning(bucket string, state client.Versioning) {
	status := types.BucketVersioningStatusEnabled
	if state == client.VersioningSuspended {
		status = types.BucketVersioningStatusSuspended
	}
	_, err := s.c.PutBucketVersioning(s.t.Context(), &s3.PutBucketVersioningInput{Bucket: &bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: status}})
	must(s.t, err)
}

func (s s3Interface) put(n foci.Name, content []byte) string {
	out, err := s.c.PutObject(s.t.Context(), &s3.PutObjectInput{Bucket: &n.Bucket, Key: &n.Key, Body: bytes.NewReader(content)})
	must(s.t, err)
	return aws.ToString(out.VersionId)
}

// multipart uploads parts. If source is not empty, the first part is copied from there instead.
func (s s3Interface) multipart(n foci.Name, source string, contents ...[]byte) string {
	ctx := s.t.Context()
	u, err := s.c.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: &n.Bucket, Key: &n.Key})
	must(s.t, err)
	var parts []types.CompletedPart
	for i, content := range contents {
		part := types.CompletedPart{PartNumber: aws.Int32(int32(i + 1))}
		if i == 0 && source != "" {
			out, err := s.c.UploadPartCopy(ctx, &s3.UploadPartCopyInput{Bucket: &n.Bucket, Key: &n.Key, UploadId: u.UploadId, PartNumber: part.PartNumber, CopySource: &source})
			must(s.t, err)
			part.ETag = out.CopyPartResult.ETag
		} else {
			out, err := s.c.UploadPart(ctx, &s3.UploadPartInput{Bucket: &n.Bucket, Key: &n.Key, UploadId: u.UploadId, PartNumber: part.PartNumber, Body: bytes.NewReader(content)})
			must(s.t, err)
			part.ETag = out.ETag
		}
		parts = append(parts, part)
	}
	out, err := s.c.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{Bucket: &n.Bucket, Key: &n.Key, UploadId: u.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}})
	must(s.t, err)
	return aws.ToString(out.VersionId)
}

func (s s3Interface) remove(n foci.Name) string {
	out, err := s.c.DeleteObject(s.t.Context(), &s3.DeleteObjectInput{Bucket: &n.Bucket, Key: &n.Key})
	must(s.t, err)
	return aws.ToString(out.VersionId)
}

func (s s3Interface) deleteVersion(n foci.Name, id string) {
	_, err := s.c.DeleteObject(s.t.Context(), &s3.DeleteObjectInput{Bucket: &n.Bucket, Key: &n.Key, VersionId: &id})
	must(s.t, err)
}

// undelete deletes the current delete marker until the key has none.
func (s s3Interface) undelete(n foci.Name) {
	for _, l := range s.listVersions(n.Bucket) {
		if l.Key == n.Key && l.Latest && l.Marker {
			s.deleteVersion(n, l.ID)
			s.undelete(n)
		}
	}
}

func (s s3Interface) copy(to, from foci.Name, id string) string {
	out, err := s.c.CopyObject(s.t.Context(), &s3.CopyObjectInput{Bucket: &to.Bucket, Key: &to.Key, CopySource: aws.String(copySource(from, id))})
	must(s.t, err)
	return aws.ToString(out.VersionId)
}

func (s s3Interface) move(to, from foci.Name) (copyID, markerID string) {
	return s.copy(to, from, ""), s.remove(from)
}

func (s s3Interface) tag(n foci.Name, id, value string) {
	tags := &types.Tagging{TagSet: []types.Tag{{Key: aws.String("tag"), Value: &value}}}
	_, err := s.c.PutObjectTagging(s.t.Context(), &s3.PutObjectTaggingInput{Bucket: &n.Bucket, Key: &n.Key, VersionId: &id, Tagging: tags})
	must(s.t, err)
}

func (s s3Interface) get(n foci.Name, id string) *modelVersion {
	out, err := s.c.GetObject(s.t.Context(), &s3.GetObjectInput{Bucket: &n.Bucket, Key: &n.Key, VersionId: optional(id)})
	var failed *awshttp.ResponseError
	if errors.As(err, &failed) {
		// S3 returns 405 for the version ID of a delete marker.
		if status := failed.HTTPStatusCode(); status == http.StatusNotFound || status == http.StatusMethodNotAllowed {
			return nil
		}
	}
	must(s.t, err)
	defer out.Body.Close()
	v := &modelVersion{id: aws.ToString(out.VersionId)}
	v.content, err = io.ReadAll(out.Body)
	must(s.t, err)
	tags, err := s.c.GetObjectTagging(s.t.Context(), &s3.GetObjectTaggingInput{Bucket: &n.Bucket, Key: &n.Key, VersionId: optional(id)})
	must(s.t, err)
	for _, tag := range tags.TagSet {
		v.tag += *tag.Value
	}
	return v
}

// modelPage is the page size of S3 listings. It is small, so that most listings have several pages.
const modelPage = 2

func (s s3Interface) list(bucket string) (all []listed) {
	for pages := s3.NewListObjectsV2Paginator(s.c, &s3.ListObjectsV2Input{Bucket: &bucket, MaxKeys: aws.Int32(modelPage)}); pages.HasMorePages(); {
		page, err := pages.NextPage(s.t.Context())
		must(s.t, err)
		for _, o := range page.Contents {
			all = append(all, listed{Key: *o.Key, Size: *o.Size})
		}
	}
	return all
}

func (s s3Interface) listVersions(bucket string) (all []listed) {
	for pages := s3.NewListObjectVersionsPaginator(s.c, &s3.ListObjectVersionsInput{Bucket: &bucket, MaxKeys: aws.Int32(modelPage)}); pages.HasMorePages(); {
		page, err := pages.NextPage(s.t.Context())
		must(s.t, err)
		for _, v := range page.Versions {
			all = append(all, listed{*v.Key, *v.Size, *v.VersionId, *v.IsLatest, false})
		}
		for _, m := range page.DeleteMarkers {
			all = append(all, listed{*m.Key, 0, *m.VersionId, *m.IsLatest, true})
		}
	}
	return all
}
