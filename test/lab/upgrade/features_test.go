package upgrade

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// featureData describes the settings, identities, jobs, coded objects and file systems that a release has stored besides
// [data]. Archives never change, so keep the names and types of the fields.
type featureData struct {
	Reports   map[string]string // Reports holds the release's output by command line.
	Versions  map[string]string // Versions holds the description of all versions by bucket.
	Trees     map[string]string // Trees holds the description of the files by file system.
	Snapshots map[string]string // Snapshots holds the description of the files by snapshot of the file system "team".
	// Synced holds the files that a mount had synced when it was killed, by file system and file name.
	Synced map[string]map[string][]byte

	Requests []recordedRequest
	Token    string // Token is a read-only API token, or is empty before 0.7.0.
	StoreKey []byte // StoreKey is the key pair of the site's S3 user.
	// Authority is the certificate of the authority for S3, or is empty before 0.9.0.
	Authority string
}

// recordedRequest is an S3 request, and the status that the request must get.
type recordedRequest struct {
	User           user
	Method, Target string
	Status         int
}

// declaredSecret is the secret key of all users in testdata/settings.yaml.
const declaredSecret = "the-secret-of-the-declared-users"

// customerObject is encrypted with [customerKey].
const customerObject = "/customer/object"

// customerKey returns the headers of SSE-C. The test plays a proxy that terminates TLS, because SSE-C needs HTTPS.
func customerKey() []string {
	const prefix = "X-Amz-Server-Side-Encryption-Customer-"
	key := random(32)
	sum := md5.Sum(key)
	encode := base64.StdEncoding.EncodeToString
	return []string{
		prefix + "Algorithm", "AES256", prefix + "Key", encode(key), prefix + "Key-Md5", encode(sum[:]),
		"X-Forwarded-Proto", "https",
	}
}

// startWebhookReceiver returns the URL of a server that accepts every request.
func (c *cluster) startWebhookReceiver() string {
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	c.t.Cleanup(receiver.Close)
	return receiver.URL
}

// storeFeatures uses the features that [store] omits. The site is the destination of the mirrors and of the scheduled backups.
func storeFeatures(c, site *cluster, binary string) *featureData {
	f := &featureData{
		Reports: map[string]string{}, Versions: map[string]string{}, Trees: map[string]string{}, Snapshots: map[string]string{},
		StoreKey: site.run(binary, nil, "user", "add", "mirror", "--rights", "*=rw"),
	}
	site.commands(binary, "bucket create backups")
	f.applySettings(c, site, binary)
	f.storeObjects(c, binary)
	f.storeFileSystems(c, binary)
	f.storeAccess(c, binary)
	f.storeAuthority(c, binary)
	c.commands(binary,
		"master-key create --next --master-key-file "+filepath.Join(c.keys, "master.key"),
		"master-key rotate",
		"healing set --node-delay 4h --margin 15",
		"destination add site foci "+site.Remotes()[0]+" --secret "+site.credential,
		"mirror add --name to-foci album site",
		"mirror add --name team team site",
		"backups schedule run daily",
	)
	c.commands(binary, "backups schedule set daily --at 03:00+01:00", "quota set acme- --bytes 1GiB --buckets 2", "bucket create acme-1")
	for _, name := range []string{"public", "album", "to-foci", "team"} {
		c.commands(binary, "mirror wait "+name+" --timeout "+patience.String())
	}
	// A running job would connect to the recorded address as soon as its node starts.
	for _, j := range lines[struct{ Name, Destination string }](c.t, c.run(binary, nil, "jobs", "ls", "--json")) {
		if j.Destination != "" {
			c.run(binary, nil, "jobs", "pause", j.Name)
		}
	}
	return f
}

