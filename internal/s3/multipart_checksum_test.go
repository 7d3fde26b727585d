package s3

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func checksumOf(a checksum.Algorithm, content string) string {
	h := a.New()
	h.Write([]byte(content))
	return base64.StdEncoding.EncodeToString(h.Sum(nil))
}

// The upload is created without a checksum algorithm, and only the completion has a checksum.
func TestChecksumOfACompletion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("whole-sums")
		first := strings.Repeat("x", minPart)
		d.store("/whole-sums/source", first)
		composite := func(last string) string {
			return checksum.SHA1.Composite([]checksum.Part{{Sum: checksumOf(checksum.SHA1, first)}, {Sum: checksumOf(checksum.SHA1, last)}})
		}
		for name, c := range map[string]struct {
			algorithm    checksum.Algorithm
			right, wrong string
		}{
			"default":   {checksum.CRC64NVME, checksumOf(checksum.CRC64NVME, first+"right"), checksumOf(checksum.CRC64NVME, first+"wrong")},
			"other":     {checksum.CRC32, checksumOf(checksum.CRC32, first+"right"), checksumOf(checksum.CRC32, first+"wrong")},
			"composite": {checksum.SHA1, composite("right"), composite("wrong")},
		} {
			target := "/whole-sums/" + name
			id := d.begun(target)
			d.want(d.do("PUT", target+"?partNumber=1&uploadId="+id, "", "X-Amz-Copy-Source: /whole-sums/source"), 200, "")
			copied := "<Part><PartNumber>1</PartNumber><ETag>" + d.do("HEAD", "/whole-sums/source", "").header.Get("ETag") + "</ETag></Part>"
			body := complete(copied, d.part(target, id, 2, "right"))
			finish := func(sum string) answer {
				return d.do("POST", target+"?uploadId="+id, body, c.algorithm.Header()+": "+sum)
			}
			d.want(finish(c.wrong), 400, "BadDigest")
			d.want(d.do("HEAD", target, ""), 404, "")
			d.want(finish(c.right), 200, "<ETag>")
			d.want(finish(c.right), 200, "<ETag>")
			if c.algorithm == checksum.Default {
				d.want(finish(c.wrong), 400, "BadDigest")
			}
		}
	})
}
