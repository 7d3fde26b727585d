package main

import (
	"strings"
	"testing"
	"time"
)

// TestMeasureInTurn checks the order of the systems, the medians and the factors in parentheses.
func TestMeasureInTurn(t *testing.T) {
	rates := map[string][]float64{"A": {900, 200, 100}, "B": {100, 10, 500}}
	var out, order strings.Builder
	err := measureInTurn(&out, []system{{name: "A"}, {name: "B"}}, 3, func(_ int, y system) ([]row, error) {
		order.WriteString(y.name)
		rate := rates[y.name][0]
		rates[y.name] = rates[y.name][1:]
		return result{calls: int64(rate), rate: rate, cpu: 10 * time.Millisecond}.rows("get", 1<<10), nil
	})
	const want = `work               A    B
get 1 KiB, per s   200  100 (2.00)
get 1 KiB, CPU µs  50   100 (2.00)
`
	if err != nil || out.String() != want || order.String() != "ABBAAB" {
		t.Errorf("error %v, order %s, table:\n%s\nwant ABBAAB and:\n%s", err, &order, &out, want)
	}
}

func TestChooseSystems(t *testing.T) {
	all := []system{{name: "Foci"}, {name: "Foci-TLS"}, {name: "Shell", binary: "sh"}}
	chosen, err := options{systems: "shell,foci-tls", baseline: "old"}.chooseSystems(all, "new")
	var got []string
	for _, y := range chosen {
		got = append(got, y.name+"="+y.binary)
	}
	if want := "Foci-TLS=new,Foci-TLS baseline=old,Shell=sh"; err != nil || strings.Join(got, ",") != want {
		t.Errorf("chose %v, %v; want %s", got, err, want)
	}
	if _, err := (options{systems: "ceph"}).chooseSystems(all, "new"); err == nil {
		t.Error("an unknown system was accepted")
	}
}
