package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	serveDiskIfRequested()
	m.Run()
}

func TestDiskModel(t *testing.T) {
	const mb = 1_000_000 // The disk transfers a megabyte in 5 ms.
	var m diskModel
	m.write(0, mb)
	m.write(2*mb, mb) // The head passes over the gap.
	m.flush()
	m.flush() // Nothing has been written since the first flush.
	m.read(0, mb)
	m.read(10*mb, mb)
	want := diskWork{Seeks: 2, Flushes: 1, Read: 2 * mb, Written: 2 * mb, Busy: 25*time.Millisecond + 2*seekTime + flushTime}
	if m.work != want {
		t.Errorf("the work is %+v, want %+v", m.work, want)
	}
}

func TestDiskOptionsAreValidated(t *testing.T) {
	sizes := objectSet{1, 1}
	for want, o := range map[string]diskOptions{
		`unknown system "ceph"`: {systems: "foci,ceph", small: sizes, large: sizes},
		`unknown step "scrub"`:  {systems: "foci", steps: "get,scrub", small: sizes, large: sizes},
		"1 objects of 0 KiB":    {systems: "foci", small: sizes, large: objectSet{1, 0}},
		"-slowdown is 0":        {systems: "foci", small: sizes, large: sizes},
		"-small-count must be":  {systems: "foci", steps: "latency", slowdown: 1, small: objectSet{0, 1}, large: sizes},
	} {
		if err := compareOnDisks(t.Context(), nil, options{diskOptions: o}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: the error is %v, want %q", o, err, want)
		}
	}
}

// TestCompareOnDisks runs every step on Foci with a few objects, and checks that no mount or loop device is left.
func TestCompareOnDisks(t *testing.T) {
	if err := canModelDisks(); err != nil {
		t.Skip(err)
	}
	var out strings.Builder
	o := options{dir: t.TempDir(), diskOptions: diskOptions{
		systems: "foci", steps: allDiskSteps, slowdown: 1,
		small: objectSet{10, 100}, large: objectSet{1, 5 << 10}, idle: 100 * time.Millisecond,
	}}
	if err := compareOnDisks(t.Context(), &out, o); err != nil {
		t.Fatal(err)
	}
	t.Log("\n" + out.String())
	const seeks = ` +[\d.]+ +[\d.]+ +[1-9]`
	for _, want := range []string{
		"put 10 x 100 KiB" + seeks, "put 1 x 5 MiB" + seeks, "start" + seeks, "list 10 keys", "get 1 x 5 MiB, cold" + seeks, "idle",
		"rebuild one disk" + seeks, `requests  .*\(of \d+\)`, `requests during a rebuild.*\(of \d+\)`,
	} {
		if !regexp.MustCompile("\n" + want).MatchString(out.String()) {
			t.Errorf("the table has no row that matches %q", want)
		}
	}
	lists, err := filepath.Glob("/sys/block/loop*/loop/backing_file")
	if err != nil {
		t.Fatal(err)
	}
	for _, list := range append(lists, "/proc/mounts") {
		text, _ := os.ReadFile(list) // Another process may have detached its loop device.
		if strings.Contains(string(text), o.dir) {
			t.Errorf("%s still refers to a modelled disk:\n%s", list, text)
		}
	}
}
