// Package release holds the version of this source tree and the table of earlier releases. The version
// is a constant, so that a build reports it without git tags or linker flags.
package release

// Version is the version of this source tree. deploy/release.sh reads this line.
const Version = "0.10.0"

// Release is an earlier release.
type Release struct {
	Version string
	Commit  string
}

// Earlier lists the releases before Version, oldest first. Never remove a row, because the upgrade
// tests open the data of every release.
var Earlier = []Release{
	{"0.1.0", "2a03f4d15c7a96a7c91a9ae4f0c51b77eba55d1b"},
	{"0.2.0", "5ae06f981fa566642f00ff7a5c3c657728addcc4"},
	{"0.3.0", "4d0204f609e3630ab9ebd7d659a879e2c2916c88"},
	{"0.3.1", "725c9d01ad1d3e46f7b7c27fe1ff04748ac43736"},
	{"0.4.0", "a5f9a8e051ad526eeb29f160bcb2deb86766a794"},
	{"0.5.0", "774b26c094204dd7ab36f51b0d4d79c894415357"},
	{"0.6.0", "72c3ba985fe4eef7f73da56a3fe387dad2706372"},
	{"0.7.0", "a743978aff2ea222a533d0ee7d89f8445aa577d5"},
	{"0.8.0", "01b94baf2f25161f14588ccfeb6af1808e6c3b44"},
	{"0.9.0", "b210626c1ee982f15111c7cd5443fece204abe64"},
}

// Since returns the rows of Earlier that start at the given version, or nil if the version has no row.
func Since(version string) []Release {
	for i, r := range Earlier {
		if r.Version == version {
			return Earlier[i:]
		}
	}
	return nil
}
