package upgrade

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

const (
	bucket   = "stored"
	large    = foci.MaxPayload + 4321 // stored in two chunks
	metadata = "opaque \x01\xff metadata"
	notFound = 3 // exit status
)

// data is what a release has stored, and how the release itself described it.
type data struct {
	has       features
	content   map[string][]byte // by bucket/key; nil for a removed object
	seen      map[string]string // see observe
	part      []byte            // text of the first part of an upload that the Go client left open
	fences    [2]string         // of two holders of a lock, in order
	gateway   *gatewayData
	protected *protectedData
}

// random returns content that depends only on its size. The archives hold such content, so never change the result.
//
// The content repeats, which keeps the archives small. The period is prime, so a test still detects two swapped blocks or
// chunks.
func random(size int) []byte {
	const period = 1021
	b := make([]byte, period)
	_, _ = rand.NewChaCha8([32]byte{byte(size), byte(size >> 8)}).Read(b) // never fails
	return bytes.Repeat(b, size/period+1)[:size:size]
}

func digest(b []byte) string {
	return fmt.Sprintf("%d bytes, XXH3 %x", len(b), xxh3.Hash128(b).Bytes())
}

// store stores objects of every kind, users, locks and file systems, and leaves uploads open.
func store(c *cluster, binary string) *data {
	d := &data{has: everything, content: map[string][]byte{}}
	// change runs put, append or rm, updates the expected content and returns the new version.
	change := func(op, key string, size int, flags ...string) string {
		name := key
		if !strings.HasPrefix(key, "papers/") {
			name = bucket + "/" + key
		}
		out := c.run(binary, random(size), append([]string{op, name, "--json"}, flags...)...)
		switch op {
		case "put":
			d.content[name] = random(size)
		case "append":
			d.content[name] = slices.Concat(d.content[name], random(size))
		case "rm":
			d.content[name] = nil
		}
		return lines[struct{ Version string }](c.t, out)[0].Version
	}
	for key, steps := range map[string][]step{
		"empty":         {{"put", 0}},
		"folder/ü &?.x": {{"put", 200_000}},
		"replaced":      {{"put", 10}, {"append", 11}, {"put", 12}, {"put", 13}},
		"large":         {{"put", large}, {"put", large + 1}, {"append", 14}},
		"log":           {{"append", 15}, {"append", large}, {"append", 16}},
		"removed":       {{"put", large + 2}, {"rm", 0}},
		"recreated":     {{"put", 17}, {"rm", 0}, {"put", 18}},
	} {
		for _, s := range steps {
			change(s.op, key, s.size)
		}
	}
	d.part = c.program(binary, random(large), "write", bucket, metadata)
	d.content[bucket+"/go-metadata"] = []byte("content")
	first := change("put", "voided", 20)
	change("put", "voided", 21)
	change("rm", "voided", 0, "--version", change("put", "voided", 22))
	change("rm", "voided", 0, "--version", first)
	d.content[bucket+"/voided"] = random(21)
	change("put", "described", 30, "--content-type", "text/html", "--meta", "author=ada")
	change("put", "swapped", 32, "--if-version", change("put", "swapped", 31, "--if-absent"))
	d.fences = [2]string{c.lock(binary), c.lock(binary)}
	change("put", "fenced", 33, "--fence", d.fences[1])
	c.run(binary, nil, "bucket", "create", "papers", c.twoReplicas(), "--versions", "5")
	change("put", "papers/draft", 34)
	change("put", "papers/draft", 35)
	d.gateway = storeByS3(c, binary)
	d.protected = storeProtected(c, binary, d.gateway)
	d.seen = d.observe(c, binary, sampled)
	return d
}

// step is a command that changes an object, and the size of its input.
type step struct {
	op   string
	size int
}

// lock takes and releases a lock, and returns its fence, NAME:TOKEN.
func (c *cluster) lock(binary string) string {
	return strings.TrimSpace(string(c.run(binary, nil, "lock", "locks/job", "--", "printenv", "FOCI_FENCE")))
}

// described has the fields of stat, ls and history that must survive an upgrade.
type described struct {
	Key, Version, Base, Op, Voids string
	Size, Appends                 int
	Void                          bool
}

// sampled lists objects that together have appends, chunks, a deleted version and a removal.
var sampled = []string{bucket + "/log", bucket + "/voided", bucket + "/removed"}

