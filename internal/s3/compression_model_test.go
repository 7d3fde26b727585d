package s3

import (
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcontent"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// The keys of the model. The ETag of an object under opaquePrefix does not derive from the content alone, so it is not compared.
const (
	opaquePrefix = "opaque/"
	appendedKey  = opaquePrefix + "appended"
	customerKey  = opaquePrefix + "customer"
	sourceKey    = "data/source" // The object under sourceKey never changes.
	sourceSize   = minPart + 1<<20
	withChecksum = "X-Amz-Checksum-Mode: ENABLED"
)

var (
	changingKeys = []string{"data/a", "data/b", "data/c"}
	// sizeBoundaries holds the smallest compressed size, and the sizes of a block, an inline payload and a chunk.
	sizeBoundaries = []int{4 << 10, 64 << 10, 256 << 10, foci.MaxPayload}

	varyingElements = regexp.MustCompile(`<(LastModified|Initiated|RequestId|HostId|UploadId|Message)>[^<]*|\?>\s*`)
	eTags           = regexp.MustCompile(`<ETag>[^<]*|Etag: .*`)
)

// twinBucket is one of the two buckets that get the same requests.
type twinBucket struct {
	name, other string
	upload      string   // upload is the ID of the open multipart upload.
	versions    []string // versions holds the version IDs in the order of their creation.
}

// compressionModel compares a compressing bucket with a plain bucket, which serves as the model.
type compressionModel struct {
	*door
	rng               *rand.Rand
	plain, compressed twinBucket
	versionKeys       []string // versionKeys holds the key of each version in twinBucket.versions.
	customer          customer
	settingChanges    int
	uploads           int
	isCoded           bool
}

// TestCompressionModel sends the same random requests to a plain bucket and a compressing bucket, and compares all responses.
// Each round makes every kind of request. FOCI_FULL=1 adds rounds.
func TestCompressionModel(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m := &compressionModel{
			door: newDoorOn(t, startCluster(t, 3), behindTLSProxy),
			rng:  rand.New(rand.NewPCG(1, 2)), customer: newCustomer(),
			plain: twinBucket{name: "model-plain", other: "model-dense"}, compressed: twinBucket{name: "model-dense", other: "model-plain"},
		}
		m.bucket(m.plain.name)
		m.bucket(m.compressed.name)
		m.changeSetting()
		m.want(m.same("PUT", sourceKey, string(testcontent.Mixed(sourceSize, 1))), 200, "")

		rounds := testmain.Size(4, 60)
		for round := range rounds {
			steps := []func(){m.put, m.put, m.putCustomer, m.upload, m.copy, m.copy, m.tag, m.list}
			if round == rounds/2 {
				m.versioning(m.plain.name, s3xml.Enabled)
				m.versioning(m.compressed.name, s3xml.Enabled)
			}
			if round < rounds/2 {
				steps = append(steps, m.append)
			} else {
				steps = append(steps, m.remove, m.deleteVersion)
			}
			if round > 0 {
				steps = append(steps, m.changeSetting)
			}
			if round%2 == 0 {
				steps = append(steps, m.convert)
			}
			m.rng.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
			for _, step := range steps {
				step()
			}
			m.read(sourceKey)
		}
		for i := range m.versionKeys {
			m.sameVersion("GET", i)
		}
		m.list()
		m.wantSmallerStoredSize()
	})
}

