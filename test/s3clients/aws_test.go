package s3clients

//lint:file-ignore SA1019 Many programs use the deprecated manager package, so Foci must work with it.

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/feature/s3/manager"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/foci-store/foci/internal/testing/testmain"
)

func awsClient() *s3.Client { return awsClientFor(endpoint, pair) }

func awsClientFor(endpoint string, pair keys) *s3.Client {
	return s3.New(s3.Options{
		BaseEndpoint: aws.String("http://" + endpoint), Region: "eu-central-1", UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(pair.AccessKey, pair.SecretKey, ""),
	})
}

func TestAWS(t *testing.T) {
	t.Parallel()
	c, ctx := awsClient(), t.Context()
	bucket := aws.String("aws-sdk")
	if _, err := c.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: bucket}); err != nil {
		t.Fatal(err)
	}
	small := random(1000)
	for _, kind := range types.ChecksumAlgorithm("").Values() {
		put, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: aws.String("sum/" + string(kind)), Body: bytes.NewReader(small), ChecksumAlgorithm: kind, Metadata: map[string]string{"colour": "blue"}})
		if err != nil {
			t.Logf("%s: %v", kind, err) // the SDK cannot compute each that it names
			continue
		}
		got, err := c.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: aws.String("sum/" + string(kind)), ChecksumMode: types.ChecksumModeEnabled})
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(got.Body)
		same(t, string(kind), content, small, err)
		if *got.ETag != *put.ETag || got.Metadata["colour"] != "blue" {
			t.Errorf("%s: %v, %v", kind, *got.ETag, got.Metadata)
		}
	}
	var none *types.NoSuchKey
	if _, err := c.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: aws.String("none")}); !errors.As(err, &none) {
		t.Errorf("a missing key: %v", err)
	}
	var missing *types.NotFound
	if _, err := c.HeadObject(ctx, &s3.HeadObjectInput{Bucket: bucket, Key: aws.String("none")}); !errors.As(err, &missing) {
		t.Errorf("a missing key: %v", err)
	}
	once := func() error {
		_, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: aws.String("c"), Body: bytes.NewReader(small), IfNoneMatch: aws.String("*")})
		return err
	}
	if err := once(); err != nil {
		t.Error(err)
	}
	if err := once(); err == nil {
		t.Error("a condition on a write was ignored")
	}
}

func TestAWSManager(t *testing.T) {
	t.Parallel()
	c, ctx := awsClient(), t.Context()
	bucket := aws.String("aws-manager")
	if _, err := c.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: bucket}); err != nil {
		t.Fatal(err)
	}
	large := random(testmain.Size(11<<20, 23<<20))
	if _, err := manager.NewUploader(c).Upload(ctx, &s3.PutObjectInput{Bucket: bucket, Key: aws.String("large"), Body: bytes.NewReader(large)}); err != nil {
		t.Fatal(err)
	}
	got := manager.NewWriteAtBuffer(nil)
	_, err := manager.NewDownloader(c).Download(ctx, got, &s3.GetObjectInput{Bucket: bucket, Key: aws.String("large")})
	same(t, "large", got.Bytes(), large, err)

	presigned, err := s3.NewPresignClient(c).PresignGetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: aws.String("large"), ResponseContentType: aws.String("text/x")})
	if err != nil {
		t.Fatal(err)
	}
	res, err := http.Get(presigned.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	content, err := io.ReadAll(res.Body)
	same(t, "presigned", content, large, err)
	if res.Header.Get("Content-Type") != "text/x" {
		t.Errorf("%v", res.Header)
	}
}

func TestAWSLists(t *testing.T) {
	t.Parallel()
	c, ctx := awsClient(), t.Context()
	bucket := aws.String("aws-lists")
	if _, err := c.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: bucket}); err != nil {
		t.Fatal(err)
	}
	const keys = 25
	for i := range keys {
		if _, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: aws.String(fmt.Sprintf("a b+/%03d", i)), Body: bytes.NewReader(nil)}); err != nil {
			t.Fatal(err)
		}
	}
	var all []types.ObjectIdentifier
	for p := s3.NewListObjectsV2Paginator(c, &s3.ListObjectsV2Input{Bucket: bucket, MaxKeys: aws.Int32(7), Prefix: aws.String("a b+/")}); p.HasMorePages(); {
		page, err := p.NextPage(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range page.Contents {
			all = append(all, types.ObjectIdentifier{Key: o.Key})
		}
	}
	if len(all) != keys {
		t.Fatalf("%d keys", len(all))
	}
	out, err := c.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: bucket, Delete: &types.Delete{Objects: all}})
	if err != nil || len(out.Deleted) != keys {
		t.Fatalf("%+v, %v", out, err)
	}
	if _, err := c.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: bucket}); err != nil {
		t.Fatal(err)
	}
}
