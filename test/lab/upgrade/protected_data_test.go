package upgrade

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// protectedData is the encrypted objects, locked versions and file systems that a release has stored.
type protectedData struct {
	sizes map[string]int    // sizes holds the size of each encrypted object.
	locks map[string]string // locks holds the output of foci retention by object name.
	trees map[string]string // trees holds the description of each file system's files.
}

// Ciphertext does not compress, so an archive uses these sizes for its largest encrypted objects and files.
const (
	twoBlocks = 65 << 10 // twoBlocks needs two authentication tags.
	oneBlock  = 5 << 10
)

// files runs the task of the test program that fills and describes a file system.
func (c *cluster) files(binary string, args ...string) string {
	c.t.Helper()
	return string(c.program(binary, nil, append([]string{"files"}, args...)...))
}

func storeProtected(c *cluster, binary string, g *gatewayData) *protectedData {
	p := &protectedData{locks: map[string]string{}, trees: map[string]string{}}
	p.sizes = map[string]int{"sealed/small": 70, "sealed/large": twoBlocks, "other/secret": 71, "locked/compliance": oneBlock}
	if c.isServer() { // A server has more replicas.
		p.sizes["sealed/large"] = oneBlock
	}
	c.run(binary, nil, "bucket", "create", "sealed", "--encrypt")
	c.run(binary, nil, "bucket", "create", "locked", "--object-lock")
	for name, size := range p.sizes {
		args := []string{"put", name}
		if !strings.HasPrefix(name, "sealed/") {
			args = append(args, "--encrypt")
		}
		c.run(binary, random(size), args...)
	}
	// Even a small part is stored as a chunk, so this object adds an encrypted chunk to each archive.
	p.sizes["sealed/parts"] = 73
	g.putAsPart(c, "/sealed/parts", random(73))
	for name, flags := range map[string][]string{
		"locked/compliance": {"--mode", "compliance", "--until", "in 18000 days"},
		"locked/governance": {"--mode", "governance", "--until", "in 17000 days"},
		"locked/held":       {"--legal-hold", "on"},
	} {
		if p.sizes[name] == 0 {
			c.run(binary, random(72), "put", name)
		}
		c.run(binary, nil, slices.Concat([]string{"retention", name}, flags)...)
		p.locks[name] = string(c.run(binary, nil, "retention", name, "--json"))
	}
	for name, flags := range map[string][]string{"home": nil, "records": {"--encrypt"}} {
		c.run(binary, nil, slices.Concat([]string{"fs", "create", name, "--lease-ttl", "4s"}, flags)...)
		args := []string{name, "old"}
		if slices.Contains(flags, "--encrypt") {
			args = append(args, strconv.Itoa(oneBlock))
		}
		p.trees[name] = c.files(binary, args...)
	}
	return p
}

// compareEncrypted fails unless a session reads the encrypted objects unchanged.
func (p *protectedData) compareEncrypted(c *cluster) {
	s, done := c.session()
	defer done()
	for name, size := range p.sizes {
		n, err := foci.ParseName(name)
		must(c.t, err)
		got, info, err := c.get(s, n, client.GetOptions{})
		if err != nil || !bytes.Equal(got, random(size)) || info.Encryption.Key != client.DefaultKey {
			c.t.Errorf("%s has %s and the encryption %v (%v), want %s and the default key", name, digest(got), info.Encryption, err, digest(random(size)))
		}
	}
}

// compareEncryptedByCommands is like compareEncrypted, but reads with the commands of a build.
func (p *protectedData) compareEncryptedByCommands(c *cluster, binary string) {
	for name, size := range p.sizes {
		if got := c.run(binary, nil, "get", name); !bytes.Equal(got, random(size)) {
			c.t.Errorf("%s has %s, want %s", name, digest(got), digest(random(size)))
		}
		if out := string(c.run(binary, nil, "stat", name)); !strings.Contains(out, "master key default") {
			c.t.Errorf("%s is not encrypted:\n%s", name, out)
		}
	}
}

// compare fails unless a build reads the data unchanged, and the locks still prevent deletions.
func (p *protectedData) compare(c *cluster, binary string, byCommands bool) {
	c.t.Helper()
	if byCommands {
		p.compareEncryptedByCommands(c, binary)
	} else {
		p.compareEncrypted(c)
	}
	for name, want := range p.locks {
		if got := string(c.run(binary, nil, "retention", name, "--json")); got != want {
			c.t.Errorf("the lock of %s is %s, want %s", name, got, want)
		}
		if o := c.try(binary, nil, "rm", name, "--versions", "--yes"); o.status == 0 || !bytes.Contains(o.stderr, []byte("object lock kept")) {
			c.t.Errorf("deleting the versions of %s: exit status %d, %s", name, o.status, o.stderr)
		}
	}
	for name, want := range p.trees {
		if got := c.files(binary, name); got != want {
			c.t.Errorf("the file system %s has\n%swant\n%s", name, got, want)
		}
	}
}

// resume checks the file systems, and then adds files to them.
func (p *protectedData) resume(c *cluster, binary string) {
	for name, old := range p.trees {
		c.run(binary, nil, "fs", "check", name)
		if got := c.files(binary, name, "new"); strings.Count(got, "/journaled") != strings.Count(old, "/journaled")+1 {
			c.t.Errorf("the file system %s lacks an old or a new file:\n%s", name, got)
		}
	}
}
