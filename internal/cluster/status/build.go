package status

import (
	"runtime/debug"
	"sync"
)

// packageVersion is set by the linker when a Debian package is built: see deploy/deb/build.sh.
var packageVersion string

// PackageVersion returns the version of the Debian package that this binary was built for, or "".
func PackageVersion() string { return packageVersion }

// Build returns the version of this binary, such as "v1.2.3". For a binary built from a working tree,
// it returns the revision in the form "(devel) 0123456789ab".
var Build = sync.OnceValue(func() string {
	if packageVersion != "" {
		return packageVersion
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	version := info.Main.Version
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && version == "(devel)" && len(s.Value) >= 12 {
			version += " " + s.Value[:12]
		}
	}
	return version
})
