package lab

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Every node listens on nodePort and serves metrics on metricsPort.
const (
	nodePort    = 1025
	metricsPort = 9100

	metricsToken = "0123456789abcdef"
)

// Cluster is a set of nodes, one per host. By default each node is in its own group.
type Cluster struct {
	lab            *Lab
	hosts          []*Host
	nodes          map[*Host]*Process
	key            auth.Key // cluster key
	credentialFile string   // path of the client credential; "" until it is created

	middle  *Middle // proxy through which all connections pass; nil if there is none
	plan    *plan   // nodes file of the cluster; nil if the lab generated the layout
	gateway *Host   // gateway in front of a node that listens on another address; may be nil
	tables  []int   // route table of each host network; nil if nodes use only the first network
	groups  int     // number of groups, which the nodes join in turn; 0 gives each node its own group
}

// Cluster creates and starts a cluster with one host for each name.
func (l *Lab) Cluster(names ...string) *Cluster {
	l.t.Helper()
	c := l.Planned("", names...)
	c.Start()
	return c
}

// Planned creates a cluster without starting it. It adds extra to each node's foci.toml.
func (l *Lab) Planned(extra string, names ...string) *Cluster {
	l.t.Helper()
	var hosts []*Host
	for _, name := range names {
		hosts = append(hosts, l.Host(name))
	}
	return l.ClusterOn(extra, hosts...)
}

// ClusterOn makes a cluster on these hosts, without starting it.
func (l *Lab) ClusterOn(extra string, hosts ...*Host) *Cluster {
	l.t.Helper()
	c := &Cluster{lab: l, hosts: hosts, nodes: map[*Host]*Process{}}
	c.prepare(extra)
	return c
}

// ClusterThrough creates a cluster whose nodes reach each other only through m. It does not
// start the cluster.
func (l *Lab) ClusterThrough(m *Middle, hosts ...*Host) *Cluster {
	l.t.Helper()
	c := &Cluster{lab: l, hosts: hosts, nodes: map[*Host]*Process{}, middle: m}
	c.prepare("")
	return c
}

// ClusterIn creates a cluster on the given hosts without starting it. Each node has an address on
// each of its host's networks, and tables gives the route table of each network.
func (l *Lab) ClusterIn(tables []int, extra string, hosts ...*Host) *Cluster {
	l.t.Helper()
	c := &Cluster{lab: l, hosts: hosts, nodes: map[*Host]*Process{}, tables: tables}
	c.prepare(extra)
	return c
}

// prepare writes the layout, and each node's files.
func (c *Cluster) prepare(extra string) {
	c.lab.t.Helper()
	c.init(c.address)
	for _, h := range c.hosts {
		c.Configure(h, extra)
	}
}

// address returns the address that other nodes dial to reach a host's node.
func (c *Cluster) address(h *Host) string {
	if c.middle != nil {
		return c.middle.address(h)
	}
	return h.address()
}

// remote returns the address that a client uses for a host's node.
func (c *Cluster) remote(h *Host) string {
	if c.plan != nil {
		return c.plan.remote(h)
	}
	if c.middle != nil {
		return c.middle.remote(h)
	}
	return h.Remote()
}

// address returns the address that other nodes dial, in route table 0.
func (h *Host) address() string { return fmt.Sprintf("%v:%d:2-0", h.Addr(), nodePort) }

// init writes the layout, using addr to get each node's address.
func (c *Cluster) init(addr func(*Host) string) {
	c.lab.t.Helper()
	c.newKey()
	var plan strings.Builder
	fmt.Fprintf(&plan, "cluster = %q\n", c.name())
	for i, h := range c.hosts {
		fmt.Fprintf(&plan, "[[node]]\nname = %q\naddr = [%s]\n[[node.backend]]\ngroup = %d\n", h.name, strings.Join(c.quotedAddrs(h, addr(h)), ", "), i%cmp.Or(c.groups, len(c.hosts))+1)
	}
	c.layout(plan.String())
}

func (c *Cluster) newKey() {
	c.lab.t.Helper()
	var err error
	if c.key, err = auth.NewKey(rand.Reader); err != nil {
		c.lab.t.Fatal(err)
	}
}

// layout creates the initial layout from a nodes file and gives it to each node.
func (c *Cluster) layout(plan string) {
	c.lab.t.Helper()
	cmd := exec.Command(binary, "init", "--nodes", "-")
	cmd.Stdin = strings.NewReader(plan)
	out, err := cmd.Output()
	if err != nil {
		c.lab.t.Fatalf("foci init: %v\n%s", err, plan)
	}
	for _, h := range c.hosts {
		h.File("node/layout.json", string(out))
	}
}

// quotedAddrs returns a node's addresses in quotes: firstAddr, and one address for each additional
// network.
func (c *Cluster) quotedAddrs(h *Host, firstAddr string) []string {
	all := []string{strconv.Quote(firstAddr)}
	for i := 1; i < len(c.tables); i++ {
		all = append(all, fmt.Sprintf("\"%v:%d:2-%d\"", h.AddrOn(i), nodePort, c.tables[i]))
	}
	return all
}

func (c *Cluster) name() string {
	if c.plan != nil {
		return c.plan.Cluster
	}
	return fmt.Sprintf("lab-%d", c.lab.lan.id)
}

// Configure writes the foci.toml and the cluster key for a node that is in the layout.
func (c *Cluster) Configure(h *Host, extra string) {
	c.lab.t.Helper()
	c.write(h, fmt.Sprintf("name = %q\n%s", h.name, extra))
}

