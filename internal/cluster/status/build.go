package status

import "github.com/foci-store/foci/internal/base/release"

// PackageVersion returns the version of this binary.
func PackageVersion() string { return release.Version }

// Build returns the version of this binary.
func Build() string { return release.Version }
