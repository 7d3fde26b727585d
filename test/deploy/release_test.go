package deploy

import (
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/base/release"
)

// TestVersions checks that the binary, the release script and the chart have the version of the source.
func TestVersions(t *testing.T) {
	needSystem(t)
	if got := run(t, binary, "version"); !strings.HasPrefix(got, "foci "+release.Version+" ") {
		t.Errorf("foci version prints %q", got)
	}
	if got := run(t, "../../deploy/release.sh", "--version"); got != release.Version+"\n" {
		t.Errorf("release.sh --version prints %q", got)
	}
	if want := fmt.Sprintf("\nversion: %s\nappVersion: %[1]q\n", release.Version); !strings.Contains(read(t, chart+"/Chart.yaml"), want) {
		t.Errorf("Chart.yaml lacks these lines:%s", want)
	}
}

// TestReleaseFiles checks the output of deploy/release.sh.
func TestReleaseFiles(t *testing.T) {
	dist := os.Getenv("FOCI_DIST")
	if dist == "" {
		t.Skip("run deploy/release.sh, and set FOCI_DIST to the absolute path of dist")
	}
	t.Chdir(dist)
	const prefix = "foci_" + release.Version + "_"
	files := []string{"foci-" + release.Version + ".tgz", "foci-csi-" + release.Version + ".tgz"}
	platforms := []string{"linux_amd64", "linux_arm64", "darwin_arm64", "windows_amd64"}
	if target := os.Getenv("FOCI_TARGET"); target != "" {
		platforms = []string{target}
	}
	for _, platform := range platforms {
		archive := ".tar.gz"
		switch goos, goarch, _ := strings.Cut(platform, "_"); goos {
		case "linux":
			files = append(files, prefix+goarch+".deb")
		case "windows":
			archive = ".zip"
		}
		bill := prefix + platform + ".cdx.json"
		files = append(files, prefix+platform+archive, bill)
		checkBill(t, bill, platform)
	}

	slices.Sort(files)
	var want strings.Builder
	for _, name := range files {
		fmt.Fprintf(&want, "%x  %s\n", sha256.Sum256([]byte(read(t, name))), name)
	}
	if got := read(t, "SHA256SUMS"); got != want.String() {
		t.Errorf("SHA256SUMS has:\n%swant:\n%s", got, &want)
	}
}

// checkBill checks that a bill of materials lists every module of the platform's binary.
func checkBill(t *testing.T, path, platform string) {
	t.Helper()
	type component struct{ Name, Version string }
	var bill struct{ Components []component }
	if err := json.Unmarshal([]byte(read(t, path)), &bill); err != nil {
		t.Fatal(err)
	}
	binaries, err := filepath.Glob("foci_" + platform + "*/foci*")
	if err != nil || len(binaries) != 1 {
		t.Fatalf("found the binaries %q for %s, want one: %v", binaries, platform, err)
	}
	info, err := buildinfo.ReadFile(binaries[0])
	if err != nil || len(info.Deps) == 0 {
		t.Fatalf("%s lists no modules: %v", binaries[0], err)
	}
	for _, module := range info.Deps {
		if !slices.Contains(bill.Components, component{module.Path, module.Version}) {
			t.Errorf("%s lacks %s %s", path, module.Path, module.Version)
		}
	}
}
