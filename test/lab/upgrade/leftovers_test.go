package upgrade

import (
	"fmt"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testcontent"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// shedsLeftovers lets a release delete large objects and locked versions. Their records must go once the upgrade is finalized.
func shedsLeftovers(t *testing.T, old release, current string) {
	const objects = 6
	c := startPlacementMachine(t, old, "[retention]\nage = \"1s\"\nuploads = \"1m\"\n").c
	c.run(old.binary, nil, "bucket", "create", "vault")
	c.run(old.binary, nil, "bucket", "set", "vault", "--versioning", "enabled", "--object-lock")
	inGroupOne := func(binary string) (records uint64) {
		for _, b := range lines[client.BackendReport](t, c.run(binary, nil, "usage", "--backends", "--json")) {
			if b.Group == 1 {
				records += b.Records
			}
		}
		return records
	}
	before := inGroupOne(old.binary)
	for i := range objects {
		key := fmt.Sprint("vault/object-", i)
		put := lines[struct {
			ID string `json:"version_id"`
		}](t, c.run(old.binary, testcontent.Random(300<<10, 1), "put", key, "--json"))[0]
		c.run(old.binary, nil, "rm", key, "--version", put.ID)
	}
	c.run(old.binary, nil, "gc")
	if left := inGroupOne(old.binary) - before; left < 3*objects {
		t.Fatalf("the release has left only %d records", left)
	}
	c.restart(c.Nodes[0], current)
	c.run(current, nil, "upgrade", "finalize")
	testwait.Until(t, 3*patience, "the leftover records are gone", func() error {
		if now := inGroupOne(current); now >= before+objects {
			return fmt.Errorf("group 1 has %d records, and had %d at first", now, before)
		}
		return nil
	})
}
