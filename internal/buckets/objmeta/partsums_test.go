package objmeta

import (
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/checksum"
)

func TestPartSumsAreKeptOnlyIfTheyFit(t *testing.T) {
	const sum, most = "AQIDBA==", maxPartSums / 4
	keep := func(n int) *Attributes {
		a := &Attributes{Content: Content{Algorithm: checksum.CRC32, Sum: sum, Joined: "etag"}}
		a.KeepPartSums(slices.Repeat([]checksum.Part{{Sum: sum}}, n))
		return a
	}
	a := keep(most)
	if a.PartSum(most) != sum || a.PartSum(most+1) != "" || keep(most+1).PartSum(1) != "" {
		t.Errorf("the checksums of exactly %d parts must fit", most)
	}
	a.ContentDisposition = strings.Repeat("a", foci.MaxMetaLen-metaReserve-maxPartSums)
	meta, err := a.Encode()
	if got := Decode(meta); err != nil || got.PartSums != nil || got.ContentDisposition != a.ContentDisposition {
		t.Errorf("the part checksums must give way to large headers: %v", err)
	}
}
