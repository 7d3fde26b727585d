package cli_test

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// linkFixture stores the object site/dir/file with the content "new". In a temporary working directory,
// it creates the file out/other/file with the content "old", and the given symbolic links.
func linkFixture(t *testing.T, links map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	err := errors.Join(os.MkdirAll("out/other", 0o755), os.WriteFile("out/other/file", []byte("old"), 0o600), os.WriteFile("source", []byte("new"), 0o600))
	for link, target := range links {
		err = errors.Join(err, os.Symlink(target, link))
	}
	if err != nil {
		t.Fatal(err)
	}
	clitest.MustRun(t, "put", "site/dir/file", "source")
}

func wantFileContent(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s holds %q (%v), want %q", path, got, err, want)
	}
}

func TestDownloadFollowsNamedLink(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		for _, cmd := range [][]string{{"get", "site/dir/file", "-o"}, {"cp", "foci://site/dir/file"}} {
			for link, target := range map[string]string{"direct": "out/other/file", "chain": "out/other/file", "dangling": "out/absent", "up": "out/sibling"} {
				linkFixture(t, map[string]string{
					"direct": "out/other/file", "chain": "out/hop", "out/hop": "other/file", "dangling": "out/absent",
					"folder": "out/other", "up": "folder/../sibling",
				})
				clitest.MustRun(t, append(cmd, link)...)
				if _, err := os.Readlink(link); err != nil {
					t.Errorf("%s replaced the link %s: %v", cmd[0], link, err)
				}
				wantFileContent(t, target, "new")
			}
			linkFixture(t, map[string]string{"loop": "loop"})
			if status, _, errs := clitest.Run(t, append(cmd, "loop")...); status == command.StatusDone || !strings.Contains(errs, "symbolic links") {
				t.Errorf("%s to a loop of links: status %d: %s", cmd[0], status, errs)
			}
		}
		linkFixture(t, map[string]string{"link": "out/other/file"})
		if status, _, _ := clitest.Run(t, "get", "site/missing", "-o", "link"); status != command.StatusNotFound {
			t.Errorf("getting a missing object: status %d", status)
		}
		wantFileContent(t, "out/other/file", "old")
	})
}

// A shell opens the file for "foci get -o /dev/fd/3 3>>log". The download must extend that file.
func TestDownloadToDescriptor(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no /dev/fd")
	}
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		linkFixture(t, nil)
		f, err := os.OpenFile("out/other/file", os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		clitest.MustRun(t, "get", "site/dir/file", "-o", fmt.Sprint("/dev/fd/", f.Fd()))
		if _, err := f.WriteString("!"); err != nil {
			t.Fatal(err)
		}
		wantFileContent(t, "out/other/file", "oldnew!")
	})
}

func TestDownloadDoesNotFollowLinksInTarget(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		clitest.MustRun(t, "put", "site/second")
		for _, args := range [][]string{
			{"cp", "-r", "foci://site", "out"},
			{"sync", "foci://site", "out"},
			{"cp", "-r", "foci://site/dir", "foci://site/second", "out"},
		} {
			linkFixture(t, map[string]string{"out/dir": "other"})
			if status, _, errs := clitest.Run(t, args...); status == command.StatusDone || !strings.Contains(errs, "symbolic link") {
				t.Errorf("%q: status %d: %s", args, status, errs)
			}
			wantFileContent(t, "out/other/file", "old")
			wantFileContent(t, "out/second", "")
		}
		for _, args := range [][]string{{"cp", "foci://site/dir/file", "out"}, {"sync", "foci://site/dir", "out"}} {
			for _, target := range []string{"other/file", "other"} {
				linkFixture(t, map[string]string{"out/file": target})
				clitest.MustRun(t, args...)
				wantFileContent(t, "out/other/file", "old")
				wantFileContent(t, "out/file", "new")
			}
		}
	})
}

// A summary on standard output would become part of the downloaded content.
func TestDownloadToStandardOutputPrintsOnlyContent(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no /dev/fd")
	}
	bubble.Test(t, func(t *testing.T) {
		clitest.StartServers(t, 1)
		linkFixture(t, map[string]string{"stdout": "/dev/fd/1"})
		for _, args := range [][]string{{"cp", "foci://site/dir/file", "stdout"}, {"get", "site/dir/file", "-o", "stdout", "--json"}} {
			if got, _ := clitest.MustRun(t, args...); got != "new" {
				t.Errorf("%q prints %q, want only the content", args, got)
			}
		}
	})
}
