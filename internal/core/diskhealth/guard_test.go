package diskhealth

import (
	"fmt"
	"strings"
	"testing"
)

func TestGuard(t *testing.T) {
	list := Guard{HasList: true}
	for _, test := range []struct {
		guard         Guard
		place         Place
		isReplacement bool
		want          string
	}{
		{list, Place{Depth: 1}, false, "<nil>"},
		{list, Place{IsOnRoot: true}, true, "root file system"},
		{list, Place{IsWithKeys: true}, true, "same disk as the node's keys"},
		{list, Place{SharesKeyDevice: true}, false, "same physical disk"},
		{list, Place{SharesKeyDevice: true}, true, "<nil>"},
		{list, Place{IsInMemory: true}, false, "<nil>"},
		{list, Place{IsInMemory: true, Depth: 1}, true, "in memory"},
		{list, Place{IsInMemory: true, Depth: 1}, false, "in memory"},
		{list, Place{IsAnonymous: true}, false, "anonymous volume"},
		{list, Place{IsAnonymous: true}, true, "<nil>"},
		{list, Place{IsOverlay: true}, false, "lost with the container"},
		{Guard{}, Place{IsOverlay: true}, false, "<nil>"},
		{list, Place{IsInMemory: true, Depth: 1, HoldsMountPoints: true}, false, "in memory"},
		{list, Place{IsInMemory: true, IsPartial: true}, false, "in memory"},
		{Guard{HasList: true, AllowsSystemDisk: true}, Place{IsOnRoot: true, IsInMemory: true, Depth: 2}, false, "<nil>"},
		{Guard{}, Place{IsOnRoot: true, IsWithKeys: true}, false, "<nil>"},
		{Guard{}, Place{IsInMemory: true, Depth: 1}, false, "<nil>"},
		{Guard{}, Place{IsInMemory: true, Depth: 1, HoldsMountPoints: true}, false, "in memory"},
		{Guard{}, Place{IsInMemory: true, Depth: 3}, true, "in memory"},
		{Guard{}, Place{IsInMemory: true, IsWithKeys: true, Depth: 3}, false, "<nil>"},
	} {
		if got := fmt.Sprint(test.guard.Check("/disk", test.place, test.isReplacement)); !strings.Contains(got, test.want) {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}
