package mounting

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

func TestParseMountHelper(t *testing.T) {
	for _, tt := range []struct{ args, flags, err string }{
		{args: "home /mnt -o rw,_netdev,foci_context=prod,allow_other", flags: "--read-only=false --context=prod --allow-other"},
		{args: `foci://home /mnt -n -v -o ro,remote=a:1,remote=b:1,tables="2,0",,max_dirty=8MiB -t fuse.foci`, flags: "--read-only --remote=a:1 --remote=b:1 --tables=2,0 --max-dirty=8MiB"},
		{args: "home /mnt -o noatime,nofail,user=ann,x-systemd.automount,nosuid -o remote=a:1", flags: "--options=nosuid --remote=a:1"},
		{args: "home /mnt -o allow_suid,allow_dev,remote=a:1", flags: "--options=suid --options=dev --remote=a:1"},
		{args: "home /mnt -s -o sync,remote=a:1", flags: "--remote=a:1"},
		{args: "home /mnt -o sync,remote=a:1", err: "sync is not supported"},
		{args: "home /mnt -o noatime=0,remote=a:1", err: "noatime=0 is not supported"},
		{args: "home /mnt -o ro,max_stale=5m,remote=a:1", flags: "--read-only --max-stale=5m --remote=a:1"},
		{args: "home /mnt -o ro,max_stale,remote=a:1", err: "needs a value"},
		{args: "home /mnt -o write_back,remote=a:1", flags: "--write-back --remote=a:1"},
		{args: "home /mnt -o sync_close,remote=a:1", flags: "--write-back=false --remote=a:1"},
		{args: "home /mnt -o disk_cache=/c,disk_cache_size=1GiB,disk_cache_encrypted,remote=a:1", flags: "--disk-cache=/c --disk-cache-size=1GiB --disk-cache-encrypted --remote=a:1"},
		{args: "home /mnt -o allow_other=0,remote=a:1", err: "allow_other=0 is not supported"},
		{args: "home /mnt -s -o remount,ro", err: "cannot be changed"},
		{args: "home /mnt -s -o context=prod", err: "foci_context=NAME"},
		{args: "home /mnt -o rw,_netdev", err: "foci_context=NAME"},
		{args: "home /mnt -o foci_context", err: "needs a value"},
		{args: `home /mnt -o tables="2,0`, err: "closing quote"},
		{args: "home /mnt -N 1", err: "-N"},
		{args: "home /mnt -o rw,snapshot=monday,remote=a:1", flags: "--snapshot=monday --remote=a:1 --read-only"},
		{args: "home/../other /mnt -o remote=a:1", err: "want a path such as a/b"},
		{args: "home", err: "NAME DIR"},
		{args: "Home /mnt -o remote=a:1", err: "only a-z"},
		{args: "/dev/home /mnt -o remote=a:1", err: "foci://NAME"},
	} {
		r, err := ParseMountHelper(strings.Fields(tt.args))
		if tt.err != "" {
			if err == nil || !strings.Contains(err.Error(), tt.err) {
				t.Errorf("%s: %v, want an error with %q", tt.args, err, tt.err)
			}
		} else if err != nil || r.Source != "home" || r.Dir != "/mnt" || strings.Join(r.Flags, " ") != tt.flags {
			t.Errorf("%s: %+v, %v; want the flags %s", tt.args, r, err, tt.flags)
		}
	}
}

func TestSourceThatMountTookForAPath(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("mount helpers exist only on Linux")
	}
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err == nil {
		err = os.MkdirAll(dir+"/home/ann", 0o700)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	for _, want := range []string{"home", "home/ann"} {
		if got, err := sourceOf(dir + "/" + want); got != want || err != nil {
			t.Errorf("got %q, %v; want %s", got, err, want)
		}
	}
}

func TestParseUnmountHelper(t *testing.T) {
	for args, want := range map[string]string{"/mnt -n -t fuse.foci": "-- /mnt", "/mnt -l": "--lazy -- /mnt", "/mnt -l -f": "--force -- /mnt", "/mnt -r": "", "": ""} {
		if got, err := ParseUnmountHelper(strings.Fields(args)); strings.Join(got, " ") != want || (err != nil) != (want == "") {
			t.Errorf("%s: %q, %v; want %s", args, got, err, want)
		}
	}
}

// An accepted request names a valid bucket, and yields only known flags. Without -s, it skips nothing.
func FuzzParseMountHelper(f *testing.F) {
	f.Add("home", `rw,_netdev,foci_context=prod,tables="2,0",x-a=b`, "-n")
	f.Add("foci://home", `remote=a:1,"`, "-s")
	f.Add("foci://home/a/b/", "remote=a:1,snapshot=monday", "-n")
	known := []string{"read-only", "allow-other", "write-back", "options"}
	for _, flag := range valueOptions {
		known = append(known, flag)
	}
	f.Fuzz(func(t *testing.T, source, options, extra string) {
		_, _ = ParseUnmountHelper([]string{source, extra})
		r, err := ParseMountHelper([]string{source, "/mnt", "-o", options, extra})
		if err != nil {
			if foci.KindOf(err) != foci.Invalid {
				t.Errorf("%v has the kind %v", err, foci.KindOf(err))
			}
			return
		}
		if _, _, err := ParseSource(r.Source); err != nil || len(r.Skipped) > 0 && !strings.Contains(source+extra, "s") {
			t.Errorf("accepted %+v", r)
		}
		for _, flag := range r.Flags {
			if name, _, _ := strings.Cut(flag, "="); !strings.HasPrefix(name, "--") || !slices.Contains(known, name[2:]) {
				t.Errorf("the options %q became the flag %q", options, flag)
			}
		}
	})
}
