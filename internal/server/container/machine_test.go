package container

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cluster/capacity"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/server/contexts"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/storage/hardware"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// The tests in test/deploy run the prepared nodes on mounted disks.

var devicePattern = regexp.MustCompile(`/dev(\d)(/|$)`)

// volumeOf takes each directory named devN for a device of its own.
func volumeOf(path string) (v hardware.Volume) {
	_, v.Path = hardware.Resolve(path)
	v.FileSystem = 1
	if found := devicePattern.FindStringSubmatch(path); found != nil {
		v.FileSystem = uint64(found[1][0])
	}
	return v
}

// firstStart prepares a node in a new directory. The disks are paths below that directory, and the keys are in keysDir.
type firstStart struct {
	root, keysDir string
	change        func(*environment)
	addresses     []string // addresses holds the values of --addr.
}

func (s firstStart) run(t *testing.T, disks string) (*Node, error) {
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} {
		t.Setenv(name, t.TempDir())
	}
	e := newEnvironment(vfs.OS())
	e.hasFlags, e.volumeOf = true, volumeOf
	for disk := range strings.FieldsSeq(disks) {
		device, _, _ := strings.Cut(disk, "/")
		must(t, os.MkdirAll(filepath.Join(s.root, device), 0o700))
		e.disks = append(e.disks, filepath.Join(s.root, disk))
	}
	if s.change != nil {
		s.change(e)
	}
	given := settings.Node{Dir: filepath.Join(s.root, s.keysDir, "state")}
	for _, address := range s.addresses {
		given.Addresses = append(given.Addresses, Address(address))
	}
	return e.prepareDisks(t.Context(), hostenv.Host{Name: "box"}, given, quiet)
}

func storedLayout(t *testing.T, n *Node) *layout.Layout {
	l, err := n.vol.layout()
	must(t, err)
	return l
}

func TestDefaultRedundancy(t *testing.T) {
	for disks, want := range map[string]string{
		"dev1":                               "3 on 1 disks, 1 replicas",
		"dev1 dev2":                          "3 on 2 disks, 2 replicas",
		"dev1 dev2 dev3":                     "3 on 3 disks, 3 replicas",
		"dev1 dev2 dev3 dev4":                "2+2 on 4 disks, 3 replicas",
		"dev1 dev2 dev3 dev4 dev5":           "3+2 on 5 disks, 5 replicas",
		"dev1 dev2 dev3 dev4 dev5 dev6 dev7": "4+2 on 7 disks, 5 replicas",
		"dev1/a dev1/b dev1/c dev2":          "3 on 2 disks, 2 replicas",
	} {
		n, err := firstStart{root: t.TempDir()}.run(t, disks)
		must(t, err)
		l := storedLayout(t, n)
		used := len(summarize(l).Disks)
		if got := fmt.Sprintf("%v on %d disks, %d replicas", capacity.RedundancyOf(l), used, len(l.DefaultGroups)); got != want {
			t.Errorf("%s: got %s, want %s", disks, got, want)
		}
		if unused := n.Start().Unused; used+len(unused) != len(strings.Fields(disks)) {
			t.Errorf("%s: %d disks are used, and these are reported: %v", disks, used, unused)
		}
	}
	n, err := firstStart{root: t.TempDir(), change: func(e *environment) { e.redundancy.Replicas = 3 }}.run(t, "dev1 dev2 dev3 dev4")
	must(t, err)
	if storedLayout(t, n).DefaultErasure != nil {
		t.Error("the flag does not override the default")
	}
}