func oneOf[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

// compare sends a request to each bucket, and fails unless the responses agree. It returns the plain bucket's response.
func (m *compressionModel) compare(what string, send func(b *twinBucket) answer) answer {
	m.t.Helper()
	var responses []answer
	var texts []string
	for _, b := range []*twinBucket{&m.plain, &m.compressed} {
		a := send(b)
		if id := a.header.Get("X-Amz-Version-Id"); id != "" && id != "null" && !slices.Contains(b.versions, id) {
			b.versions = append(b.versions, id)
		}
		text := b.describe(a)
		if strings.Contains(what, opaquePrefix) {
			text = eTags.ReplaceAllString(text, "")
		}
		responses, texts = append(responses, a), append(texts, text)
	}
	if texts[0] != texts[1] || responses[0].status >= 500 {
		m.t.Fatalf("%s: the plain bucket responds:\n%s\nthe compressing bucket responds:\n%s\n%.500s", what, texts[0], texts[1], responses[1].body)
	}
	return responses[0]
}

// describe returns a response as text, without the times, IDs and names that differ between any two buckets.
func (b *twinBucket) describe(a answer) string {
	isXML := strings.Contains(a.header.Get("Content-Type"), "xml")
	lines := []string{strconv.Itoa(a.status)}
	for _, name := range slices.Sorted(maps.Keys(a.header)) {
		isOfRequest := name == "X-Amz-Request-Id" || name == "X-Amz-Id-2"
		isOfContent := name == "Etag" || strings.HasPrefix(name, "Content-") && !isXML
		if isOfContent || strings.HasPrefix(name, "X-Amz-") && !isOfRequest {
			lines = append(lines, name+": "+a.header.Get(name))
		}
	}
	if isXML {
		lines = append(lines, varyingElements.ReplaceAllString(a.body, ""))
	} else {
		lines = append(lines, fmt.Sprintf("%d bytes with CRC-32 %x", len(a.body), crc32.ChecksumIEEE([]byte(a.body))))
	}
	replacements := []string{b.name, "THIS", b.other, "OTHER"}
	for i, id := range b.versions {
		replacements = append(replacements, id, fmt.Sprint("VERSION", i))
	}
	return strings.NewReplacer(replacements...).Replace(strings.Join(lines, "\n"))
}

// same compares the responses to one request. The target is a key, a query, or both.
func (m *compressionModel) same(method, target, body string, headers ...string) answer {
	m.t.Helper()
	return m.sameFor(method, target, func(b *twinBucket) answer { return m.do(method, "/"+b.name+"/"+target, body, headers...) })
}

// sameFor is like compare. If the request creates a version, sameFor also records that version's key.
func (m *compressionModel) sameFor(method, target string, send func(b *twinBucket) answer) answer {
	m.t.Helper()
	a := m.compare(method+" "+target, send)
	if len(m.plain.versions) > len(m.versionKeys) {
		key, _, _ := strings.Cut(target, "?")
		m.versionKeys = append(m.versionKeys, key)
	}
	return a
}

// sameVersion compares the responses to a request for version i.
func (m *compressionModel) sameVersion(method string, i int) answer {
	m.t.Helper()
	key := m.versionKeys[i]
	var headers []string
	if key == customerKey && method == "GET" {
		headers = m.customer.key
	}
	return m.compare(fmt.Sprintf("%s version %d of %s", method, i, key), func(b *twinBucket) answer {
		return m.do(method, "/"+b.name+"/"+key+"?versionId="+b.versions[i], "", headers...)
	})
}

// content returns text, random bytes or a mix, with a size at one of the given boundaries.
func (m *compressionModel) content(boundaries []int) string {
	size := oneOf(m.rng, boundaries...) + oneOf(m.rng, -1, 0, 1, 5000)
	generate := oneOf(m.rng, testcontent.Text, testcontent.Text, testcontent.Mixed, testcontent.Random)
	return string(generate(size, m.rng.Uint64()))
}

func (m *compressionModel) encryption() []string { return slices.Clone(oneOf(m.rng, nil, nil, useS3)) }

// read compares an object's headers, attributes, content, first parts, and some ranges around the boundaries.
func (m *compressionModel) read(key string, headers ...string) {
	m.t.Helper()
	with := func(header string) []string { return append(slices.Clone(headers), header) }
	manifest := m.same("HEAD", key, "", with(withChecksum)...)
	m.same("GET", key+"?attributes", "", with("X-Amz-Object-Attributes: ETag,Checksum,ObjectParts,ObjectSize")...)
	m.same("GET", oneOf(m.rng, key, key+"?partNumber=1"), "", with(withChecksum)...)
	m.same("GET", key+"?partNumber=2", "", with(withChecksum)...)
	if manifest.status != 200 {
		return
	}
	size, err := strconv.Atoi(manifest.header.Get("Content-Length"))
	m.check(err)
	for _, boundary := range append([]int{size, m.rng.IntN(size), minPart}, sizeBoundaries...) {
		if boundary > size {
			continue
		}
		first := max(0, boundary-oneOf(m.rng, 1, 2, 70_000))
		last := first + oneOf(m.rng, 0, 1, 2, 140_000)
		m.want(m.same("GET", key, "", with(fmt.Sprintf("Range: bytes=%d-%d", first, last))...), 206, "")
	}
	m.want(m.same("GET", key, "", with("Range: bytes=-100")...), 206, "")
	m.want(m.same("GET", key, "", with(fmt.Sprintf("Range: bytes=%d-", size))...), 416, "")
}

func (m *compressionModel) put() {
	key, content := oneOf(m.rng, changingKeys...), m.content(sizeBoundaries)
	headers := append(m.encryption(), oneOf(m.rng,
		"X-Amz-Checksum-Crc32c: "+sumOf(checksum.CRC32C, content), "X-Amz-Meta-Colour: blue"))
	m.want(m.same("PUT", key, content, headers...), 200, "")
	m.read(key)
}

func (m *compressionModel) putCustomer() {
	m.want(m.same("PUT", customerKey, m.content(sizeBoundaries[:3]), m.customer.key...), 200, "")
	m.read(customerKey, m.customer.key...)
}

// upload completes a multipart upload of uploaded and copied parts.
func (m *compressionModel) upload() {
	key := oneOf(m.rng, changingKeys...)
	headers := append(m.encryption(), "X-Amz-Checksum-Algorithm: CRC32C", "X-Amz-Checksum-Type: FULL_OBJECT")
	parts := map[*twinBucket][]string{}
	for _, b := range []*twinBucket{&m.plain, &m.compressed} {
		b.upload = m.begun("/"+b.name+"/"+key, headers...)
	}
	sizes := [][]int{{300_000}, {minPart + 1, 70_000}}[m.uploads%2]
	m.uploads++
	firstCopied := m.rng.IntN(2)
	for i, size := range sizes {
		isCopied, fromOther := (i+firstCopied)%2 == 0, m.rng.IntN(2) == 0
		offset, content := m.rng.IntN(sourceSize-size), ""
		if !isCopied {
			content = string(testcontent.Text(size, m.rng.Uint64()))
		}
		m.compare(fmt.Sprintf("part %d of %s", i+1, key), func(b *twinBucket) answer {
			target := fmt.Sprintf("/%s/%s?partNumber=%d&uploadId=%s", b.name, key, i+1, b.upload)
			if !isCopied {
				a := m.want(m.do("PUT", target, content), 200, "")
				parts[b] = append(parts[b], listedPart(i+1, a))
				return a
			}
			span := fmt.Sprintf("X-Amz-Copy-Source-Range: bytes=%d-%d", offset, offset+size-1)
			a := m.want(m.do("PUT", target, "", b.copySource(sourceKey, fromOther), span), 200, "")
			eTag := parsed[s3xml.CopiedPart](m.door, a).ETag
			parts[b] = append(parts[b], fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, eTag))
			return a
		})
	}
	send := func(method string, body func(b *twinBucket) string) answer {
		return m.sameFor(method, key+"?uploadId", func(b *twinBucket) answer {
			return m.do(method, "/"+b.name+"/"+key+"?uploadId="+b.upload, body(b))
		})
	}
	m.want(send("GET", func(*twinBucket) string { return "" }), 200, "<Part>")
	m.want(send("POST", func(b *twinBucket) string { return complete(parts[b]...) }), 200, "CompleteMultipartUploadResult")
	m.read(key)
}

