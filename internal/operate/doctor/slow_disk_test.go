package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestSlowDisks(t *testing.T) {
	type disk struct{ present, best time.Duration }
	const ms = time.Millisecond
	ssd, hdd, broken := disk{ms / 2, ms / 2}, disk{16 * ms, 8 * ms}, disk{160 * ms, 160 * ms}
	for name, c := range map[string]struct {
		disks []disk
		slow  bool // slow reports whether the first disk must be named.
	}{
		"a hard disk that has become slow":      {[]disk{{160 * ms, 8 * ms}, hdd, hdd}, true},
		"a hard disk that has always been slow": {[]disk{broken, hdd, hdd}, true},
		"an SSD that has become slow":           {[]disk{{10 * ms, ms / 2}, ssd, ssd}, true},
		"one of two disks":                      {[]disk{broken, hdd}, true},
		"a hard disk beside SSDs":               {[]disk{hdd, ssd, ssd}, false},
		"a busy hard disk":                      {[]disk{{40 * ms, 8 * ms}, hdd, hdd}, false},
		"an overloaded machine":                 {[]disk{{400 * ms, ms}, {150 * ms, ms}, {200 * ms, ms}}, false},
		"peers that have just started":          {[]disk{broken, {}, {}}, false},
	} {
		var nodes []peer.NodeStatus
		for i, d := range c.disks {
			backend := report.BackendReport{Dir: "/data", ServiceTime: d.present, BestServiceTime: d.best}
			nodes = append(nodes, peer.NodeStatus{Name: fmt.Sprint("n", i), Node: &report.NodeReport{Backends: []report.BackendReport{backend}}})
		}
		found := Reported(nodes, new(topology.LayoutStatus), time.Now())
		named := len(found) == 1 && found[0].Thing == "n0 /data" && strings.Contains(found[0].Why, "much slower than its peers")
		if c.slow && !named || !c.slow && len(found) > 0 {
			t.Errorf("%s: the findings are %+v", name, found)
		}
	}
}
