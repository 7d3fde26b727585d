package deploy

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"debug/elf"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/test/process"
)

// image is a container image with BusyBox and further static programs. TestImage checks the real Containerfile.
type image struct {
	name       string // name must not have the tag latest, which the kubelet would try to pull.
	user       string
	entrypoint []string
	// programs returns the paths of the files for /usr/bin, by name. It runs outside the enclosure, and may be nil.
	programs func(*testing.T) map[string]string
}

var (
	pauseImage = image{name: "lab.invalid/pause:1", entrypoint: []string{"sh", "-c", "trap exit TERM; sleep 99999 & wait"}}
	fociImage  = storeImage(release.Version, func(*testing.T) string { return binary })
)

func storeImage(version string, build func(*testing.T) string) image {
	programs := func(t *testing.T) map[string]string { return map[string]string{"foci": build(t)} }
	return image{name: "lab.invalid/foci:" + version, user: "1025:1025", entrypoint: []string{"/usr/bin/foci"}, programs: programs}
}

// releasedImage returns the image of an earlier release.
func releasedImage(r release.Release) image {
	return storeImage(r.Version, func(t *testing.T) string {
		built, skipReason, err := process.BuildAt(r.Commit, t.TempDir())
		check(t, err)
		if skipReason != "" {
			t.Skip(skipReason)
		}
		return built
	})
}

// write stores the image in a directory, in the format of docker save.
func (im image) write(t *testing.T, dir string) {
	busybox := need(t, "busybox")
	files := map[string]string{"bin/busybox": read(t, busybox), "etc/passwd": "root:x:0:0::/root:/bin/sh\nfoci:x:1025:1025::/var/lib/foci:/bin/sh\n"}
	if im.programs != nil {
		for name, path := range im.programs(t) {
			wantStatic(t, path)
			files["usr/bin/"+name] = read(t, path)
		}
	}
	others := []*tar.Header{{Typeflag: tar.TypeDir, Name: "tmp", Mode: 0o1777}}
	for applet := range strings.FieldsSeq(run(t, busybox, "--list")) {
		if applet != "busybox" {
			others = append(others, &tar.Header{Typeflag: tar.TypeSymlink, Name: "bin/" + applet, Linkname: "busybox"})
		}
	}
	layer := archive(t, files, others...)
	config := encode(t, object{
		"architecture": runtime.GOARCH, "os": "linux",
		"config": object{"User": im.user, "Entrypoint": im.entrypoint, "Env": []string{"PATH=/usr/bin:/bin"}},
		"rootfs": object{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(layer)))}},
	})
	manifest := encode(t, []object{{"Config": "config.json", "RepoTags": []string{im.name}, "Layers": []string{"layer.tar"}}})
	saved := archive(t, map[string]string{"layer.tar": layer, "config.json": config, "manifest.json": manifest})
	write(t, filepath.Join(dir, filepath.Base(im.name)+".tar"), saved)
}

// wantStatic fails if a program needs shared libraries, which the image lacks.
func wantStatic(t *testing.T, path string) {
	program, err := elf.Open(path)
	check(t, err)
	defer program.Close()
	if program.Section(".interp") != nil {
		t.Fatalf("%s is linked dynamically: set CGO_ENABLED=0", path)
	}
}

// archive returns a tar file with executable files and with further entries that have no content.
func archive(t *testing.T, files map[string]string, others ...*tar.Header) string {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		check(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(files[name]))}))
		_, err := w.Write([]byte(files[name]))
		check(t, err)
	}
	for _, header := range others {
		check(t, w.WriteHeader(header))
	}
	check(t, w.Close())
	return out.String()
}

func encode(t *testing.T, v any) string {
	encoded, err := json.Marshal(v)
	check(t, err)
	return string(encoded)
}
