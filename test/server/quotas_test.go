package server

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testserver"
)

func TestRefusalNamesTheQuota(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testserver.Start(t, testserver.Config{})
		run(t, c, "", "quota", "set", "acme-", "--buckets", "1", "--bytes", "1000")
		b := makeBucket(t, c.S3(0), "acme-a", minio.MakeBucketOptions{})
		b.put("first", 900)
		must(t, b.SetBucketPolicy(t.Context(), b.name,
			`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::acme-a/*"}]}`))
		anonymous, err := http.NewRequest(http.MethodPut, c.S3URL(0)+"/acme-a/second", strings.NewReader(strings.Repeat("x", 200)))
		must(t, err)
		res, err := c.Transport().RoundTrip(anonymous)
		must(t, err)
		defer res.Body.Close()
		if text, _ := io.ReadAll(res.Body); !strings.Contains(string(text), "QuotaExceeded") || strings.Contains(string(text), "900B") {
			t.Errorf("an anonymous uploader gets %s", text)
		}
		_, putErr := b.PutObject(t.Context(), b.name, "second", strings.NewReader(strings.Repeat("x", 200)), 200, minio.PutObjectOptions{DisableContentSha256: true})
		for want, err := range map[string]error{
			"the prefix acme- would exceed its quota of 1000B: it uses 900B": putErr,
			"the prefix acme- has reached its quota of 1 buckets: it has 1":  b.MakeBucket(t.Context(), "acme-b", minio.MakeBucketOptions{}),
		} {
			if got := minio.ToErrorResponse(err).Message; !strings.Contains(got, want) || strings.Contains(got, "foci ") {
				t.Errorf("the message is %q, want %q", got, want)
			}
		}
	})
}
