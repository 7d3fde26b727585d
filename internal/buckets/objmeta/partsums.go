package objmeta

import (
	"encoding/base64"

	"github.com/foci-store/foci/internal/s3proto/checksum"
)

// maxPartSums limits the total size of the stored checksums of an object's parts, in bytes. Listings
// read the metadata of every object, so the metadata must stay small.
const maxPartSums = 2 << 10

// KeepPartSums stores the checksums of the parts, if all are known and they fit.
func (c *Content) KeepPartSums(parts []checksum.Part) {
	var all []byte
	for _, p := range parts {
		sum, err := base64.StdEncoding.DecodeString(p.Sum)
		if err != nil || len(sum) == 0 || len(all)+len(sum) > maxPartSums {
			return
		}
		all = append(all, sum...)
	}
	c.PartSums = all
}

// PartSum returns the checksum of a part in base64, or "" if it is unknown. The first part has number 1.
func (c *Content) PartSum(number int) string {
	if number < 1 || c.Joined == "" || c.Sum == "" {
		return ""
	}
	size := c.Algorithm.New().Size()
	if number*size > len(c.PartSums) {
		return ""
	}
	return base64.StdEncoding.EncodeToString(c.PartSums[(number-1)*size : number*size])
}
