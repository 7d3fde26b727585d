package main

import (
	"strings"
	"testing"
)

func TestSiteOptionsAreValidated(t *testing.T) {
	for want, o := range map[string]options{
		"-runs is 0":     {siteMiB: 1},
		"-site-mib is 0": {runs: 1},
		"minio":          {runs: 1, siteMiB: 1, systems: "minio"},
	} {
		if err := compareSites(t.Context(), nil, o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: the error is %v, want %q", o, err, want)
		}
	}
}
