package record

import (
	"slices"
	"strconv"

	"github.com/foci-store/foci"
)

var versioningNames = []string{VersioningOff: "off", VersioningEnabled: "enabled", VersioningSuspended: "suspended"}

// String returns "off", "enabled" or "suspended".
func (v Versioning) String() string {
	if int(v) < len(versioningNames) {
		return versioningNames[v]
	}
	return "versioning " + strconv.Itoa(int(v))
}

// MarshalText encodes the state as [Versioning.String] does.
func (v Versioning) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// UnmarshalText decodes the output of MarshalText.
func (v *Versioning) UnmarshalText(text []byte) error {
	i := slices.Index(versioningNames, string(text))
	if i < 0 {
		return foci.Errorf(foci.Invalid, "versioning %q: want off, enabled or suspended", foci.Clip(string(text)))
	}
	*v = Versioning(i)
	return nil
}
