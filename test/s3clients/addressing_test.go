package s3clients

import (
	"io/fs"
	"maps"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// TestAWSCommandWithBucketInHost runs the aws command with virtual-host addressing, although the gateway has no s3.domain.
// The folder "other" has the name of another bucket, and the file "vacant" has the name of an empty bucket.
func TestAWSCommandWithBucketInHost(t *testing.T) {
	t.Parallel()
	program(t, t.TempDir(), "aws", "--version")
	always := []string{
		"cp files/notes.txt s3://photos/",
		"mv files s3://photos/ --recursive --exclude */*",
		"sync --delete s3://photos files",
		"sync --delete files s3://photos",
		"ls s3://photos",
		"rm --recursive s3://photos",
		"rb s3://photos",
	}
	// The requests of these commands are valid path-style requests, so only the host reveals the mistake.
	byHost := []string{
		"mv files/other s3://photos/other --recursive",
		"mv s3://photos/other/kept files/notes.txt",
		"rm s3://photos/other/kept",
		"rm s3://photos/vacant",
	}
	for host, commands := range map[string][]string{"localhost": append(byHost, always...), "unknown.test": always} {
		t.Run(host, func(t *testing.T) {
			t.Parallel()
			gateway, k := ownCluster(t)
			c, dir := awsClientFor(gateway, k), t.TempDir()
			for _, bucket := range []string{"photos", "other", "vacant"} {
				_, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket})
				must(t, err)
			}
			for _, object := range []string{"photos/other/kept", "photos/vacant", "other/kept"} {
				bucket, key, _ := strings.Cut(object, "/")
				_, err := c.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(object)})
				must(t, err)
			}
			for name, content := range map[string]string{
				".aws/config":     "[default]\ns3 =\n  addressing_style = virtual\n",
				"files/notes.txt": "the only copy", "files/empty.txt": "", "files/vacant": "",
				"files/other/kept": "another file", "files/other/empty": "",
			} {
				must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
				must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
			}
			// The proxy takes the place of a wildcard in DNS.
			proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Host = gateway }})
			defer proxy.Close()
			env := []string{"http_proxy=" + proxy.URL, "no_proxy=", "AWS_ACCESS_KEY_ID=" + k.AccessKey, "AWS_SECRET_ACCESS_KEY=" + k.SecretKey}

			before := bothSides(t, c, dir)
			for _, command := range commands {
				args := append([]string{"aws", "--endpoint-url", "http://" + host, "s3"}, strings.Fields(command)...)
				out, err := runProgramWith(t.Context(), nil, dir, "env", append(env, args...)...)
				if err == nil || !strings.Contains(out, "s3.domain") && !strings.Contains(out, "(400) when calling the HeadObject") {
					t.Errorf("%s: want a refusal that names s3.domain, got %v: %s", command, err, out)
				}
				if after := bothSides(t, c, dir); !maps.Equal(after, before) {
					t.Fatalf("%s has changed\n%q to\n%q", command, before, after)
				}
			}
		})
	}
}

// bothSides returns all buckets, the ETags of their objects, and the content of the files below dir.
func bothSides(t *testing.T, c *s3.Client, dir string) map[string]string {
	all := map[string]string{}
	buckets, err := c.ListBuckets(t.Context(), nil)
	must(t, err)
	for _, b := range buckets.Buckets {
		all["s3://"+*b.Name] = ""
		objects, err := c.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: b.Name})
		must(t, err)
		for _, o := range objects.Contents {
			all["s3://"+*b.Name+"/"+*o.Key] = aws.ToString(o.ETag)
		}
	}
	must(t, fs.WalkDir(os.DirFS(dir), "files", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, path))
		all[path] = string(content)
		return err
	}))
	return all
}
