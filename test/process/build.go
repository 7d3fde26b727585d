package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// BinaryVariable is the environment variable that lets several test processes share one build of foci.
const BinaryVariable = "FOCI_BINARY"

// Build builds foci into dir. It builds from Foci's own module, because the calling tests may
// be in a module that lacks some of the command's dependencies.
//
// If FOCI_BINARY holds the absolute path of a binary, Build copies that binary instead.
func Build(dir string) (binary string, err error) {
	binary = filepath.Join(dir, "foci")
	if built := os.Getenv(BinaryVariable); built != "" {
		// If this process wrote the copy, a concurrent fork could hold the file open, and running it would fail.
		if out, err := exec.Command("cp", built, binary).CombinedOutput(); err != nil {
			return "", fmt.Errorf("copying the binary in %s: %w\n%s", BinaryVariable, err, out)
		}
		return binary, nil
	}
	top, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/foci-store/foci").Output()
	if err != nil {
		return "", fmt.Errorf("locating the foci module: %w", err)
	}
	build := exec.Command("go", "build", "-buildvcs=false", "-o", binary, "./cmd/foci")
	build.Dir = strings.TrimSpace(string(top))
	out, err := build.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("building foci: %w\n%s", err, out)
	}
	return binary, nil
}

// BuildAt builds foci at a commit of this repository. If the commit is unavailable, BuildAt returns
// a skipReason and no error.
func BuildAt(commit, dir string) (binary, skipReason string, err error) {
	if _, err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").Output(); err != nil {
		return "", fmt.Sprintf("commit %s is not in the repository here: %v", commit, err), nil
	}
	top, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return "", "", err
	}
	src := filepath.Join(dir, "src")
	if err := os.Mkdir(src, 0o750); err != nil {
		return "", "", err
	}
	archive := exec.Command("git", "archive", commit)
	archive.Dir = strings.TrimSpace(string(top))
	extract := exec.Command("tar", "-x", "-C", src)
	if extract.Stdin, err = archive.StdoutPipe(); err != nil {
		return "", "", err
	}
	if err := extract.Start(); err != nil {
		return "", "", err
	}
	if err := errors.Join(archive.Run(), extract.Wait()); err != nil {
		return "", "", fmt.Errorf("files of commit %s: %w", commit, err)
	}
	binary = filepath.Join(dir, "foci-"+commit[:12])
	build := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-o", binary, "./cmd/foci")
	build.Dir = src
	if out, err := build.CombinedOutput(); err != nil {
		return "", "", fmt.Errorf("building foci at commit %s: %w\n%s", commit, err, out)
	}
	return binary, "", nil
}
