package foci_test

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

var update = flag.Bool("update", false, "write docs/reference/limits.md")

// TestLimitsPage compares docs/reference/limits.md with the limits.
func TestLimitsPage(t *testing.T) {
	const path = "docs/reference/limits.md"
	var b strings.Builder
	b.WriteString(`# Limits

They are part of the protocol, the same on all nodes. What is over one fails with *too large* or *invalid*, and nothing is stored.
` + "`go test . -run LimitsPage -update`" + ` writes this page.

| what | limit |
|---|---|
`)
	for _, row := range [][2]string{
		{"name of a bucket", fmt.Sprintf("%d to %d bytes", foci.MinBucketLen, foci.MaxBucketLen)},
		{"key", fmt.Sprintf("%d bytes of UTF-8", foci.MaxKeyLen)},
		{"content of one put or append", fmt.Sprintf("%d TiB: content over %d MiB is cut into at most %d chunks", foci.MaxChunks*foci.MaxPayload>>40, foci.MaxPayload>>20, foci.MaxChunks)},
		{"parts of an object that is uploaded in parts", fmt.Sprint(foci.MaxParts)},
		{"metadata of an object", fmt.Sprintf("%d KiB", foci.MaxMetaLen>>10)},
		{"appends to an object since its last put", fmt.Sprint(foci.MaxAppends)},
		{"groups (replicas) of a bucket", fmt.Sprint(foci.MaxGroups)},
		{"nodes of a cluster", fmt.Sprint(foci.MaxNodes)},
		{"backends of a cluster", fmt.Sprint(foci.MaxBackends)},
		{"addresses of a node", fmt.Sprint(foci.MaxAddrs)},
		{"clock of a writer ahead of the nodes", fmt.Sprint(foci.MaxClockAhead)},
	} {
		fmt.Fprintf(&b, "| %s | %s |\n", row[0], row[1])
	}
	b.WriteString("\nThe practical number of nodes is much lower than the limit; see [Scale](../concepts/scale.md).\n\nObjects in a bucket, and buckets, have no limit of their own; `foci bucket create` makes at most 100,000. What one client may hold of a node's\nmemory and connections is an eighth: `foci mesh` shows it.\n")
	b.WriteString("\nAn administrator can give a bucket a quota of bytes and objects. Noncurrent versions and unfinished uploads count towards it, and deletes are\nnever refused. A bucket can exceed its quota by a few seconds of writes; see [ADR 0085](../adr/0085-bucket-settings.md).\n")
	b.WriteString("\nThe S3 gateway has further [limits on requests](s3.md#limits) and [on memory and queues](s3.md#overload).\n")
	if *update {
		if err := os.WriteFile(path, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != b.String() {
		t.Errorf("%s is out of date (%v): go test . -run LimitsPage -update", path, err)
	}
}
