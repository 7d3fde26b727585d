package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestCompareMixed(t *testing.T) {
	for _, cluster := range []bool{false, true} {
		t.Run(fmt.Sprint("cluster=", cluster), func(t *testing.T) {
			if _, err := fastServers(); err != nil && !cluster {
				t.Skip(err)
			}
			var out strings.Builder
			o := options{dir: t.TempDir(), time: 200 * time.Millisecond, runs: 1, systems: "foci", rows: "mixed-256k", cluster: cluster}
			if err := compareMixed(t.Context(), &out, o); err != nil {
				t.Fatal(err)
			}
			if !regexp.MustCompile(`mixed 256 KiB, per s +\d+\nmixed 256 KiB, CPU µs +\d+\n  slowest 1%, s +[\d.]+\n$`).MatchString(out.String()) {
				t.Errorf("the table is:\n%s", &out)
			}
		})
	}
}
