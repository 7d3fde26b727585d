package container

import (
	"fmt"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/wire"
)

func TestCompressionIsDeclared(t *testing.T) {
	e, err := parseEnvironment(nil, map[string]string{envCompress: "True"})
	must(t, err)
	if e.declared.Compress != client.CompressionOn {
		t.Errorf("%s=True declares %q, want on", envCompress, e.declared.Compress)
	}
	spec, err := parsePodSpec(`{"release": "foci", "protocol": ` + fmt.Sprint(wire.Protocol) + `, "secret": "s", "config": "c", "disks": 1, "compress": "all", "buckets": [{"name": "docs", "compress": "off"}]}`)
	must(t, err)
	d, err := spec.declaration(volumeState{})
	must(t, err)
	if d.Compress != client.CompressionAll || d.Buckets[0].Compress != client.CompressionOff {
		t.Errorf("the chart's values declare %+v", d)
	}
}
