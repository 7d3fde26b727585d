package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/test/process"
)

const (
	driverChart  = chart + "-csi"
	driverModule = "../../csi"
	// driverValues selects the sidecars' stand-ins. The pause image idles in place of the resizer.
	driverValues = `
storageClasses: [{name: foci, parameters: {leaseTTL: 5s}}]
sidecars:
  registrar: lab.invalid/registrar:1
  attacher: lab.invalid/attacher:1
  provisioner: lab.invalid/provisioner:1
  resizer: lab.invalid/pause:1
`
)

var driverImage = driverImageOf(release.Version, func(*testing.T) (string, string) { return binary, driverModule })

// driverImageOf returns an image of the CSI driver. sources returns the foci program and the driver's module.
func driverImageOf(version string, sources func(*testing.T) (foci, module string)) image {
	programs := func(t *testing.T) map[string]string {
		foci, module := sources(t)
		return map[string]string{"foci": foci, "foci-csi": buildStatic(t, module, "./cmd/foci-csi")}
	}
	return image{name: "lab.invalid/foci-csi:" + version, entrypoint: []string{"/usr/bin/foci-csi"}, programs: programs}
}

func releasedDriverImage(r release.Release) image {
	return driverImageOf(r.Version, func(t *testing.T) (string, string) {
		dir := t.TempDir()
		built, skipReason, err := process.BuildAt(r.Commit, dir)
		check(t, err)
		if skipReason != "" {
			t.Skip(skipReason)
		}
		return built, filepath.Join(dir, "src/csi")
	})
}

func releasedDriverChart(t *testing.T, r release.Release) string {
	dir := t.TempDir()
	run(t, "git", "-C", "../..", "archive", "-o", filepath.Join(dir, "chart.tar"), r.Commit, "deploy/helm/foci-csi")
	run(t, "tar", "-xf", filepath.Join(dir, "chart.tar"), "-C", dir)
	return filepath.Join(dir, "deploy/helm/foci-csi")
}

// sidecarImages returns an image for each role of the program csi/test/sidecars.
func sidecarImages() (images []image) {
	var built string
	programs := func(t *testing.T) map[string]string {
		if built == "" {
			built = buildStatic(t, driverModule, "./test/sidecars")
		}
		return map[string]string{"sidecars": built}
	}
	for _, role := range []string{"registrar", "attacher", "provisioner"} {
		images = append(images, image{name: "lab.invalid/" + role + ":1", entrypoint: []string{"/usr/bin/sidecars", role}, programs: programs})
	}
	return images
}

func buildStatic(t *testing.T, module, pkg string) string {
	built := filepath.Join(t.TempDir(), "program")
	cmd := exec.Command("go", "-C", module, "build", "-trimpath", "-buildvcs=false", "-o", built, pkg)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("cannot build %s in %s: %v\n%s", pkg, module, err, out)
	}
	return built
}
