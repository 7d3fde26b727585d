package s3clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// TestBoto3 runs boto3 with its default settings, which presign with signature version 2.
func TestBoto3(t *testing.T) {
	t.Parallel()
	script, err := filepath.Abs("testdata/boto3_client.py")
	must(t, err)
	t.Log(program(t, t.TempDir(), pythonsWithBoto3(t)[0], script, "http://"+endpoint))
}

var findPythonsWithBoto3 = sync.OnceValue(func() (found []string) {
	const probe = "import importlib.util, sys; sys.exit(not importlib.util.find_spec('boto3'))"
	// Debian's package is visible only to the system's Python, which may not be the first in PATH.
	for _, python := range []string{"/usr/bin/python3", "python3"} {
		if exec.Command(python, "-c", probe).Run() == nil {
			found = append(found, python)
		}
	}
	return found
})

// pythonsWithBoto3 returns at least one Python that has boto3.
func pythonsWithBoto3(t *testing.T) []string {
	if found := findPythonsWithBoto3(); found != nil {
		return found
	}
	if os.Getenv("CI") == "" {
		t.Skip("boto3 is not installed")
	}
	t.Fatal("boto3 is not installed")
	return nil
}

// TestS3cmdVersion2 runs a multipart upload and a multi-delete with version 2 signatures in headers.
func TestS3cmdVersion2(t *testing.T) {
	t.Parallel()
	dir, content := t.TempDir(), random(6<<20)
	s3cmd := func(args ...string) {
		program(t, dir, "s3cmd", append([]string{
			"--signature-v2", "--no-ssl", "--host", endpoint, "--host-bucket", endpoint,
			"--access_key", pair.AccessKey, "--secret_key", pair.SecretKey, "--multipart-chunk-size-mb", "5", "--no-progress",
		}, args...)...)
	}
	if err := os.WriteFile(filepath.Join(dir, "file"), content, 0o600); err != nil {
		t.Fatal(err)
	}
	s3cmd("mb", "s3://s3cmd-v2")
	s3cmd("put", "file", "s3://s3cmd-v2/a +&b")
	s3cmd("get", "s3://s3cmd-v2/a +&b", "back")
	got, err := os.ReadFile(filepath.Join(dir, "back"))
	same(t, "the download", got, content, err)
	s3cmd("rb", "--recursive", "--force", "s3://s3cmd-v2")
}

// TestJavaScriptSDK runs the AWS SDK for JavaScript v3 with its default settings.
func TestJavaScriptSDK(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	program(t, dir, "npm", "--version")
	if err := os.CopyFS(dir, os.DirFS("testdata/js")); err != nil {
		t.Fatal(err)
	}
	// The installation keeps the user's environment, which has npm's registry settings and cache.
	install := exec.CommandContext(t.Context(), "npm", "ci", "--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund")
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm ci: %v\n%s", err, out)
	}
	t.Run("PermanentKey", func(t *testing.T) { program(t, dir, "node", "client.js", "http://"+endpoint) })
	t.Run("WebIdentity", func(t *testing.T) { newWebIdentity(t, "web-js", dir).run(t, "node", "web-identity.js") })
}
