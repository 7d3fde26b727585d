package driver

import (
	"regexp"
	"slices"
	"testing"
)

// No mount option can become a flag that selects a credential, a cluster or a file of the node.
func FuzzMountFlags(f *testing.F) {
	for _, flags := range []string{"ro,sync_close,max_dirty=8MiB", "write_back", "attr_timeout=1d,cache_size=1GB", "ro,max_stale=5m", "cache_size=1", "log=file", "attr_timeout=1s --log=file", ","} {
		f.Add(flags)
	}
	allowed := regexp.MustCompile(`^--(read-only|write-back=true|(attr-timeout|max-stale)=[0-9.hmsµn]+|(cache-size|max-dirty)=[0-9]{7,13})$`)
	f.Fuzz(func(t *testing.T, flags string) {
		o, err := parseMountFlags([]string{flags})
		for _, flag := range o.processFlags() {
			if err == nil && !allowed.MatchString(flag) {
				t.Errorf("%q gives the flag %q", flags, flag)
			}
		}
	})
}

func TestWriteBackIsOptional(t *testing.T) {
	for options, want := range map[string][]string{
		"rw": nil, "sync_close": nil, "write_back": {"--write-back=true"}, "write_back,sync_close": nil, "ro,write_back": {"--read-only"},
	} {
		o, err := parseMountFlags([]string{options})
		if got := o.processFlags(); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: flags %q, error %v; want %q", options, got, err, want)
		}
	}
}

func TestMaxStaleAppliesOnlyToReadOnlyMounts(t *testing.T) {
	for access, want := range map[string][]string{"rw": {"--attr-timeout=2s"}, "ro": {"--read-only", "--max-stale=5m0s"}} {
		o, err := parseMountFlags([]string{access, "max_stale=5m,attr_timeout=2s"})
		if got := o.processFlags(); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: flags %q, error %v; want %q", access, got, err, want)
		}
	}
}
