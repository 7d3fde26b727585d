package coded

import (
	"bytes"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

func TestReadAvoidsASlowDisk(t *testing.T) {
	for name, c := range map[string]struct {
		length   uint32
		verySlow bool
		parity   string
		first    []foci.Group // first lists the groups that are asked at the start.
	}{
		"the complete chunk":            {chunkSize, false, "shard", []foci.Group{2, 3, 4, 5}},
		"a range on a very slow disk":   {100, true, "shard", []foci.Group{2, 3, 4, 5}},
		"a range on a slow disk":        {100, false, "shard", []foci.Group{1}},
		"the parity shards are missing": {chunkSize, false, "stub", []foci.Group{2, 3, 4, 5}},
		"the parity groups are down":    {100, true, "down", []foci.Group{2, 3, 4, 5}},
	} {
		rs := newReplicas(record.Code{Data: 4, Parity: 2})
		rs.forms = []string{"shard", "shard", "shard", "shard", c.parity, c.parity}
		cfg := rs.config(0)
		cfg.Plan.Groups, cfg.Plan.Slow = []foci.Group{2, 3, 4, 5, 6, 1}, []foci.Group{1}
		if c.verySlow {
			cfg.Plan.VerySlow = cfg.Plan.Slow
		}
		want := Want{Subject: rs.subject(), Length: c.length}
		var first []foci.Group
		for _, ask := range NewRead(cfg, want).Start(0).Asks {
			first = append(first, ask.Group)
		}
		if !slices.Equal(first, c.first) {
			t.Errorf("%s: the read asks the groups %v, want %v", name, first, c.first)
		}
		r := NewRead(cfg, want)
		if !rs.run(r) {
			t.Fatalf("%s: the read waits for a timer", name)
		}
		if _, content, err := r.Content(); err != nil || !bytes.Equal(bytes.Join(content, nil), rs.full.Payload[:c.length]) {
			t.Errorf("%s: the content is wrong, with the error %v", name, err)
		}
	}
}
