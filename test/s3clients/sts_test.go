package s3clients

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	ststypes "github.com/aws/aws-sdk-go-v2/service/sts/types"
	"github.com/minio/minio-go/v7"
	miniocreds "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/foci-store/foci/internal/testing/testprovider"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// shortSession is the maximum duration of the tests' roles. It is the shortest duration that STS allows.
const shortSession = 15 * time.Minute

// webIdentity is a provider, a role and a bucket of the same name. Its folder has the files "token" and
// "next-token", which hold tokens of different subjects.
type webIdentity struct{ name, dir string }

func newWebIdentity(t *testing.T, name, dir string) webIdentity {
	provider, w := testprovider.Start(t), webIdentity{name, dir}
	for _, args := range [][]string{
		{"role", "add", name, "--rights", name + "=rw", "--max-duration", shortSession.String()},
		{"provider", "add", name, provider.Issuer(), "--audience", name}, // An earlier provider may have had the same port.
		{"provider", "map", name, name, "groups=staff"},
	} {
		if out, err := exec.CommandContext(t.Context(), binary, append(args, "-R", remote)...).CombinedOutput(); err != nil {
			t.Fatalf("foci %s: %v\n%s", args, err, out)
		}
	}
	for _, file := range []string{"token", "next-token"} {
		token := provider.Token(testprovider.Claims{"sub": file, "aud": name, "groups": []string{"staff"}})
		must(t, os.WriteFile(filepath.Join(dir, file), []byte(token+"\n"), 0o600))
	}
	identity, err := miniocreds.NewSTSWebIdentity("http://"+endpoint, func() (*miniocreds.WebIdentityToken, error) {
		token, err := os.ReadFile(filepath.Join(dir, "token"))
		return &miniocreds.WebIdentityToken{Token: string(token)}, err
	})
	must(t, err)
	c, err := minio.New(endpoint, &minio.Options{Creds: identity, Region: "us-east-1"})
	must(t, err)
	testwait.Until(t, patience, "the gateway knows the provider", func() error { return c.MakeBucket(t.Context(), name, minio.MakeBucketOptions{}) })
	return w
}

func (w webIdentity) environment() []string {
	return []string{
		"AWS_WEB_IDENTITY_TOKEN_FILE=" + filepath.Join(w.dir, "token"), "AWS_ROLE_ARN=arn:aws:iam::000000000000:role/" + w.name,
		"AWS_REGION=us-east-1",
	}
}

// run runs a script, whose only argument is the bucket.
func (w webIdentity) run(t *testing.T, interpreter, script string) {
	out, err := runProgramWith(t.Context(), w.environment(), w.dir, interpreter, script, w.name)
	must(t, err)
	t.Log(out)
}

func TestWebIdentityBoto3(t *testing.T) {
	t.Parallel()
	script, err := filepath.Abs("testdata/boto3_web_identity.py")
	must(t, err)
	for i, python := range pythonsWithBoto3(t) { // Old and new versions find the endpoint in different ways.
		newWebIdentity(t, fmt.Sprint("web-boto3-", i), t.TempDir()).run(t, python, script)
	}
}

// onlyGateway is an HTTP client that connects to nothing but the gateway.
var onlyGateway = &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
	if addr != endpoint {
		return nil, fmt.Errorf("the SDK tried to connect to %s", addr)
	}
	return new(net.Dialer).DialContext(ctx, network, addr)
}}}

// loadConfig loads the default configuration of the SDK for Go, which sees only the identity's environment and [awsSettings].
func (w webIdentity) loadConfig(t *testing.T) aws.Config {
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); strings.HasPrefix(name, "AWS_") && awsSettings()[name] == "" {
			t.Setenv(name, "")
		}
	}
	for _, v := range append(w.environment(), "AWS_CONFIG_FILE="+os.DevNull, "AWS_SHARED_CREDENTIALS_FILE="+os.DevNull) {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
	}
	// By default, this SDK refreshes credentials only when they have expired.
	early := config.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = shortSession })
	cfg, err := config.LoadDefaultConfig(t.Context(), config.WithHTTPClient(onlyGateway), early)
	must(t, err)
	return cfg
}