// copySource returns the header that names a key of this bucket, or of the other bucket, as the source of a copy.
func (b *twinBucket) copySource(key string, fromOther bool) string {
	if fromOther {
		return request.CopySourceHeader + ": /" + b.other + "/" + key
	}
	return request.CopySourceHeader + ": /" + b.name + "/" + key
}

// copy copies an object within each bucket, or in both directions between the buckets.
func (m *compressionModel) copy() {
	order := m.rng.Perm(len(changingKeys))
	from, to := oneOf(m.rng, changingKeys[order[0]], changingKeys[order[0]], sourceKey), changingKeys[order[1]]
	fromOther, headers := m.rng.IntN(2) == 0, m.encryption()
	a := m.sameFor("PUT", to+"?copy="+from, func(b *twinBucket) answer {
		a := m.do("PUT", "/"+b.name+"/"+to, "", append(slices.Clone(headers), b.copySource(from, fromOther))...)
		a.header.Del("X-Amz-Copy-Source-Version-Id") // The ID may belong to the other bucket.
		return a
	})
	if a.status != 404 { // The source may not exist.
		m.want(a, 200, "CopyObjectResult")
	}
	m.read(to)
}

// append adds to a new object through the native client, because S3 has no appends.
func (m *compressionModel) append() {
	m.want(m.same("PUT", appendedKey, m.content(sizeBoundaries[:3])), 200, "")
	for range 2 {
		tail := m.content(sizeBoundaries[:2])
		for _, bucket := range []string{m.plain.name, m.compressed.name} {
			_, err := m.s.s.Append(m.t.Context(), foci.Name{Bucket: bucket, Key: appendedKey}, strings.NewReader(tail), int64(len(tail)))
			m.check(err)
		}
	}
	m.read(appendedKey)
}