// observe checks the current content of all objects, and returns what the clients report of them:
// listing, status, history, and the content as of each version.
//
// A command costs far more than its requests, so one session reads all objects, and the given build's commands read
// only the objects in sample. The archive of 0.1.0 has only results of commands, so its commands read all objects.
//
// The archives hold earlier results of observe. You can add entries, but keep the key and the text of each existing entry.
func (d *data) observe(c *cluster, binary string, sample []string) map[string]string {
	c.t.Helper()
	seen := map[string]string{}
	describe := func(args ...string) []described {
		all := lines[described](c.t, c.run(binary, nil, append(args, "--json")...))
		seen[strings.Join(args, " ")] = fmt.Sprintf("%+v", all)
		return all
	}
	if d.has >= protocol2 {
		d.observeBySession(c, seen)
	}
	describe("ls", "-r", bucket)
	for name, want := range d.content {
		if !d.readsByCommand(name, sample) {
			continue
		}
		got := c.try(binary, nil, "get", name)
		if want == nil && got.status != notFound || want != nil && (got.status != 0 || !bytes.Equal(got.stdout, want)) {
			c.t.Errorf("get %s: status %d, %s, want %s\n%s", name, got.status, digest(got.stdout), digest(want), got.stderr)
		}
		if want != nil {
			describe("stat", name)
		}
		for _, h := range describe("history", name) {
			if h.Op == "put" && !h.Void || h.Op == "append" {
				seen["get "+name+" --version "+h.Version] = digest(c.run(binary, nil, "get", name, "--version", h.Version))
			}
		}
	}
	if d.has >= s3 {
		type meta struct {
			ContentType string `json:"content_type"`
			Metadata    map[string]string
		}
		got := lines[meta](c.t, c.run(binary, nil, "stat", bucket+"/described", "--json"))[0]
		if got.ContentType != "text/html" || got.Metadata["author"] != "ada" {
			c.t.Errorf("the metadata is %+v", got)
		}
		seen["user ls"] = fmt.Sprint(lines[struct{ Name, Rights string }](c.t, c.run(binary, nil, "user", "ls", "--json")))
		d.gateway.observe(c, seen)
	}
	return seen
}

// readsByCommand reports whether observe reads an object with commands.
func (d *data) readsByCommand(name string, sample []string) bool {
	return d.has < protocol2 || slices.Contains(sample, name)
}

// observeBySession is the part of observe that uses this tree's Go client.
func (d *data) observeBySession(c *cluster, seen map[string]string) {
	s, done := c.session()
	defer done()
	for name, want := range d.content {
		n, err := foci.ParseName(name)
		must(c.t, err)
		got, info, err := c.get(s, n, client.GetOptions{})
		if want == nil && !errors.Is(err, foci.NotFound) || want != nil && (err != nil || !bytes.Equal(got, want)) {
			c.t.Errorf("Get %s: %s (%v), want %s", name, digest(got), err, digest(want))
		}
		seen["Get "+name] = fmt.Sprint(info.Version, info.Base, info.Size, info.Appends)
		for h, err := range s.History(c.t.Context(), n) {
			must(c.t, err)
			seen["History "+name] += fmt.Sprintln(h.Version, h.Op, h.Size, h.Voids, h.Void)
			if h.Op == client.OpPut && !h.Void || h.Op == client.OpAppend {
				got, _, err := c.get(s, n, client.GetOptions{Version: h.Version})
				must(c.t, err)
				seen[fmt.Sprint("Get ", name, " as of ", h.Version)] = digest(got)
			}
		}
	}
}

// get reads a whole object.
func (c *cluster) get(s *client.Session, n foci.Name, o client.GetOptions) ([]byte, client.Info, error) {
	r, err := s.Get(c.t.Context(), n, o)
	if err != nil {
		return nil, client.Info{}, err
	}
	info := r.Info
	content := make([]byte, info.Size)
	_, err = io.ReadFull(r, content)
	return content, info, errors.Join(err, r.Close())
}

// compare fails unless a client sees what the release saw after storing the data.
func (d *data) compare(c *cluster, binary string) {
	c.t.Helper()
	d.compareSample(c, binary, sampled)
}

