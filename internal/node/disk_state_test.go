package node

import (
	"testing"

	"github.com/foci-store/foci"
)

func TestReplacementSharesOnlyTheLimitWithAHungDisk(t *testing.T) {
	s := new(backendSet).stateOf(foci.BackendID{1})
	hung := s.sharedOn("1")
	s.setLimit(100)
	if s.sharedOn("1") != hung {
		t.Error("the backends of one disk have separate resources")
	}
	if next := s.sharedOn("2"); next == hung || next != s.sharedOn("") || next.Clip(200) != 100 {
		t.Error("the replacement has the resources of the hung disk, or has no limit")
	}
}
