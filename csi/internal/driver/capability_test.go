package driver

import (
	"regexp"
	"testing"
)

// No mount option can become a flag that selects a credential, a cluster or a file of the node.
func FuzzMountFlags(f *testing.F) {
	for _, flags := range []string{"ro,sync_close,max_dirty=8MiB", "attr_timeout=1d,cache_size=1GB", "cache_size=1", "log=file", "attr_timeout=1s --log=file", ","} {
		f.Add(flags)
	}
	allowed := regexp.MustCompile(`^--(read-only|sync-close=true|attr-timeout=[0-9.hmsµn]+|(cache-size|max-dirty)=[0-9]{7,13})$`)
	f.Fuzz(func(t *testing.T, flags string) {
		o, err := parseMountFlags([]string{flags})
		for _, flag := range o.processFlags() {
			if err == nil && !allowed.MatchString(flag) {
				t.Errorf("%q gives the flag %q", flags, flag)
			}
		}
	})
}