// compareBySession is like compare, but passes no sample for the commands to read. Use compareBySession where another
// comparison covers the build's commands with the same data.
func (d *data) compareBySession(c *cluster, binary string) {
	c.t.Helper()
	d.compareSample(c, binary, nil)
}

// objectCommand matches the entries that observe adds for a command that reads one object, and captures the object's name.
var objectCommand = regexp.MustCompile(`^(?:get|stat|history) (\S+)`)

func (d *data) compareSample(c *cluster, binary string, sample []string) {
	c.t.Helper()
	got := d.observe(c, binary, sample)
	for _, what := range slices.Sorted(maps.Keys(d.seen)) {
		if m := objectCommand.FindStringSubmatch(what); m != nil && !d.readsByCommand(m[1], sample) {
			continue
		}
		if got[what] != d.seen[what] {
			c.t.Errorf("%s:\n got %s\nwant %s", what, got[what], d.seen[what])
		}
	}
	if d.has >= protection {
		d.protected.compare(c, binary, len(sample) > 0)
	}
	s, done := c.session()
	defer done()
	info, err := s.Stat(c.t.Context(), foci.Name{Bucket: bucket, Key: "go-metadata"})
	if err != nil || string(info.Meta) != metadata {
		c.t.Errorf("the metadata is %q (%v), want %q", info.Meta, err, metadata)
	}
}

// session connects this tree's Go client.
func (c *cluster) session() (s *client.Session, done func()) {
	cl, err := client.Dial(c.t.Context(), client.Config{Remotes: c.Remotes(), Credential: c.credential})
	must(c.t, err)
	return cl.Session(client.SessionOptions{}), func() { _ = cl.Close() }
}

// read reads an object, or one of its versions.
func (c *cluster) read(s *client.Session, name, versionID string) []byte {
	c.t.Helper()
	n, err := foci.ParseName(name)
	must(c.t, err)
	content, _, err := c.get(s, n, client.GetOptions{VersionID: client.VersionID(versionID)})
	must(c.t, err)
	return content
}

// resume continues the work that the release began: it appends, completes the open uploads, and
// takes the lock again.
func (d *data) resume(c *cluster, binary string) {
	s, done := c.session()
	defer done()
	reads := func(key string, want ...[]byte) {
		if got := c.read(s, bucket+"/"+key, ""); !bytes.Equal(got, slices.Concat(want...)) {
			c.t.Errorf("%s has %s, want %s", key, digest(got), digest(slices.Concat(want...)))
		}
	}
	c.run(binary, random(40), "append", bucket+"/log")
	reads("log", d.content[bucket+"/log"], random(40))
	if d.has >= protocol2 && !c.restored {
		d.completeUpload(c, random(41))
		reads("go-upload", random(large), random(41))
	}
	if d.has < s3 {
		return
	}
	if o := c.try(binary, nil, "put", bucket+"/fenced", "--fence", d.fences[0]); o.status == 0 {
		c.t.Errorf("a put with the fence %s succeeded after one with %s", d.fences[0], d.fences[1])
	}
	reads("fenced", d.content[bucket+"/fenced"])
	fence := c.lock(binary)
	if c.token(fence) <= c.token(d.fences[1]) {
		c.t.Errorf("the fence %s follows %s", fence, d.fences[1])
	}
	c.run(binary, random(42), "put", bucket+"/fenced", "--fence", fence)
	reads("fenced", random(42))
	d.gateway.completeUpload(c)
	if d.has >= protection {
		d.protected.resume(c, binary)
	}
}

func (c *cluster) token(fence string) uint64 {
	n, err := strconv.ParseUint(fence[strings.LastIndex(fence, ":")+1:], 10, 64)
	must(c.t, err)
	return n
}

// completeUpload adds a second part to the upload that the release's Go client left open.
func (d *data) completeUpload(c *cluster, content []byte) {
	s, done := c.session()
	defer done()
	var first client.Part
	must(c.t, first.UnmarshalText(d.part))
	upload, err := s.Upload(foci.Name{Bucket: bucket, Key: "go-upload"})
	must(c.t, err)
	second, err := upload.Part(c.t.Context(), 2, bytes.NewReader(content), int64(len(content)))
	must(c.t, err)
	_, err = upload.Complete(c.t.Context(), []client.Part{first, second}, client.PutOptions{})
	must(c.t, err)
}
