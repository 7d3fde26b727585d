package sim

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/check"
)

// TestOnlyALateRemoveDetachesAnAppend gives the version check a history in which an unversioned append
// first extends a put, and is later listed without that put. Unless a remove was still running when the
// append returned, the cluster has lost the put or has ordered the remove wrongly.
func TestOnlyALateRemoveDetachesAnAppend(t *testing.T) {
	for name, tc := range map[string]struct {
		remove check.Op
		valid  bool
	}{
		"acknowledged late":      {check.Op{Call: 3, Return: 9}, true},
		"unknown outcome":        {check.Op{Call: 3, Outcome: check.Unknown}, true},
		"failed":                 {check.Op{Call: 3, Outcome: check.Failed}, false},
		"of another key":         {check.Op{Key: "other", Call: 3, Return: 9}, false},
		"begun after the append": {check.Op{Call: 8, Return: 9}, false},
	} {
		c := &cluster{epoch: 1, layouts: map[foci.Epoch]*layout{1: {}}, versions: newVersionState()}
		tc.remove.Action = check.Remove
		c.history = []check.Op{
			{Action: check.Put, Value: writeName(0), Call: 1, Return: 2},
			tc.remove,
			{Action: check.Append, Value: writeName(2), Call: 4, Return: 5},
			{Action: check.Get, Read: []string{writeName(0), writeName(2)}, Call: 6, Return: 7},
		}
		for i := range 3 {
			c.versions.writes[i] = &write{first: 1}
		}
		detached := check.Version{Name: writeName(2), Null: true, Content: []string{"", writeName(2)}}
		c.versions.ops = []check.VersionOp{{Action: check.ListVersions, Call: 10, Return: 11, Seen: []check.Version{detached}}}
		if err := check.Versions(c.versionHistory()); (err == nil) != tc.valid {
			t.Errorf("remove %s: got %v, want valid=%t", name, err, tc.valid)
		}
	}
}