// A second server must not take the first server's context, or foci status would report on the wrong cluster.
func TestSecondServerKeepsTheContext(t *testing.T) {
	home := t.TempDir()
	start := func(root, wantSelected string) (command string) {
		t.Helper()
		n, err := firstStart{root: root, change: func(*environment) {
			for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} {
				t.Setenv(name, home)
			}
		}}.run(t, "dev1")
		must(t, err)
		all, err := contexts.Load(hostenv.Host{})
		must(t, err)
		if len(all.Contexts) != 1 || !strings.HasPrefix(all.Contexts[0].Credential, wantSelected) {
			t.Fatalf("the contexts are %+v, want one for %s", all.Contexts, wantSelected)
		}
		return n.Start().ContextCommand
	}
	first, second, third := t.TempDir(), t.TempDir(), t.TempDir()
	start(first, first)
	if command := start(second, first); !strings.HasPrefix(command, "foci context add server-2 ") {
		t.Errorf("the second server suggests %q", command)
	}
	must(t, os.RemoveAll(first))
	if command := start(third, third); command != "" {
		t.Errorf("the successor of a deleted server suggests %q", command)
	}
}

func TestServerContextName(t *testing.T) {
	file := func() string {
		path := filepath.Join(t.TempDir(), "admin.credential")
		must(t, os.WriteFile(path, nil, 0o600))
		return path
	}
	first, second, third := file(), file(), file()
	link := filepath.Join(t.TempDir(), "link")
	must(t, os.Link(first, link))
	saved := []contexts.Context{{Name: "server", Credential: first}, {Name: "server-2", Credential: second}}
	for credential, want := range map[string]string{first: "server", link: "server", second: "server-2", third: "server-3"} {
		if got := serverContextName(saved, credential); got != want {
			t.Errorf("%s gets the name %s, want %s", credential, got, want)
		}
	}
}

// A refused first start leaves neither a key nor a layout, and changes no disk.
func TestRefusedFirstStarts(t *testing.T) {
	const label = `{"format":2,"backend":"6addfdd4-c689-8ee4-c7e6-ccb1cd0a68cf","cluster":"foci"}`
	code, _ := capacity.ParseRedundancy("4+2")
	for name, test := range map[string]struct {
		disks, keysDir, file, want string
		change                     func(*environment)
	}{
		"not mounted":           {disks: "dev1 plain", want: "--allow-system-disk"},
		"other files":           {disks: "dev1 dev2", file: "dev2/photo.jpg", want: `"photo.jpg"`},
		"data without a key":    {disks: "dev1 dev2", file: "dev2/backend.json", want: "cluster.key is missing"},
		"data and no copy":      {disks: "dev1", file: "dev1/backend.json", want: "no intact description", change: func(e *environment) { _ = e.parse(envClusterKey, keyText(1)) }},
		"key and empty disks":   {disks: "dev1", want: "the disks are empty", change: func(e *environment) { _ = e.parse(envClusterKey, keyText(1)) }},
		"keys on a data disk":   {disks: "dev1/data dev2", keysDir: "dev1", want: "stolen data disk"},
		"keys in the directory": {disks: "dev1", keysDir: "dev1", want: "lies in the data directory", change: func(e *environment) { e.allowsSystemDisk = true }},
		"nested disks":          {disks: "dev1 dev1/inner", want: "overlap"},
		"repeated disk":         {disks: "dev1 dev1", want: "overlap"},
		"code for more disks":   {disks: "dev1 dev2", want: "needs 6 disks", change: func(e *environment) { e.redundancy = code }},
		"join without a secret": {disks: "dev1", want: "needs --secret", change: func(e *environment) { e.join = []string{"127.0.0.1:1"} }},
	} {
		s := firstStart{root: t.TempDir(), keysDir: test.keysDir, change: test.change}
		if test.file != "" {
			must(t, os.MkdirAll(filepath.Dir(filepath.Join(s.root, test.file)), 0o700))
			must(t, os.WriteFile(filepath.Join(s.root, test.file), []byte(label), 0o600))
		}
		_, err := s.run(t, test.disks)
		wantError(t, name, err, test.want)
		must(t, filepath.WalkDir(s.root, func(path string, d os.DirEntry, err error) error {
			if err == nil && !d.IsDir() && d.Name() != "LOCK" && path != filepath.Join(s.root, test.file) {
				t.Errorf("%s: the start has left %s", name, path)
			}
			return err
		}))
	}
	_, err := firstStart{root: t.TempDir(), change: func(e *environment) { e.allowsSystemDisk = true }}.run(t, "plain")
	must(t, err)
}

