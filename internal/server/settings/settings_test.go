package settings

import (
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const fullConfig = `
cluster = "home"
dir = "n1"
role = "data"
seeds = ["10.0.0.18:1025:2", "srv:foci.example.org"]
log = "debug"

[[address]]
addr = "203.0.113.7:1025:2-2"
listen = "0.0.0.0:11025"

[[backend]]
dir = "/disk1"
group = 2

[[backend]]
dir = "disk2"

[connections_per_node]
reg = 4

[mesh]
links = "linked"
eager = true

[class.recovery]
tables = [1, 0]
[class.bulk]
dscp = 10
compress = "lz4"
tables = [[0, 1], 2]
queue = "16MiB"

[txn]
stall = "1.5s"
resends = 7
deadline = "1m"
forward = "never"

[scrub]
every = "24h"
rate = "20MiB"

[repair]
every = "10m"
rate = "1TiB"
`

func TestConfigReadsEverything(t *testing.T) {
	path := filepath.Join(t.TempDir(), "foci.toml")
	if err := os.WriteFile(path, []byte(fullConfig), 0o644); err != nil {
		t.Fatal(err)
	}
	c, err := Read(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Complete(); err != nil {
		t.Fatal(err)
	}
	base := filepath.Dir(path)
	want := []Backend{{Dir: "/disk1", Group: 2}, {Dir: filepath.Join(base, "disk2"), Group: 0}}
	if c.Cluster != "home" || c.Dir != filepath.Join(base, "n1") || !reflect.DeepEqual(c.Backends, want) || len(c.Seeds) != 2 {
		t.Fatalf("%+v", c)
	}
	wantBulk := mesh.ClassConfig{DSCP: 10, Compress: mesh.LZ4, Tables: foci.Tables{{0, 1}, {2}}, QueueBytes: 16 << 20}
	if all, err := c.Classes.mesh(); err != nil || !reflect.DeepEqual(all[foci.Bulk], wantBulk) || !reflect.DeepEqual(all[foci.Reg], mesh.ClassConfig{}) {
		t.Errorf("%+v, %v", all, err)
	}
	if n := c.Connections.perClass(); n[foci.Reg] != 4 || n[foci.Bulk] != 0 {
		t.Fatalf("connections %v", n)
	}
	if c.Txn != (Txn{Duration(1500 * time.Millisecond), 7, Duration(time.Minute), "never"}) {
		t.Fatalf("transactions %+v", c.Txn)
	}
	if c.Scrub != (Scrub{Duration(24 * time.Hour), 20 << 20}) {
		t.Fatalf("scrub %+v", c.Scrub)
	}
	if c.Repair != (Repair{Duration(10 * time.Minute), 1 << 40}) {
		t.Fatalf("repair %+v", c.Repair)
	}
	if all, err := c.Classes.mesh(); err != nil || !c.Mesh.Eager || c.Mesh.Links != "linked" || !reflect.DeepEqual(all[foci.Recovery].Tables, foci.TablesInOrder(1, 0)) {
		t.Fatalf("%+v %+v", c.Mesh, all)
	}
	binds, err := c.binds()
	if err != nil || len(binds) != 1 || binds[0].ListenOn() != "0.0.0.0:11025" {
		t.Fatalf("%v %v", binds, err)
	}
}

// TestConfigErrorsSayWhere wants each mistake to be named with its line.
func TestConfigErrorsSayWhere(t *testing.T) {
	for text, want := range map[string]string{
		"cluster = \"a\"\nclutser = \"b\"":    `line 2: unknown key "clutser"`,
		"\n[mash]\nx = 1":                     `line 2: unknown key "mash"`,
		"[[backend]]\ndir = \"x\"\nsize = 3":  `line 3: unknown key "backend.size"`,
		"dir = 5":                             `line 1, key "dir"`,
		"[[backend]]\ngroup = -1":             `line 2, key "backend.group"`,
		"seeds = [\"no where\"]":              "no where",
		"dir = \"x\"\ndir = \"y\"":            "line 2",
		"not toml":                            "line 1",
		"#" + strings.Repeat("x", maxConfig):  "the limit for a configuration file",
		"[connections_per_node]\nping = 1e99": "line 2",
		"[txn]\nforward = 1":                  "line 2",
		"[txn]\nforward = true":               "line 2",
		"[txn]\nstall = \"2\"":                "line 2",
		"[class.bulk]\ntables = [[0, 1], 0]":  "class.bulk.tables: table 0 is listed twice",
		"[class.bulk]\ntables = [[], 0]":      "class.bulk.tables",
		"[class.bulk]\ntables = [0.5]":        "class.bulk.tables",
	} {
		_, err := Parse([]byte(text))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: %v, want %q", text, err, want)
		}
	}
}

func TestConfigRules(t *testing.T) {
	addr := []Address{{Addr: "10.0.0.1:1025:2-0"}}
	for want, c := range map[string]Node{
		"role":                            {Addresses: addr, Role: "transport"},
		"host:port:family-table":          {Addresses: []Address{{Addr: "10.0.0.1"}}},
		"listed twice":                    {Addresses: append(addr, addr...)},
		"stores nothing":                  {Addresses: addr, Role: "client", Backends: []Backend{{Dir: "x"}}},
		"has no dir":                      {Addresses: addr, Backends: []Backend{{}}},
		"already used by another backend": {Addresses: addr, Backends: []Backend{{Dir: "x"}, {Dir: "./x"}}},
		"txn.stall":                       {Addresses: addr, Txn: Txn{Stall: 1}},
		"txn.forward":                     {Addresses: addr, Txn: Txn{Forward: "yes"}},
		"txn.resends":                     {Addresses: addr, Txn: Txn{Resends: -2}},
		"txn.deadline":                    {Addresses: addr, Txn: Txn{Deadline: -1}},
		"inside the backend directory":    {Addresses: addr, Disk: Disk{IndexDir: "/a/b"}, Backends: []Backend{{Dir: "/a"}}},
		"remove index_dir":                {Addresses: addr, Role: "client", Disk: Disk{IndexDir: "/a"}},
		"disk.hung_after":                 {Addresses: addr, Disk: Disk{HungAfter: Duration(time.Millisecond)}},
		"scrub.every":                     {Addresses: addr, Scrub: Scrub{Every: Duration(time.Second)}},
		"certificate_lifetime = 1s":       {Addresses: addr, Auth: Auth{CertificateLifetime: Duration(time.Second)}},
		"signs no certificates":           {Addresses: addr, Auth: Auth{CertificateLifetime: Duration(time.Hour)}},
		"repair.every":                    {Addresses: addr, Repair: Repair{Every: 1}},
		"repair.rate":                     {Addresses: addr, Repair: Repair{Rate: 1<<40 + 1}},
		"retention.age":                   {Addresses: addr, Retention: Retention{Age: new(Duration(3600))}}, // age = 3600
		"retention.uploads":               {Addresses: addr, Retention: Retention{Uploads: Duration(time.Second)}},
		"txn.deadline = 30ns":             {Addresses: addr, Txn: Txn{Deadline: 30}},
		"scrub.rate":                      {Addresses: addr, Scrub: Scrub{Rate: 2 << 40}},
		"mesh.return = 1ms":               {Addresses: addr, Mesh: Mesh{Return: Duration(time.Millisecond)}},
		"linked":                          {Addresses: addr, Mesh: Mesh{Links: "sometimes"}},
		"class.bulk.tables":               {Addresses: addr, Classes: Classes{Bulk: Class{Tables: []any{int64(foci.MaxTable)}}}},
		"class.reg.dscp = 64":             {Addresses: addr, Classes: Classes{Reg: Class{DSCP: 64}}},
		"compress":                        {Addresses: addr, Classes: Classes{Bulk: Class{Compress: "gzip"}}},
		"class.ping.queue":                {Addresses: addr, Classes: Classes{Ping: Class{Queue: 5}}},
		"class.state.tables":              {Addresses: addr, Classes: Classes{State: Class{Tables: []any{int64(foci.MaxTable)}}}},
		"log_format":                      {Addresses: addr, LogFormat: "xml"},
		"pprof needs metrics":             {Addresses: addr, Profiles: true, Metrics: "127.0.0.1:9100"},
		"mesh.connections_per_credential": {Addresses: addr, Mesh: Mesh{ConnectionsPerCredential: -1}},
		"connections_per_node":            {Addresses: addr, Connections: Connections{Bulk: 65}},
	} {
		if err := c.Complete(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", c, err, want)
		}
	}
}

func TestConnectionsPerCredentialReachTheNode(t *testing.T) {
	c, err := Parse([]byte("[mesh]\nconnections_per_credential = 8192"))
	if err != nil {
		t.Fatal(err)
	}
	got, err := c.Config(hostenv.Host{}, slog.New(slog.DiscardHandler))
	if err != nil || got.Limits.PrincipalConns != 8192 {
		t.Errorf("got %+v, %v; want 8192 connections for one principal", got.Limits, err)
	}
}

// FuzzConfig reads any text: no panic, and what is accepted means the same
// after it was written and read again.
func FuzzConfig(f *testing.F) {
	f.Add([]byte(fullConfig))
	f.Add([]byte("clutser = 1"))
	f.Add([]byte("[[address]]\naddr = \"[fd00::17]:1025:10-2\"\n[[backend]]"))
	f.Add([]byte("log = \"warn+2\"\nseeds = [\"a:1:0\"]"))
	f.Add([]byte("[connections_per_node]\nping = 0x7fffffff"))
	f.Fuzz(func(t *testing.T, text []byte) {
		c, err := Parse(text)
		if err != nil {
			if foci.KindOf(err) == foci.Internal || len(err.Error()) > 4096 {
				t.Fatalf("unclear error: %v", err)
			}
			return
		}
		out, err := toml.Marshal(c)
		if err != nil {
			t.Fatal(err)
		}
		again, err := Parse(out)
		if err != nil {
			t.Fatalf("written as\n%s\ncannot be read: %v", out, err)
		}
		if twice, err := toml.Marshal(again); err != nil || string(twice) != string(out) {
			t.Fatalf("%s\nbecame\n%s", out, twice)
		}
		first, second := c.Complete(), again.Complete()
		if (first == nil) != (second == nil) {
			t.Fatalf("%+v (%v) became %+v (%v)", c, first, again, second)
		}
	})
}