// Newcomer configures and starts a member that stores no data.
func (c *Cluster) Newcomer(h *Host, extra string) *Process {
	c.lab.t.Helper()
	c.write(h, "role = \"client\"\n"+extra)
	p := h.Start("serve", "--json", "--config", "node/foci.toml")
	p.AwaitReady()
	return p
}

func (c *Cluster) write(h *Host, settings string) {
	c.lab.t.Helper()
	h.File("node/cluster.key", string(c.key.Text()))
	h.File("node/metrics.token", metricsToken)
	common := fmt.Sprintf("cluster = %q\nkey = \"cluster.key\"\nmetrics = \"%v:%d\"\nmetrics_token = \"metrics.token\"\n%s\n", c.name(), h.Addr(), metricsPort, settings)
	if c.plan != nil {
		h.File("node/foci.toml", common) // the node takes its addresses from the layout
		return
	}
	listen := ""
	if c.middle != nil {
		listen = fmt.Sprintf("listen = \"%v:%d\"\n", h.Addr(), nodePort)
	}
	further := ""
	for _, addr := range c.quotedAddrs(h, c.address(h))[1:] {
		further += "[[address]]\naddr = " + addr + "\n"
	}
	h.File("node/foci.toml", fmt.Sprintf("%s[[address]]\naddr = %q\n%s%s", common, c.address(h), listen, further))
}

// credential returns the path of the credential that the lab's own clients use.
func (c *Cluster) credential() string {
	c.lab.t.Helper()
	if c.credentialFile == "" {
		c.credentialFile = c.CredentialOf("lab", rights.Full())
	}
	return c.credentialFile
}

// CredentialOf creates a credential for an additional client.
func (c *Cluster) CredentialOf(name string, r rights.Rights) (file string) {
	c.lab.t.Helper()
	ca, err := c.key.Authority()
	if err != nil {
		c.lab.t.Fatal(err)
	}
	text, err := ca.Client(name, r, time.Now())
	if err != nil {
		c.lab.t.Fatal(err)
	}
	return c.hosts[0].File(name+".credential", string(text))
}

// Start starts all nodes and waits until they are ready.
func (c *Cluster) Start() {
	c.lab.t.Helper()
	for _, h := range c.hosts {
		c.nodes[h] = h.Start("serve", "--json", "--config", "node/foci.toml")
	}
	for _, h := range c.hosts {
		c.nodes[h].AwaitReady()
	}
}

// Restart restarts a host's node and waits until it is ready.
func (c *Cluster) Restart(h *Host) {
	c.lab.t.Helper()
	c.nodes[h] = h.Start("serve", "--json", "--config", "node/foci.toml")
	c.nodes[h].AwaitReady()
}

// Host returns the host with the given name.
func (c *Cluster) Host(name string) *Host {
	c.lab.t.Helper()
	for _, h := range c.hosts {
		if h.name == name {
			return h
		}
	}
	c.lab.t.Fatalf("no host %s", name)
	return nil
}

// Node returns the node process on the named host.
func (c *Cluster) Node(name string) *Process { return c.nodes[c.Host(name)] }

// Remote returns the address that a client uses for the host.
func (h *Host) Remote() string { return fmt.Sprintf("%v:%d:2", h.Addr(), nodePort) }

// Dial returns a client that runs in the test process, which is on all of the lab's networks.
// The client contacts the given hosts first, or all hosts if none is given.
func (c *Cluster) Dial(hosts ...*Host) *client.Client {
	c.lab.t.Helper()
	return c.DialAs(c.credential(), hosts...)
}

// DialAs is like Dial with the given credential.
func (c *Cluster) DialAs(credential string, hosts ...*Host) *client.Client {
	c.lab.t.Helper()
	if len(hosts) == 0 {
		hosts = c.hosts
	}
	cl, err := c.dial(credential, hosts...)
	if err != nil {
		c.lab.t.Fatal(err)
	}
	c.lab.t.Cleanup(func() { _ = cl.Close() })
	return cl
}

func (c *Cluster) dial(credential string, hosts ...*Host) (*client.Client, error) {
	cfg := client.Config{Timeout: 30 * time.Second, Cluster: c.name(), Credential: credential}
	for _, h := range hosts {
		cfg.Remotes = append(cfg.Remotes, c.remote(h))
	}
	ctx, cancel := context.WithTimeout(c.lab.t.Context(), waitTimeout)
	defer cancel()
	return client.Dial(ctx, cfg)
}

// refused dials with a credential and returns the resulting error, if any.
func (c *Cluster) refused(credential string) error {
	cl, err := c.dial(credential, c.hosts...)
	if err == nil {
		_ = cl.Close()
	}
	return err
}

// CLI runs a foci command on a host, as a client of the cluster, and returns
// what it printed.
func (c *Cluster) CLI(h *Host, args ...string) (string, error) {
	c.lab.t.Helper()
	cmd := c.command(h, args...)
	out, err := cmd.Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		err = fmt.Errorf("foci %v: %w: %s", args, err, exit.Stderr)
	}
	return string(out), err
}

// command returns a foci command that runs on a host as a client of the cluster.
func (c *Cluster) command(h *Host, args ...string) *exec.Cmd {
	c.lab.t.Helper()
	cmd := h.command(binary, args...)
	var remotes []string
	for _, n := range c.hosts {
		remotes = append(remotes, c.remote(n))
	}
	cmd.Env = append(os.Environ(), "FOCI_REMOTE="+strings.Join(remotes, ","), "FOCI_CREDENTIAL="+c.credential(), "FOCI_CLUSTER="+c.name())
	return cmd
}
