package s3clients

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// TestGeneratedAdminClient manages a tenant with openapi-fetch, and with the types that openapi-typescript generates from
// the served OpenAPI document. The TypeScript compiler checks the script against those types in strict mode.
func TestGeneratedAdminClient(t *testing.T) {
	dir := t.TempDir()
	program(t, dir, "npm", "--version")
	must(t, os.CopyFS(dir, os.DirFS("testdata/openapi")))
	// The installation keeps the user's environment, which has npm's registry settings and cache.
	install := exec.CommandContext(t.Context(), "npm", "ci", "--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund")
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm ci: %v\n%s", err, out)
	}

	gateway, console := testports.Addr(t), testports.Addr(t)
	settings := fmt.Sprintf("key = %q\n[s3]\nlisten = %q\n[console]\nlisten = %q\n", useAdminCredential(t), gateway, console)
	node := process.StartCluster(t, binary, 1, settings, patience).Remotes()[0]
	out, err := exec.CommandContext(t.Context(), binary, "token", "add", "generated", "-R", node).Output()
	must(t, err)
	origin, token := "http://"+console, strings.TrimSpace(string(out))

	must(t, os.WriteFile(filepath.Join(dir, "openapi.json"), openAPIDocument(t, origin, token), 0o600))
	program(t, dir, "node_modules/.bin/openapi-typescript", "openapi.json", "--output", "foci.ts")
	program(t, dir, "node_modules/.bin/tsc", "--strict")
	tenant := func(step string) (string, error) {
		return runProgramWith(t.Context(), []string{"FOCI_TOKEN=" + token}, dir, "node", "tenant.js", origin, step)
	}

	printed, err := tenant("create")
	must(t, err)
	var key keys
	must(t, json.Unmarshal([]byte(printed), &key))
	app, bucket, object := awsClientFor(gateway, key), aws.String("acme"), aws.String("report")
	testwait.Until(t, patience, "the upload", func() error {
		_, err := app.PutObject(t.Context(), &s3.PutObjectInput{Bucket: bucket, Key: object, Body: bytes.NewReader(random(1000))})
		return err
	})
	testwait.Until(t, patience, "the usage", func() error { _, err := tenant("usage"); return err })
	_, err = app.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: bucket, Key: object})
	must(t, err)
	_, err = tenant("remove")
	must(t, err)
	testwait.True(t, patience, "the end of the key", func() bool {
		_, err := app.ListBuckets(t.Context(), &s3.ListBucketsInput{})
		return err != nil && strings.Contains(err.Error(), "StatusCode: 403")
	})

	// A token can create a user with the admin right, so S3 must deny such a user access to the token record.
	root, err := addUser(node, "root", "--rights", "*=rw,admin")
	must(t, err)
	forged := &s3.PutObjectInput{Bucket: aws.String("foci.s3"), Key: aws.String("api-tokens"), Body: strings.NewReader("{}")}
	if _, err := awsClientFor(gateway, root).PutObject(t.Context(), forged); err == nil {
		t.Error("S3 has replaced the record of the tokens")
	}
}

func openAPIDocument(t *testing.T, origin, token string) []byte {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, origin+"/api/v1/openapi.json", nil)
	must(t, err)
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(req)
	must(t, err)
	defer resp.Body.Close()
	document, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("the OpenAPI document: status %d, %v:\n%s", resp.StatusCode, err, document)
	}
	return document
}