func TestWebIdentityGo(t *testing.T) {
	w, ctx := newWebIdentity(t, "web-go", t.TempDir()), t.Context()
	cfg := w.loadConfig(t)
	service := sts.NewFromConfig(cfg)
	put := func(cfg aws.Config, key string) error {
		_, err := s3.NewFromConfig(cfg).PutObject(ctx, &s3.PutObjectInput{Bucket: &w.name, Key: &key, Body: strings.NewReader("x")})
		return err
	}
	must(t, put(cfg, "first"))
	first, err := service.GetCallerIdentity(ctx, nil)
	must(t, err)
	must(t, os.Rename(filepath.Join(w.dir, "next-token"), filepath.Join(w.dir, "token")))
	must(t, put(cfg, "second"))
	second, err := service.GetCallerIdentity(ctx, nil)
	must(t, err)
	if *first.UserId == *second.UserId || !strings.Contains(*second.Arn, ":assumed-role/web-go/") {
		t.Errorf("the SDK did not refresh its credentials with the new token: %s, then %s as %s", *first.UserId, *second.UserId, *second.Arn)
	}

	presigned, err := sts.NewPresignClient(service).PresignGetCallerIdentity(ctx, nil)
	must(t, err)
	res, err := onlyGateway.Get(presigned.URL)
	must(t, err)
	if must(t, res.Body.Close()); res.StatusCode != http.StatusOK {
		t.Errorf("the presigned GetCallerIdentity got %s", res.Status)
	}

	// An Iceberg catalog narrows its own session to the folder of one table.
	table, self := cfg.Copy(), "arn:aws:iam::123456789012:role/self"
	table.Credentials = stscreds.NewAssumeRoleProvider(service, self, func(o *stscreds.AssumeRoleOptions) {
		o.Policy, o.Tags = aws.String(tablePolicy(w.name)), []ststypes.Tag{}
	})
	must(t, put(table, "table/data"))
	if err := put(table, "other/data"); err == nil || !strings.Contains(err.Error(), "AccessDenied") {
		t.Errorf("a write outside the session policy: %v", err)
	}
	_, err = service.AssumeRole(ctx, &sts.AssumeRoleInput{RoleArn: &self, RoleSessionName: &w.name, Policy: aws.String("{}")})
	if _, ok := errors.AsType[*ststypes.MalformedPolicyDocumentException](err); !ok {
		t.Errorf("an invalid policy: %v", err)
	}
}

func tablePolicy(bucket string) string {
	return strings.ReplaceAll(`{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":["s3:PutObject","s3:DeleteObject","s3:GetObject","s3:GetObjectVersion"],"Resource":"ARN/table/*"},
		{"Effect":"Allow","Action":"s3:ListBucket","Resource":"ARN","Condition":{"StringLike":{"s3:prefix":"table/*"}}},
		{"Effect":"Allow","Action":"s3:GetBucketLocation","Resource":"ARN"}]}`, "ARN", "arn:aws:s3:::"+bucket)
}

func TestAssumeRoleMinIO(t *testing.T) {
	t.Parallel()
	const bucket = "assume-minio"
	_, err := awsClient().CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: aws.String(bucket)})
	must(t, err)
	session, err := miniocreds.NewSTSAssumeRole("http://"+endpoint, miniocreds.STSAssumeRoleOptions{AccessKey: pair.AccessKey, SecretKey: pair.SecretKey, Policy: tablePolicy(bucket)})
	must(t, err)
	c, err := minio.New(onlyV4, &minio.Options{Creds: session}) // Another gateway accepts the session.
	must(t, err)
	for key, want := range map[string]string{"table/a": "", "other/a": "AccessDenied"} {
		_, err := c.PutObject(t.Context(), bucket, key, strings.NewReader("x"), 1, minio.PutObjectOptions{})
		if minio.ToErrorResponse(err).Code != want || want == "" && err != nil {
			t.Errorf("%s: %v, want %q", key, err, want)
		}
	}
}

func TestAssumeRoleCLI(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	fields := strings.Fields(program(t, dir, "aws", "--endpoint-url", "http://"+endpoint, "sts", "assume-role", "--role-arn", "arn:aws:iam::000000000000:role/self",
		"--role-session-name", "backup", "--output", "text", "--query", "Credentials.[AccessKeyId,SecretAccessKey,SessionToken]"))
	if len(fields) != 3 {
		t.Fatalf("the command printed %q", fields)
	}
	session := []string{"AWS_ACCESS_KEY_ID=" + fields[0], "AWS_SECRET_ACCESS_KEY=" + fields[1], "AWS_SESSION_TOKEN=" + fields[2]}
	out, err := runProgramWith(t.Context(), session, dir, "aws", "--endpoint-url", "http://"+endpoint, "sts", "get-caller-identity")
	if err != nil || !strings.Contains(out, ":assumed-role/self/backup") {
		t.Errorf("%s, %v", out, err)
	}
}
