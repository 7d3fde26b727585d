package container

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// A volume can move to another machine, so its configuration file names neither the machine nor the zone.
func TestPlaceStaysOffTheVolume(t *testing.T) {
	n, err := prepare(t, t.TempDir(), "box", "FOCI_MACHINE=server-7", "FOCI_ZONE=rack-2")
	must(t, err)
	text, err := os.ReadFile(n.ConfigFile)
	must(t, err)
	if n.Placing.Place != (layout.Place{Machine: "server-7", Zone: "rack-2"}) || strings.Contains(string(text), "server-7") || strings.Contains(string(text), "rack-2") {
		t.Errorf("the place is %+v, and the file is:\n%s", n.Placing, text)
	}
	_, err = prepare(t, t.TempDir(), "box", "FOCI_ZONE=a b")
	wantError(t, "a zone with a space", err, "FOCI_ZONE")
}

func TestPlacementOfANewContainer(t *testing.T) {
	for env, want := range map[string]struct {
		isAutomatic bool
		limit       int64
	}{
		"":                    {true, 0},
		"FOCI_DISK_LIMIT=2GB": {true, 2e9},
		"FOCI_GROUP=2":        {},
		"FOCI_SETTINGS=[[backend]]\ndir = 'a'\ngroup = 1": {},
	} {
		n, err := prepare(t, t.TempDir(), "box", env)
		must(t, err)
		l, err := n.vol.layout()
		must(t, err)
		if l.IsAutomatic() != want.isAutomatic || l.Backends[0].Limit != want.limit {
			t.Errorf("%q: automatic is %v and the limit is %d, want %+v", env, l.IsAutomatic(), l.Backends[0].Limit, want)
		}
	}
}

// The planner may have given the disk another group than the variable names.
func TestGroupDoesNotStopAPlannedDisk(t *testing.T) {
	dir := t.TempDir()
	n, err := prepare(t, dir, "box")
	must(t, err)
	l, err := n.vol.layout()
	must(t, err)
	for _, l.Automatic = range []*layout.Automatic{l.Automatic, nil} {
		must(t, n.vol.saveLayout(l))
		_, err = prepare(t, dir, "box", "FOCI_GROUP=2")
		must(t, err)
	}
}

// TestPlacementOfFounders creates clusters of twelve pods. Each machine or zone must hold one replica from the start.
func TestPlacementOfFounders(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const pods = 12
		p := restartPod(t, "", func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintf(w, `{"spec": {"replicas": %d}}`, pods)
		})
		for _, c := range []struct {
			values      string
			isAutomatic bool
			copies      int
		}{
			{`"groups": 0`, true, 3},
			{`"groups": 3`, false, 3},
			{`"placement": "manual"`, false, 3},
			{`"placement": "automatic", "groups": 2`, true, 2},
			{`"zones": ["a", "b"]`, true, 2},
			{`"zones": ["a", "b", "c"]`, true, 3},
			{`"zones": ["a", "b", "c", "d"]`, true, 4},
		} {
			spec, err := parsePodSpec(`{"release": "foci", "protocol": ` + fmt.Sprint(wire.Protocol) + `, "secret": "s", "config": "c", "disks": 1, ` + c.values + "}")
			must(t, err)
			p.spec, p.groups = spec, spec.copies()
			founders := map[string]founder{}
			for i := range pods {
				name, domain := fmt.Sprint("foci-", i), fmt.Sprint(i/2%c.copies)
				address, err := parseAddress(name)
				must(t, err)
				f := founder{Node: layout.PlanNode{Name: name, Addrs: []route.Address{address}}, Place: layout.Place{Machine: domain, Zone: domain}}
				f.Node.Backends = []layout.PlanBackend{{Group: foci.Group(i%c.copies + 1)}}
				if len(spec.Zones) > 0 {
					f.Place.Machine = name
				}
				founders[name] = f
			}
			plan, err := p.plan(t.Context(), founders)
			must(t, err)
			l, err := layout.Init(plan, rand.Reader)
			must(t, err)
			if got := fewestZones(t, l, placesOf(l, founders)); l.IsAutomatic() != c.isAutomatic || len(l.DefaultGroups) != c.copies || got != c.copies {
				t.Errorf("%s: automatic is %v, with %d replicas in %d zones", c.values, l.IsAutomatic(), len(l.DefaultGroups), got)
			}
			must(t, spec.checkValues(l))
			if c.isAutomatic {
				wantError(t, "another placement", (&podSpec{Placement: "manual"}).checkValues(l), "foci layout placement manual")
				wantError(t, "more groups", (&podSpec{Groups: 5}).checkValues(l), "foci layout replicas 5")
			}
		}
	})
}

// fewestZones returns the smallest number of zones that hold the replicas of a token range.
func fewestZones(t *testing.T, l *layout.Layout, places layout.Places) int {
	s, err := layout.NewSnapshot(l)
	must(t, err)
	fewest := len(l.Nodes)
	for _, b := range l.Backends {
		for _, point := range b.Points {
			zones := map[string]bool{}
			for _, g := range l.DefaultGroups {
				owner, _ := s.Ring.OwnerAt(g, uint64(point))
				zones[places[owner.Node].Zone] = true
			}
			fewest = min(fewest, len(zones))
		}
	}
	return fewest
}

func TestPodKeepsItsZoneWithoutAPI(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := restartPod(t, "", unavailable)
		l, err := p.vol.layout()
		must(t, err)
		l.Nodes[0].Place = layout.Place{Machine: "m", Zone: "b"}
		must(t, p.vol.saveLayout(l))
		p.spec.Zones = []string{"a", "b", "c"}
		must(t, p.findPlace(t.Context(), ""))
		if p.Placing.Zone != "b" {
			t.Errorf("the pod reports the zone %q", p.Placing.Zone)
		}
	})
}
