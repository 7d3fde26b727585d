package fs

import (
	"slices"
	"strings"
	"testing"
)

// fioJobs lists the options of each fio job.
var fioJobs = map[string]string{
	"sequential":  "--rw=write --bs=1m",
	"random":      "--rw=randwrite --bs=4k --size=" + sized("5m", "8m"),
	"unaligned":   "--rw=randwrite --bsrange=1k-300k --bs_unaligned=1 --fsync=32",
	"mixed":       "--rw=randrw --bs=16k --numjobs=4 --verify_backlog=64 --size=" + sized("2m", "8m"),
	"direct":      "--rw=randwrite --bs=64k --direct=1 --ioengine=libaio --iodepth=8",
	"mmap":        "--rw=write --bs=128k --ioengine=mmap",
	"mmap-random": "--rw=randwrite --bs=4k --ioengine=mmap --size=" + sized("5m", "8m"),
}

// TestFio lets fio write and verify its files. After a remount, fio verifies them again, so that
// the data cannot come from a cache.
func TestFio(t *testing.T) {
	parallelUnlessFull(t)
	need(t, "fio")
	m := startCluster(t).mount()
	fio := func(name string, more ...string) {
		run(t, t.TempDir(), "fio", slices.Concat([]string{
			"--name=" + name, "--directory=" + m.Dir, "--size=" + sized("6m", "256m"), "--randseed=1",
			"--verify=crc32c", "--verify_fatal=1", "--verify_state_save=0",
		}, strings.Fields(fioJobs[name]), more)...)
	}
	for name := range fioJobs {
		fio(name)
	}
	m.remount()
	for name := range fioJobs {
		if name != "mixed" { // this job verifies while it writes, and fio cannot replay that order
			fio(name, "--verify_only")
		}
	}
	m.finish()
}

func TestDbench(t *testing.T) {
	need(t, "dbench")
	m := startSmallCluster(t).mount()
	out := run(t, m.Dir, "dbench", "--directory", m.Dir, "--timelimit", sized("2", "60"), "--xattr", "4")
	lines := strings.Split(out, "\n")
	last := lines[len(lines)-1]
	// dbench prints some failed operations without changing its exit status. It also mistakes the
	// semaphore ID 0, which the first semaphore after a boot gets, for an error.
	out = strings.Replace(out, "failed to create barrier semaphore", "", 1)
	if lower := strings.ToLower(out); !strings.HasPrefix(last, "Throughput") || strings.Contains(lower, "error") || strings.Contains(lower, "failed") {
		t.Fatal(out)
	}
	t.Log(last)
	m.finish()
}

// stressors lists the stress-ng stressors that work only on files in its temporary directory, with
// their options. The other stressors of the class "filesystem" also work on files elsewhere, flush
// all file systems, or need ioctls of specific disk file systems.
var stressors = []string{
	"access", "chmod", "chown", "copy-file --copy-file-bytes=128M", "dentry --dentries=256", "dir --dir-dirs=256",
	"dirdeep --dirdeep-inodes=1000", "dirmany", "dnotify", "fallocate --fallocate-bytes=8M", "filename", "flock", "fpunch",
	"fsize", "hdd --hdd-bytes=16M", "inotify", "lease", "locka", "lockf", "lockofd", "msync --msync-bytes=4M",
	"readahead --readahead-bytes=8M", "rename", "seek --seek-size=8M", "symlink", "sync-file --sync-file-bytes=8M", "utime", "xattr",
}

// stressorSize returns the flags that set the number of a stressor's workers and operations.
func stressorSize(options []string) []string {
	flag := "--" + options[0]
	full := []string{flag + "=2"}
	if len(options) > 1 { // An operation limit could stop the stressor before it reaches the size that its options set.
		return full
	}
	return sized([]string{flag + "=2", flag + "-ops=200"}, full)
}

func TestStressNG(t *testing.T) {
	need(t, "stress-ng")
	m := startSmallCluster(t).mount("--write-back")
	for _, stressor := range stressors {
		// The symlink stressor cleans up thousands of names, however short its run was. TestRsync also verifies symlinks.
		if stressor == "symlink" && !isFull() {
			continue
		}
		options := strings.Fields(stressor)
		t.Run(options[0], func(t *testing.T) {
			out := run(t, m.Dir, "stress-ng", slices.Concat([]string{
				"--temp-path", m.Dir, "--verify", "--metrics-brief", "--timeout", sized("1", "5"),
			}, stressorSize(options), options[1:])...)
			if strings.Contains(out, "fail:") || strings.Contains(out, "error:") || strings.Contains(out, "skipping") {
				t.Fatal(out)
			}
		})
	}
	m.finish()
}
