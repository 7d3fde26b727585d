package s3clients

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
)

// program runs a program that may not be installed, and fails the test if it fails.
func program(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	out, err := runProgram(t.Context(), dir, name, args...)
	if errors.Is(err, exec.ErrNotFound) && os.Getenv("CI") == "" {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func runProgram(ctx context.Context, dir, name string, args ...string) (string, error) {
	return runProgramWith(ctx, []string{"AWS_ACCESS_KEY_ID=" + pair.AccessKey, "AWS_SECRET_ACCESS_KEY=" + pair.SecretKey}, dir, name, args...)
}

// runProgramWith runs a program whose credentials come from the given environment variables.
func runProgramWith(ctx context.Context, credentials []string, dir, name string, args ...string) (string, error) {
	out, err := command(ctx, credentials, dir, name, args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out), err
}

// command prepares a program for [runProgramWith].
func command(ctx context.Context, credentials []string, dir, name string, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, name, args...)
	c.Dir, c.Env = dir, slices.Clone(credentials)
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "AWS_") && !strings.HasPrefix(v, "HOME=") {
			c.Env = append(c.Env, v)
		}
	}
	for name, value := range awsSettings() {
		c.Env = append(c.Env, name+"="+value)
	}
	c.Env = append(c.Env, "HOME="+dir, "AWS_DEFAULT_REGION=us-east-1", "RESTIC_PASSWORD=x", "RCLONE_CONFIG="+filepath.Join(dir, "rclone.conf"))
	return c
}

// rcloneConfig has rclone in a directory know a server as foci.
func rcloneConfig(t *testing.T, dir, at string, k keys) {
	t.Helper()
	text := fmt.Sprintf("[foci]\ntype = s3\nprovider = Other\nendpoint = http://%s\naccess_key_id = %s\nsecret_access_key = %s\n", at, k.AccessKey, k.SecretKey)
	if err := os.WriteFile(filepath.Join(dir, "rclone.conf"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// tree makes files whose names are hard to write in a URL, and one that is sent in parts.
func tree(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	files := filepath.Join(dir, "files")
	write := func(name string, size int) {
		path := filepath.Join(files, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, random(size), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for i := 0; i < 60; i += testmain.Size(5, 1) {
		write(fmt.Sprintf("d%d/ä %%2e+&<%d>", i%7, i), i*i*30)
	}
	write("large", 17<<20)
	return dir
}

func unchanged(t *testing.T, dir, other string) {
	t.Helper()
	program(t, dir, "diff", "-r", "files", other)
}

func TestAWSCommand(t *testing.T) {
	t.Parallel()
	dir := tree(t)
	s3 := func(args ...string) string {
		return program(t, dir, "aws", append([]string{"--endpoint-url", "http://" + endpoint, "s3"}, args...)...)
	}
	s3("mb", "s3://aws-command")
	s3("sync", "--no-progress", "files", "s3://aws-command/a")
	if out := s3("sync", "--no-progress", "files", "s3://aws-command/a"); strings.Contains(out, "upload") {
		t.Errorf("what has not changed is sent again: %s", out)
	}
	s3("cp", "--no-progress", "--recursive", "s3://aws-command/a", "s3://aws-command/b")
	s3("sync", "--no-progress", "s3://aws-command/b", "back")
	unchanged(t, dir, "back")

	// The command moves a large object in parts, and does not ask for encryption.
	s3("cp", "--no-progress", "--sse", "AES256", "files/large", "s3://aws-command/encrypted")
	s3("mv", "--no-progress", "s3://aws-command/encrypted", "s3://aws-command/moved")
	out := program(t, dir, "aws", "--endpoint-url", "http://"+endpoint, "s3api", "get-object", "--bucket", "aws-command", "--key", "moved", "back/large")
	if unchanged(t, dir, "back"); !strings.Contains(out, "AES256") {
		t.Errorf("the moved object is not encrypted: %s", out)
	}
	s3("rb", "--force", "s3://aws-command")
}

func TestRclone(t *testing.T) {
	t.Parallel()
	dir := tree(t)
	rcloneConfig(t, dir, endpoint, pair)
	program(t, dir, "rclone", "sync", "files", "foci:rclone-program/a")
	program(t, dir, "rclone", "check", "--download", "files", "foci:rclone-program/a")
	program(t, dir, "rclone", "copy", "foci:rclone-program/a", "back")
	unchanged(t, dir, "back")
	program(t, dir, "rclone", "purge", "foci:rclone-program")
}

func TestS3cmd(t *testing.T) {
	t.Parallel()
	dir := tree(t)
	s3cmd := func(args ...string) string {
		return program(t, dir, "s3cmd", append([]string{
			"--no-ssl", "--host", endpoint, "--host-bucket", endpoint, "--access_key", pair.AccessKey, "--secret_key", pair.SecretKey, "--no-progress",
		}, args...)...)
	}
	s3cmd("mb", "s3://s3cmd-program")
	s3cmd("sync", "files/", "s3://s3cmd-program/a/")
	if err := os.Mkdir(filepath.Join(dir, "back"), 0o755); err != nil {
		t.Fatal(err)
	}
	s3cmd("sync", "s3://s3cmd-program/a/", "back/")
	unchanged(t, dir, "back")
	s3cmd("mv", "--recursive", "s3://s3cmd-program/a/", "s3://s3cmd-program/b/") // This also copies the ACLs.
	s3cmd("rb", "--recursive", "--force", "s3://s3cmd-program")
}

func TestRestic(t *testing.T) {
	t.Parallel()
	dir := tree(t)
	restic := func(args ...string) string {
		return program(t, dir, "restic", append([]string{"--repo", "s3:http://" + endpoint + "/restic-program"}, args...)...)
	}
	restic("init")
	restic("backup", "files")
	restic("check", "--read-data")
	restic("restore", "latest", "--target", "back")
	unchanged(t, dir, "back/files")
}