func (f *featureData) applySettings(c, site *cluster, binary string) {
	text, err := os.ReadFile("testdata/settings.yaml")
	must(c.t, err)
	settings := strings.NewReplacer("STORE", "http://"+site.s3, "HOOK", c.startWebhookReceiver()).Replace(string(text))
	dir := c.t.TempDir()
	for name, content := range map[string]string{"settings.yaml": settings, "secret": declaredSecret, "store": string(f.StoreKey)} {
		must(c.t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	c.run(binary, nil, "apply", "-f", filepath.Join(dir, "settings.yaml"), "--accept-risks", "--yes")
}

// storeObjects stores coded and compressed objects, their versions, and copies that share chunks.
func (f *featureData) storeObjects(c *cluster, binary string) {
	put := func(name string, size int) { c.run(binary, random(size), "put", name) }
	fill := func(bucket string) {
		f.Versions[bucket] = ""
		for key, size := range map[string]int{"tiny": 90, "small": 40 << 10, "record": 300 << 10, "chunks": large} {
			put(bucket+"/"+key, size)
		}
		c.run(binary, random(91), "append", bucket+"/record")
	}
	fill("album")
	put("album/small", 41<<10)
	put("album/private", 92)
	put("album/deleted", 42<<10)
	put("docs/public/index.html", 93)
	put("docs/paper.pdf", 94)
	put("docs/large", large)
	f.Versions["docs"] = ""
	c.commands(binary, "rm album/deleted", "bucket create dropped", "bucket rm dropped", "bucket create customer")
	olga := user{AccessKey: "olga", SecretKey: declaredSecret}
	_, err := c.succeed(c.s3, olga, "PUT", "/docs/copy", nil, "X-Amz-Copy-Source", "/docs/large")
	must(c.t, err)
	_, err = c.succeed(c.s3, olga, "PUT", customerObject, random(99), customerKey()...)
	must(c.t, err)
	c.commands(binary, "bucket create packed --compress")
	fill("packed")
	// The first bucket follows the default redundancy. The layout keeps an entry for the second bucket after its removal.
	c.commands(binary, "bucket create ordinary", "bucket create removed --versions 7 "+c.twoReplicas())
	fill("ordinary")
	put("removed/object", 89)
	c.commands(binary, "rm removed/object", "bucket rm removed")
	if c.isServer() {
		c.commands(binary, "bucket create wide --erasure 4+1 --yes", "bucket create recoded --erasure 2+2")
		fill("wide")
		fill("recoded")
		c.commands(binary, "bucket set recoded --erasure 3+2 --yes --wait")
		return
	}
	// No other bucket uses the group 11.
	node := lines[struct{ Name string }](c.t, c.run(binary, nil, "node", "ls", "--json"))[0].Name
	c.commands(binary, "backend add "+node+" --group 11 --wait", "bucket create reserved --groups 11")
	fill("reserved")
}

// twoReplicas returns the flag that gives a new bucket two replicas.
func (c *cluster) twoReplicas() string {
	if c.isServer() {
		return "--replicas=2"
	}
	return "--groups=1,2"
}

// storeAuthority serves HTTPS once, so that the node creates the authority for S3.
func (f *featureData) storeAuthority(c *cluster, binary string) {
	n := c.Nodes[0]
	disks := n.Args
	n.Args = slices.Concat(disks, []string{"--plain-http=false"})
	c.restart(n, binary)
	f.Authority = string(c.run(binary, nil, "s3-ca"))
	n.Args = disks
	c.restart(n, binary)
}

// storeFileSystems stores a file system with snapshots and an export, and a compressed file system.
func (f *featureData) storeFileSystems(c *cluster, binary string) {
	c.commands(binary, "fs create team --lease-ttl 4s --quota 1GiB", "fs snapshot schedule team --monthly 3")
	c.files(binary, "team", "folder", "300000")
	c.commands(binary, "fs check team --recover-silent")
	for i, name := range []string{"first", "second"} {
		c.program(binary, random(100<<10+i), "write-report", "team")
		c.commands(binary, "fs snapshot create team "+name)
		f.Snapshots[name] = string(c.program(binary, nil, "snapshot", "team", name))
	}
	c.program(binary, random(95), "write-report", "team") // Only the snapshots hold the earlier blocks.
	f.Trees["team"] = c.files(binary, "team")
	c.commands(binary, fmt.Sprintf("fs export add files team --uid %d --gid %d", os.Getuid(), os.Getgid()))
	c.commands(binary, "fs create squeezed --compress --lease-ttl 4s")
	c.program(binary, random(200<<10), "write-report", "squeezed")
	f.Trees["squeezed"] = c.files(binary, "squeezed")
	f.Synced = map[string]map[string][]byte{"crashed": {"report": random(98)}}
	c.commands(binary, "fs create crashed --lease-ttl 4s")
}

// crashMounts leaves the journals of killed mounts.
func (f *featureData) crashMounts(c *cluster, binary string) {
	for name, files := range f.Synced {
		c.crashMount(binary, name, files)
	}
}

// storeAccess adds named keys and tokens, and lists requests that show the rights of each identity.
func (f *featureData) storeAccess(c *cluster, binary string) {
	key := func(args string) user {
		return lines[user](c.t, c.run(binary, nil, strings.Fields("access-key add olga "+args+" --json")...))[0]
	}
	expect := func(u user, method, target string, status int) {
		f.Requests = append(f.Requests, recordedRequest{u, method, target, status})
	}
	declared := func(name string) user { return user{AccessKey: name, SecretKey: declaredSecret} }
	for _, u := range []user{declared("ann"), key("narrowed --policy album")} {
		expect(u, "GET", "/album/small", http.StatusOK)
		expect(u, "GET", "/files/report", http.StatusOK)
		expect(u, "GET", "/album/private", http.StatusForbidden)
		expect(u, "PUT", "/album/small", http.StatusForbidden)
	}
	reader := key("reader --rights album=r --expires 18000d")
	expect(reader, "GET", "/album/private", http.StatusOK)
	expect(reader, "GET", "/docs/paper.pdf", http.StatusForbidden)
	expect(key("plain"), "GET", "/docs/paper.pdf", http.StatusOK)
	expect(key("removed"), "GET", "/album/small", http.StatusForbidden)
	c.commands(binary, "access-key rm olga removed")
	expect(declared("dora"), "GET", "/album/small", http.StatusForbidden)
	expect(user{}, "GET", "/docs/public/index.html", http.StatusOK)
	expect(user{}, "GET", "/docs/paper.pdf", http.StatusForbidden)
	f.Token = strings.TrimSpace(string(c.run(binary, nil, strings.Fields("token add monitor --read-only --expires 18000d")...)))
	expect(key("disabled"), "GET", "/album/small", http.StatusForbidden)
	c.commands(binary, "access-key disable olga disabled")

	add := func(args string) user {
		return lines[user](c.t, c.run(binary, nil, strings.Fields("user add "+args+" --json")...))[0]
	}
	member, suspended := add("gus"), add("hal")
	expect(member, "GET", "/album/small", http.StatusOK)
	expect(member, "GET", "/album/private", http.StatusForbidden)
	expect(suspended, "GET", "/album/small", http.StatusForbidden)
	expect(add("ivy --rights album=r"), "GET", "/album/small", http.StatusForbidden)
	c.commands(binary,
		"user-group add viewers --policy album", "user-group join viewers gus",
		"user-group add former --policy album", "user-group join former hal", "user-group disable former",
		"revocation add ivy laptop", "revocation add --serial 1f2e3d4c",
	)
}

// observe adds the release's own description of the data.
func (f *featureData) observe(c *cluster, binary string) {
	f.checkAccess(c)
	for bucket := range f.Versions {
		f.Versions[bucket] = c.describeVersions(bucket)
	}
	for line := range volatileFields {
		f.Reports[line] = string(c.run(binary, nil, strings.Fields(line)...))
	}
}
