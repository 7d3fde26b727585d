package peer_test

import (
	"errors"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
)

func TestAgreedKeySkipsOnlyASilentVacatedNode(t *testing.T) {
	key := keyring.Master{Name: "main", Fingerprint: keyring.ID{1}}
	holder := peer.KeyReport{Node: "a", Keys: status.Keys{MasterKeys: []keyring.Master{key}}}
	silent := peer.KeyReport{Node: "b", Err: foci.Errorf(foci.Unreachable, "the node is down"), IsVacated: true}
	if got, err := peer.AgreedKey([]peer.KeyReport{holder, silent}, key.Name); err != nil || got != key {
		t.Errorf("beside a silent vacated node, the key is %v (%v), want %v", got, err, key)
	}
	for name, test := range map[string]struct {
		reports []peer.KeyReport
		want    foci.Kind
	}{
		"a silent node that has data":    {[]peer.KeyReport{holder, {Node: "b", Err: silent.Err}}, foci.Unreachable},
		"a vacated node without the key": {[]peer.KeyReport{holder, {Node: "b", IsVacated: true}}, foci.Invalid},
		"only a silent vacated node":     {[]peer.KeyReport{silent}, foci.Unreachable},
	} {
		if _, err := peer.AgreedKey(test.reports, key.Name); !errors.Is(err, test.want) {
			t.Errorf("with %s, the error is %v, want %v", name, err, test.want)
		}
	}
}
