package metrics

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// sharedDisk is a node with three backends on one disk, and a manually placed backend.
type sharedDisk struct{ Source }

func (d sharedDisk) Status() report.NodeReport {
	s := d.Source.Status()
	s.Backends = []report.BackendReport{
		{ID: foci.BackendID{1}, Group: 1, DiskID: foci.BackendID{2}},
		{ID: foci.BackendID{2}, Group: 2, DiskID: foci.BackendID{2}},
		{ID: foci.BackendID{3}, Group: 3, DiskID: foci.BackendID{2}},
		{ID: foci.BackendID{4}, Group: 4},
	}
	return s
}

func (sharedDisk) Comparisons() []report.ComparisonReport {
	return []report.ComparisonReport{
		{Backend: foci.BackendID{1}, With: foci.BackendID{4}},
		{Backend: foci.BackendID{4}, With: foci.BackendID{1}},
	}
}

func TestSeriesOfBackendsNameTheirDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, err := Serve(bubble.Net(t), "127.0.0.1:0", nil, sharedDisk{pair(t)}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		text := scrape(t, s)
		disks := map[string]string{"01000000": "02000000", "02000000": "02000000", "03000000": "02000000", "04000000": "04000000"}
		for _, match := range regexp.MustCompile(`(?m)^foci_\w+\{backend="(\w+)-.*$`).FindAllStringSubmatch(text, -1) {
			line, disk := match[0], disks[match[1]]
			if !strings.Contains(line, `,disk="`+disk+`"`) {
				t.Fatalf("the series does not name disk %s: %s", disk, line)
			}
		}
		extra, manual := foci.BackendID{1}.String(), foci.BackendID{4}.String()
		for _, want := range []string{
			`foci_backend_disk_free_bytes{backend="` + extra + `",disk="02000000",group="1"} `,
			`foci_backend_missing_shards{backend="` + manual + `",disk="04000000",group="4"} `,
			`foci_replicas_differ{backend="` + extra + `",disk="02000000",with="` + manual + `"} `,
		} {
			if !strings.Contains(text, "\n"+want) {
				t.Errorf("no line begins with %s", want)
			}
		}
	})
}