func (m *compressionModel) tag() {
	key := oneOf(m.rng, changingKeys...)
	tags := fmt.Sprintf("<Tagging><TagSet><Tag><Key>n</Key><Value>%d</Value></Tag></TagSet></Tagging>", m.rng.IntN(1000))
	m.same("PUT", key+"?tagging", tags)
	m.same("GET", key+"?tagging", "")
	m.read(key)
}

func (m *compressionModel) list() {
	for _, query := range []string{"?list-type=2&prefix=", "?versions&prefix="} {
		m.want(m.same("GET", query+"data/", ""), 200, sourceKey)
		m.want(m.same("GET", query+opaquePrefix, ""), 200, "")
	}
}

func (m *compressionModel) remove() {
	m.want(m.same("DELETE", oneOf(m.rng, changingKeys...), ""), 204, "")
}

// deleteVersion writes two versions, and deletes the newer version and a random version.
func (m *compressionModel) deleteVersion() {
	key := oneOf(m.rng, changingKeys...)
	for range 2 {
		m.want(m.same("PUT", key, m.content(sizeBoundaries[:3])), 200, "")
	}
	m.want(m.sameVersion("DELETE", len(m.versionKeys)-1), 204, "")
	m.read(key)
	m.sameVersion("DELETE", m.rng.IntN(len(m.versionKeys)))
}

func (m *compressionModel) changeSetting() {
	settings := []client.Compression{client.CompressionOn, client.CompressionAll, client.CompressionOff, client.CompressionAll}
	next := client.BucketSettings{Compression: settings[m.settingChanges%len(settings)]}
	m.settingChanges++
	m.check(m.s.s.Client().SetBucket(m.t.Context(), m.compressed.name, next))
}

// convert converts both buckets to erasure coding, or back to replication.
func (m *compressionModel) convert() {
	m.isCoded = !m.isCoded
	code, conn := client.ErasureOff, m.s.s.Client()
	if m.isCoded {
		code = "2+1"
	}
	for _, bucket := range []string{m.compressed.name, m.plain.name} {
		plan, err := bucketlayout.SetErasure(m.t.Context(), conn, bucket, code, nil, bucketlayout.GroupOptions{AcceptLowerRedundancy: true})
		m.check(err)
		if bucket == m.compressed.name {
			m.read(sourceKey) // The conversion may still be running.
		}
		m.check(bucketlayout.WaitForGroups(m.t.Context(), conn, plan, nil))
	}
}

// wantSmallerStoredSize fails unless the compressing bucket has saved at least a tenth of the source object's size.
func (m *compressionModel) wantSmallerStoredSize() {
	testwait.Until(m.t, time.Minute, "the compressing bucket stores fewer bytes", func() error {
		all, err := m.s.s.Usages(m.t.Context())
		plain, compressed := all[m.plain.name], all[m.compressed.name]
		if err == nil && (compressed.StoredBytes == 0 || compressed.StoredBytes > plain.StoredBytes-sourceSize/10) {
			return fmt.Errorf("the plain bucket has %+v, and the compressing bucket has %+v", plain, compressed)
		}
		return err
	})
}