// A start that ends before the node has created its backends must not make the next start add the disks a second time.
func TestInterruptedFirstStart(t *testing.T) {
	s := firstStart{root: t.TempDir()}
	first, err := s.run(t, "dev1 dev2")
	must(t, err)
	second, err := s.run(t, "dev2 dev1")
	must(t, err)
	if l := storedLayout(t, second); !slices.Equal(first.machine.keys[startup.NewKeys], second.machine.keys[startup.StoredKeys]) || len(second.machine.newDisks(l)) > 0 || len(second.machine.id.Backends) > 0 {
		t.Errorf("the second start has the keys %v and the identity %+v", second.machine.keys, second.machine.id)
	}
}

func TestListenersStayOnLoopback(t *testing.T) {
	s := firstStart{root: t.TempDir()}
	listeners := func(address string) string {
		n, err := s.run(t, "dev1")
		must(t, err)
		if address != "" {
			n.machine.env.givenAddresses = []settings.Address{Address(address)}
			must(t, n.machine.configure(n.machine.plan))
			must(t, n.saveAddresses(n.config.Addresses, rememberedListeners{}))
		}
		var c settings.Node
		n.Complete(&c)
		return fmt.Sprint(strings.TrimSpace(c.Addresses[0].Addr+" "+c.Addresses[0].Listen), " ", c.S3.Listen, " ", c.Console.Listen, " ", c.Console.SelfSigned)
	}
	for _, step := range [][2]string{
		{"", "127.0.0.1:1025:2-0 127.0.0.1:9000 127.0.0.1:9001 false"},
		{"192.0.2.7", "192.0.2.7:1025:2-0 :9000 :9001 true"},
		{"", "192.0.2.7:1025:2-0 :9000 :9001 true"},
		{"0.0.0.0", "127.0.0.1:1025:2-0 0.0.0.0:1025 :9000 :9001 true"},
		{"", "127.0.0.1:1025:2-0 0.0.0.0:1025 :9000 :9001 true"},
		{"[::]:2025", "[::1]:2025:10-0 [::]:2025 :9000 :9001 true"},
		{"127.0.0.1", "127.0.0.1:1025:2-0 127.0.0.1:9000 127.0.0.1:9001 false"},
		{"", "127.0.0.1:1025:2-0 127.0.0.1:9000 127.0.0.1:9001 false"},
	} {
		if got := listeners(step[0]); got != step[1] {
			t.Errorf("with the address %q, the listeners are %s, want %s", step[0], got, step[1])
		}
	}
}

// The first machine of a cluster may have had only a loopback address when the cluster was created.
func TestRestoredMemberAvoidsLoopback(t *testing.T) {
	interfaces, err := net.InterfaceAddrs()
	must(t, err)
	i := slices.IndexFunc(interfaces, func(a net.Addr) bool { return a.(*net.IPNet).IP.IsGlobalUnicast() && a.(*net.IPNet).IP.To4() != nil })
	own, _ := parseAddress("127.0.0.1")
	l := new(layout.Layout)
	l.Nodes = []layout.Node{{Addrs: []route.Address{own}}}
	want := own
	if i >= 0 { // The machine's own address stands for the other machine, so the route to it has that address too.
		want, _ = parseAddress(interfaces[i].(*net.IPNet).IP.String())
		l.Nodes = append(l.Nodes, layout.Node{Addrs: []route.Address{want}})
	}
	m := &machine{starter: &starter{Node: new(Node)}}
	if got := m.reachableAddresses(l, &l.Nodes[0]); !slices.Equal(got, []route.Address{want}) {
		t.Errorf("got %v, want %v", got, want)
	}
}
