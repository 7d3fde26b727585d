package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestMain lets the test binary act as the command.
func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// TestCompare runs a small version of each workload, on Foci and on the systems that are installed.
func TestCompare(t *testing.T) {
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and /dev/fuse")
	}
	for _, program := range []string{"git", "ip", "sqlite3"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	var rows []string
	for _, w := range workloads {
		rows = append(rows, w.name)
	}
	out, err := output(self(t.Context(), "command", "-dir", t.TempDir(), "-scale", "0.002", "-rows", strings.Join(rows, ",")))
	if err != nil {
		t.Fatal(err)
	}
	rates, cpu, _ := strings.Cut(out, "\n\n")
	if !regexp.MustCompile(`\| sqlite \| [1-9]\d* \+ [1-9]\d* \|`).MatchString(cpu) {
		t.Errorf("no CPU times for Foci:\n%s", out)
	}
	lines := strings.Split(rates, "\n")
	if len(lines) != 2+len(workloads) {
		t.Fatalf("want a heading and %d rows:\n%s", len(workloads), out)
	}
	for _, line := range lines {
		if strings.TrimSpace(strings.Split(line, "|")[2]) == "" {
			t.Errorf("no figure for Foci: %s", line)
		}
	}
	t.Log("\n" + out)
}

func TestTable(t *testing.T) {
	rows, err := pick("-rows", "create,clone,write,shared", workloads, func(w workload) string { return w.name })
	if err != nil {
		t.Fatal(err)
	}
	r := results{
		{"create", "foci"}: {700, 5000, 800}, {"create", writeBack}: {4000}, {"create", "moosefs-fsync"}: {500},
		{"clone", "foci"}: {4}, {"clone", writeBack}: {2}, {"clone", "moosefs"}: {7},
		{"write", "foci"}: {90}, {"write", "objects"}: {100},
		{"shared", "foci"}: {199},
	}
	columns, err := pick("-systems", "foci,foci-write-back,moosefs,moosefs-fsync", systems, func(y system) string { return y.name })
	if err != nil {
		t.Fatal(err)
	}
	want := "| work | Foci | Foci with `--write-back` | MooseFS | MooseFS with fsync | `foci put` or `get` | target |\n" +
		"|---|---|---|---|---|---|---|\n" +
		"| create 1 KiB files, per s | 800 | 4000 (0.20) |  | 500 (1.60) |  | 2 × MooseFS with fsync: not met |\n" +
		"| `git clone` of Foci, s | 4.00 | 2.00 (0.50) | 7.00 (1.75) |  |  | 3 × MooseFS, for Foci with `--write-back`: met |\n" +
		"| large write and fsync, MB/s | 90 |  |  |  | 100 (0.90) | 0.8 × `foci put` or `get`: met |\n" +
		"| two mounts create in one directory, per s | 199 |  |  |  |  | 1.5 × MooseFS, for Foci with `--write-back` |\n"
	if got := r.table(columns, rows); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
