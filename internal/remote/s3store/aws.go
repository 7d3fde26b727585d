package s3store

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// AWS keeps the settings of an account in services beside S3. The calls in this file contact those services only if the
// destination's address is at AWS, so that the key pair of another store never signs a request to AWS.

var (
	accountID  = regexp.MustCompile(`^\d{12}$`)
	regionName = regexp.MustCompile(`^[a-z0-9-]+$`)
)

// IsAWS reports whether the destination's address is an endpoint of Amazon S3.
func (s *Store) IsAWS() bool { return s.awsDomain() != "" }

// awsDomain returns the domain of the destination's partition of AWS, or "".
func (s *Store) awsDomain() string {
	endpoint := s.Client.EndpointURL()
	for _, domain := range [...]string{".amazonaws.com", ".amazonaws.com.cn"} {
		if strings.HasSuffix(endpoint.Hostname(), domain) && s3utils.IsAmazonEndpoint(*endpoint) {
			return domain
		}
	}
	return ""
}

// AWSAccount returns the ID of the key pair's account. It asks STS in the region of the bucket, which needs no permission.
func (s *Store) AWSAccount(ctx context.Context, bucket string) (string, error) {
	text, err := s.callAWS(ctx, bucket, "sts", "sts", "/", url.Values{"Action": {"GetCallerIdentity"}, "Version": {"2011-06-15"}}, nil)
	if err != nil {
		return "", err
	}
	var identity struct {
		Account string `xml:"GetCallerIdentityResult>Account"`
	}
	if xml.Unmarshal(text, &identity) != nil || !accountID.MatchString(identity.Account) {
		return "", errors.New("the response of STS names no account")
	}
	return identity.Account, nil
}

// AWSAccountBlock returns the public access block of an account, or nil if the account has none. The result includes the
// settings of the account's organization. The account must be a result of [Store.AWSAccount], and the bucket selects the region.
func (s *Store) AWSAccountBlock(ctx context.Context, bucket, account string) ([]byte, error) {
	text, err := s.callAWS(ctx, bucket, account+".s3-control", "s3", "/v20180820/configuration/publicAccessBlock", nil, http.Header{"X-Amz-Account-Id": {account}})
	if Code(err) == "NoSuchPublicAccessBlockConfiguration" {
		return nil, nil
	}
	return text, err
}

// callAWS sends a GET request to a service in the region of a bucket. The service argument is the name in the signature.
func (s *Store) callAWS(ctx context.Context, bucket, subdomain, service, path string, query url.Values, header http.Header) ([]byte, error) {
	if !s.IsAWS() {
		return nil, errors.New("the destination's address is not an endpoint of AWS")
	}
	at, err := s.locate(ctx, bucket)
	if err != nil {
		return nil, err
	}
	if !regionName.MatchString(at.region) {
		return nil, fmt.Errorf("the region %.40q is malformed", at.region)
	}
	at.url, at.service = "https://"+subdomain+"."+at.region+s.awsDomain()+path, service
	res, err := s.sendSigned(ctx, http.MethodGet, at, query, header)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	return io.ReadAll(io.LimitReader(res.Body, bufferSize))
}
