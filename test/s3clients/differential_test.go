package s3clients

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestDifferential sends the same random requests to Foci and to MinIO. It fails for every difference
// between the responses that the list of deviations does not explain, and for every deviation that does
// not occur. FOCI_DIFF_SEED, FOCI_DIFF_SEEDS and FOCI_DIFF_STEPS select another run.
//
// The seeds take turns. Unless FOCI_FULL or one of those variables is set, the test ends as soon as it has
// reached every operation, and every deviation that is not marked rare.
func TestDifferential(t *testing.T) {
	t.Parallel()
	addr, minioPair := startMinIO(t)
	fociAddr, fociPair := ownCluster(t)
	first, seeds, steps := envNumber(t, "FOCI_DIFF_SEED", 1), envNumber(t, "FOCI_DIFF_SEEDS", 7), envNumber(t, "FOCI_DIFF_STEPS", 500)
	found := &findings{used: map[*deviation]bool{}, succeeded: map[string]int{}, examples: map[string][]string{}}
	var all []*comparison
	for seed := first; seed < first+seeds; seed++ {
		server := func(addr string, k keys) *s3Server {
			return &s3Server{t: t, addr: addr, pair: k, values: map[string]string{}, symbols: map[string]string{}}
		}
		c := &comparison{foci: server(fociAddr, fociPair), minio: server(addr, minioPair), seed: seed, markers: map[string]bool{}, began: map[string]string{}, found: found}
		c.begin()
		all = append(all, c)
	}
	custom := os.Getenv("FOCI_DIFF_SEED")+os.Getenv("FOCI_DIFF_SEEDS")+os.Getenv("FOCI_DIFF_STEPS") != ""
	endsEarly := testmain.Size(!custom, false)
	for step := range steps {
		if endsEarly && len(found.gaps()) == 0 {
			t.Logf("%d steps of each seed have reached every case", step)
			break
		}
		for _, c := range all {
			c.advance()
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(found.examples)) {
		examples := found.examples[kind]
		t.Errorf("%s (%d times)\n%s", kind, len(examples), strings.Join(examples[:min(2, len(examples))], "\n"))
	}
	if custom {
		return
	}
	t.Log("requests that both servers accepted:", found.succeeded)
	for _, gap := range found.gaps() {
		t.Error(gap)
	}
}

// findings collects the differences of all seeds.
type findings struct {
	used map[*deviation]bool
	// succeeded counts the requests that both servers accepted, by operation.
	succeeded map[string]int
	// examples holds the unexplained differences by their kind.
	examples map[string][]string
}

// gaps describes the operations and deviations that the requests have not reached.
func (f *findings) gaps() (gaps []string) {
	for op := range strings.SplitSeq("PutObject|PutObjectRetention|PutObjectLegalHold|CopyObject|DeleteObject|DeleteObjects|PutObjectTagging|GetObjectAttributes|"+reads+"|"+listings+"|"+uploadCalls, "|") {
		if n := f.succeeded[op]; n < 5 { // Failures and removed keys must not crowd out the comparison of results.
			gaps = append(gaps, fmt.Sprintf("%s succeeded only %d times", op, n))
		}
	}
	for i := range deviations {
		if d := &deviations[i]; !f.used[d] && !d.rare {
			gaps = append(gaps, fmt.Sprintf("this deviation did not occur, so remove it: %s, %s: %s", d.ops, d.field, d.reason))
		}
	}
	return gaps
}

// comparison is the run of one seed. Both servers hold the same objects before each step: if a write
// leaves a key in different states, the key is removed from both servers. A difference therefore shows
// at the request that causes it.
type comparison struct {
	foci, minio *s3Server
	g           *generator
	seed, step  int
	versioning  string // versioning is the state of the generator's bucket.
	// hadNoObject holds the keys of a versioned bucket that had no current object before the current
	// step deleted them.
	hadNoObject map[string]bool
	// sourceEncryption is the encryption of the source of the current step's copy.
	sourceEncryption string
	// markers holds the IDs of the delete markers that MinIO has created.
	markers map[string]bool
	// began holds the state of versioning at the creation of each upload.
	began map[string]string
	found *findings
}

// begin creates an unversioned bucket, a versioned bucket, a bucket whose versioning changes, or a bucket with
// object lock, depending on the seed. The first seed of every six also sends each invalid request once.
func (c *comparison) begin() {
	bucket := fmt.Sprint("differential-", c.seed)
	g := &generator{Rand: rand.New(rand.NewPCG(uint64(c.seed), 0)), bucket: bucket, other: bucket + "-other", versions: map[string][]string{}, suspends: c.seed%3 == 0}
	for _, i := range g.Perm(len(differentialKeys))[:8] {
		g.keys = append(g.keys, differentialKeys[i])
	}
	if c.g = g; c.seed%7 == 0 {
		c.beginLocks()
		return
	}
	c.do(newRequest("CreateBucket", "PUT", g.bucket, ""))
	c.do(newRequest("CreateBucket", "PUT", g.other, ""))
	c.do(c.fixedSource())
	if c.seed%3 == 2 {
		c.do(versioning(g.bucket, "Enabled"))
	}
	if c.seed%6 == 1 {
		for range 2 {
			c.do(newRequest("CreateMultipartUpload", "POST", g.bucket, "upload", "uploads"))
		}
		for _, r := range g.invalidRequests() {
			c.do(r)
		}
	}
}

// advance sends the next random request.
func (c *comparison) advance() {
	if c.g.locks {
		c.do(c.g.lockCall())
		return
	}
	c.do(c.g.next())
}

// fixedSource writes an object that always exists.
func (c *comparison) fixedSource() *request {
	r := newRequest("PutObject", "PUT", c.g.other, "source")
	r.body = "the source"
	return r
}

// do sends one request to both servers. After a write, it also compares the objects that were written.
func (c *comparison) do(r *request) {
	c.step++
	if r.method != "GET" && r.method != "HEAD" {
		c.g.nextPage = nil // MinIO restarts a key whose marked version has been deleted.
		c.noteState(r)
	}
	x := c.exchange(r, r)
	c.compare(x)
	if x.foci.ok() && x.minio.ok() {
		c.found.succeeded[r.op]++
		c.learn(x)
	}
	if r.method == "GET" || r.method == "HEAD" || !x.foci.ok() && !x.minio.ok() {
		return
	}
	for _, key := range c.written(r) {
		if x.foci.ok() != x.minio.ok() || !c.sameState(r, key) {
			c.wipe(r.bucket, key)
		}
	}
}

// noteState sets hadNoObject and sourceEncryption before a write.
func (c *comparison) noteState(r *request) {
	if r.op == "CopyObject" || r.op == "UploadPartCopy" {
		c.sourceEncryption = c.minio.exchange(r.subject, c.step)["x-amz-server-side-encryption"]
	}
	c.hadNoObject = map[string]bool{}
	if !strings.HasPrefix(r.op, "DeleteObject") || r.bucket != c.g.bucket || c.versioning == "" {
		return
	}
	for _, key := range c.written(r) {
		if !r.query.Has("versionId") && !strings.Contains(r.body, ">"+escapeXML(key)+"</Key><VersionId>") {
			c.hadNoObject[key] = !c.minio.exchange(newRequest("HeadObject", "HEAD", r.bucket, key), c.step).ok()
		}
	}
}

func (c *comparison) exchange(r, cause *request) *exchange {
	return &exchange{request: r, cause: cause, run: c, foci: c.foci.exchange(r, c.step), minio: c.minio.exchange(r, c.step)}
}

// written returns the keys that a write may have changed.
func (c *comparison) written(r *request) []string {
	if r.key != "" {
		return []string{r.key}
	}
	keys := slices.Sorted(slices.Values(c.g.keys))
	slices.Reverse(keys) // The listing of a key includes the longer keys, so those are compared first.
	return slices.DeleteFunc(keys, func(key string) bool { return !strings.Contains(r.body, "<Object><Key>"+escapeXML(key)+"</Key>") })
}

// sameState compares the state of a key after a write.
func (c *comparison) sameState(write *request, key string) bool {
	if strings.Contains(write.op, "Upload") && write.op != "CompleteMultipartUpload" {
		return true
	}
	head := newRequest("HeadObject", "HEAD", write.bucket, key)
	head.header.Set("X-Amz-Checksum-Mode", "ENABLED")
	if write.method == "PUT" && write.query.Has("versionId") {
		head.query.Set("versionId", write.query.Get("versionId"))
	}
	same := c.compare(c.exchange(head, write))
	if write.bucket == c.g.bucket && c.versioning != "" {
		same = c.compare(c.exchange(newRequest("ListObjectVersions", "GET", write.bucket, "", "versions", "prefix="+key), write)) && same
	}
	return same
}

func (c *comparison) wipe(bucket, key string) {
	if c.g.locks {
		c.g.retire(key, c.step)
		return
	}
	for _, s := range []*s3Server{c.foci, c.minio} {
		s.wipe(bucket, key)
		if bucket == c.g.other && key == "source" {
			s.send(c.fixedSource())
		}
	}
	if bucket == c.g.bucket {
		delete(c.g.versions, key)
		c.g.uploads = slices.DeleteFunc(c.g.uploads, func(u *openUpload) bool { return u.key == key })
	}
}

// learn tells the generator what a successful request has created.
func (c *comparison) learn(x *exchange) {
	g, r, res := c.g, x.request, x.foci
	if id := res["x-amz-version-id"]; r.bucket == g.bucket && id == fmt.Sprintf("{v%d}", c.step) && id == x.minio["x-amz-version-id"] {
		g.versions[r.key] = append(g.versions[r.key], id)
	}
	at := slices.IndexFunc(g.uploads, func(u *openUpload) bool { return u.id == r.query.Get("uploadId") })
	switch r.op {
	case "DeleteObject":
		if x.minio["x-amz-delete-marker"] == "true" {
			c.markers[x.minio["x-amz-version-id"]] = true
		}
	case "PutBucketVersioning":
		c.versioning = regexp.MustCompile("Enabled|Suspended").FindString(r.body)
	case "CreateMultipartUpload":
		c.began[res["/UploadId"]] = c.versioning
		g.uploads = append(g.uploads, &openUpload{key: r.key, id: res["/UploadId"], algorithm: r.header.Get("X-Amz-Checksum-Algorithm"), parts: map[string]string{}})
	case "UploadPart", "UploadPartCopy":
		u, number := g.uploads[at], r.query.Get("partNumber")
		sum := ""
		if u.algorithm != "" {
			sum = fmt.Sprintf("<Checksum%s>%s</Checksum%[1]s>", u.algorithm, r.header.Get("X-Amz-Checksum-"+u.algorithm))
		}
		u.parts[number] = fmt.Sprintf("<Part><PartNumber>%s</PartNumber><ETag>%s</ETag>%s</Part>", number, cmp.Or(res["etag"], res["/ETag"]), sum)
		if res["/ETag"] != x.minio["/ETag"] {
			c.wipe(r.bucket, r.key)
		}
	case "CompleteMultipartUpload", "AbortMultipartUpload":
		if at >= 0 {
			g.uploads = slices.Delete(g.uploads, at, at+1)
		}
	case "ListObjects", "ListObjectsV2", "ListObjectVersions":
		if res["/IsTruncated"] == "true" && x.minio["/IsTruncated"] == "true" && res["entries"] == x.minio["entries"] {
			g.nextPage = nextPage(r, res)
		}
	}
}

// nextPage returns the request for the page after a truncated listing.
func nextPage(r *request, res response) *request {
	next := newRequest(r.op, r.method, r.bucket, "")
	next.query = maps.Clone(r.query)
	for field, parameter := range map[string]string{
		"/NextMarker": "marker", "/NextContinuationToken": "continuation-token", "/NextKeyMarker": "key-marker", "/NextVersionIdMarker": "version-id-marker",
	} {
		value := res[field]
		if r.query.Has("encoding-type") {
			value, _ = url.QueryUnescape(value) // A wrong encoding shows as a difference of the listing.
		}
		if next.query.Del(parameter); value != "" {
			next.query.Set(parameter, value)
		}
	}
	return next
}

// exchange is a request with both responses.
type exchange struct {
	*request
	// cause is the write whose result the request examines, or else the request itself.
	cause       *request
	run         *comparison
	foci, minio response
}

// absent stands for a header or an element that a response does not have.
const absent = "(absent)"

func (r response) get(field string) string {
	if value, ok := r[field]; ok {
		return value
	}
	return absent
}

// compare records the differences between the responses. It reports whether the servers still hold the
// same state. If the status or the entries of a listing differ, the other fields are not compared.
func (c *comparison) compare(x *exchange) (same bool) {
	all := maps.Clone(x.foci)
	maps.Copy(all, x.minio)
	fields := slices.Sorted(maps.Keys(all))
	for _, field := range []string{"entries", "status"} {
		if x.foci[field] != x.minio[field] {
			fields = []string{field}
		}
	}
	same = true
	for _, field := range fields {
		foci, minio := x.foci.get(field), x.minio.get(field)
		if foci == minio {
			continue
		}
		if d := findDeviation(x, field); d != nil {
			c.found.used[d], same = true, same && !d.diverges
			continue
		}
		same = false
		kind := fmt.Sprintf("%s: %s differs", x.name(), indexes.ReplaceAllString(field, ""))
		if field == "status" {
			kind += fmt.Sprintf(": %s, %s", foci, minio)
		}
		c.found.examples[kind] = append(c.found.examples[kind],
			fmt.Sprintf("Foci %.200q, MinIO %.200q; seed %d, step %d, versioning %q, status %s: %.400s", foci, minio, c.seed, c.step, c.versioning, x.foci["status"], x.cause))
	}
	return same
}

// name returns the operation, such as "GetObject" or "HeadObject after PutObject".
func (x *exchange) name() string {
	if x.cause != x.request {
		return x.op + " after " + x.cause.op
	}
	return x.op
}

// deviation explains one kind of difference. Its patterns are regular expressions. ops, field, foci and
// minio must match completely, and sent must match a part of the request.
type deviation struct {
	// ops matches the operation. For a read that examines the result of a write, ops may also match the
	// form "HeadObject after PutObject", and sent is then applied to the write.
	ops string
	// field matches a key of [response] without the indexes.
	field string
	// foci and minio match the values of the field.
	foci, minio string
	sent        string
	// when is a further condition, or nil.
	when func(x *exchange, field string) bool
	// diverges reports whether the servers hold different objects afterwards.
	diverges bool
	// rare reports whether the difference may occur only in runs with more seeds.
	rare bool
	// reason says what AWS does.
	reason string
}

// patterns caches the compiled form of each pattern. Parallel tests share the cache.
var patterns sync.Map

func contains(pattern, text string) bool {
	compiled, ok := patterns.Load(pattern)
	if !ok {
		compiled = regexp.MustCompile("(?s)" + pattern)
		patterns.Store(pattern, compiled)
	}
	return compiled.(*regexp.Regexp).MatchString(text)
}

func matches(pattern, text string) bool { return contains("^(?:"+pattern+")$", text) }

func findDeviation(x *exchange, field string) *deviation {
	for i := range deviations {
		d, sent := &deviations[i], x.request
		if !matches(d.ops, x.op) {
			if sent = x.cause; !matches(d.ops, x.name()) {
				continue
			}
		}
		if matches(d.field, indexes.ReplaceAllString(field, "")) && matches(d.foci, x.foci.get(field)) && matches(d.minio, x.minio.get(field)) &&
			contains(d.sent, sent.String()) && (d.when == nil || d.when(x, field)) {
			return d
		}
	}
	return nil
}
