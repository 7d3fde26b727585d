package explorer

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/recoverykey"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/memnet"
)

// The operator and the file system's clients share one host. The S3 clients have another host, which no partition cuts off.
const operatorIP, clientIP = "10.0.0.1", "10.0.0.2"

// commandLimit is how long the operator waits for a command before interrupting it.
const commandLimit = 90 * time.Second

// backupLimit is the commandLimit of backups, which wait five minutes for a mount that has died.
const backupLimit = commandLimit + 5*time.Minute

// network is a network with the hosts of the operator and of the S3 clients.
type network struct{ operator, clients *memnet.Host }

func newNetwork() network {
	h := memnet.New(operatorIP)
	h.SetLatency(bubble.Latency)
	return network{h, h.AddHost(clientIP)}
}

// site is one cluster. Besides the cluster under test, a life has sites for mirrors, restores and drills.
type site struct {
	network
	life           *life
	name           string
	dir, mountRoot string
	subnet         byte
	machines       []*machine
	named          int // named counts the machines that the site has ever had.
	keys           int // keys counts the cluster keys that the site has ever had.
	// lacksMasterKeys reports that the machines start without the master keys that all other sites share.
	lacksMasterKeys bool
	brokenLinks     map[[2]string]int // brokenLinks counts the faults that separate a pair of addresses.
	defaults        defaults
	isNetworkDown   bool // isNetworkDown reports that only the S3 clients reach the machines.
}

func (l *life) newSite(name string, n network) *site {
	l.sites++
	dir := filepath.Join(l.dir, fmt.Sprint(name, l.sites))
	must(os.MkdirAll(dir, 0o700))
	return &site{network: n, life: l, name: name, dir: dir, mountRoot: filepath.Join(dir, "mnt"), subnet: l.sites, brokenLinks: map[[2]string]int{}}
}

// found starts the first machine of a new cluster, and saves its secrets.
func (s *site) found(sizes []int64, redundancy string) {
	m := s.addMachine(sizes)
	m.flags.Redundancy = redundancy
	s.life.require("setup", startAll(m))
	s.saveKeys(m)
	copyTree(filepath.Join(m.system.dir, recoverykey.File), s.recoveryKey())
}

// saveKeys copies a new cluster key and its administrator's credential from a machine. The former cluster keys stay.
func (s *site) saveKeys(m *machine) {
	s.keys++
	copyTree(filepath.Join(m.system.dir, credential.AdminFile), s.credential())
	copyTree(filepath.Join(m.system.dir, credential.KeyFile), s.key())
}

func (s *site) key() string { return filepath.Join(s.dir, fmt.Sprint(s.keys, "-", credential.KeyFile)) }

func (s *site) recoveryKey() string { return filepath.Join(s.dir, recoverykey.File) }

func (s *site) credential() string { return filepath.Join(s.dir, credential.AdminFile) }

// addMachine sets up a machine with blank disks, and does not start it.
func (s *site) addMachine(sizes []int64) *machine {
	s.named++
	m := s.newMachine(fmt.Sprint("n", s.named), fmt.Sprintf("10.1.%d.%d", s.subnet, s.named))
	for _, size := range sizes {
		m.addDisk(size)
	}
	return m
}

func (s *site) newMachine(name, ip string) *machine {
	m := &machine{site: s, name: name, ip: ip, network: s.operator.AddHost(ip)}
	m.install()
	s.machines = append(s.machines, m)
	return m
}

// invite gives a new machine the flags with which it joins through a member.
func (s *site) invite(m, member *machine) error {
	invitations, err := query[container.Invitation](s, "invite", "--dir", member.system.dir)
	if err == nil {
		m.flags = container.Flags{Join: invitations[0].Address, Secret: invitations[0].Secret}
	}
	return err
}

// gateways returns the machines to which a client would send requests.
func (s *site) gateways() []*machine {
	return where(s.machines, func(m *machine) bool { return m.isServing() && !m.isLeaving })
}

// members returns the gateways that the other machines can reach.
func (s *site) members() []*machine {
	return where(s.gateways(), func(m *machine) bool { return !m.isIsolated })
}

func (s *site) disks() (all []*disk) {
	for _, m := range s.machines {
		all = append(all, m.disks...)
	}
	return all
}

func (s *site) machineOf(d *disk) *machine {
	return s.machines[slices.IndexFunc(s.machines, func(m *machine) bool { return slices.Contains(m.disks, d) })]
}

// shutDown ends a site that the life needs no longer.
func (s *site) shutDown() {
	for _, m := range s.machines {
		m.stop()
	}
}

// rewire applies the faults of the network. Only the cluster under test has such faults.
func (s *site) rewire() {
	if s != s.life.site {
		return
	}
	off, isolated, broken := map[string]bool{}, map[string]bool{}, maps.Clone(s.brokenLinks)
	for _, m := range s.machines {
		off[m.ip], isolated[m.ip] = m.isOff, m.isIsolated
	}
	isDown := s.isNetworkDown
	s.operator.Partition(func(from, to netip.Addr) bool {
		a, b := from.String(), to.String()
		isBetweenMachines := a != b && a != clientIP && b != clientIP
		return off[a] || isDown && isBetweenMachines || isolated[a] && !isolated[b] && b != clientIP || broken[[2]string{a, b}] > 0
	})
}

func (s *site) remotes() (addrs []string) {
	for _, m := range s.machines {
		addrs = append(addrs, m.ip+":1025")
	}
	return addrs
}

// output collects the output of a command, which may go on writing after an interruption.
type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(b)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return strings.TrimSpace(o.text.String())
}

// commander runs a foci command on the operator's host. Any goroutine may call a commander.
type commander func(ctx context.Context, stdin string, args ...string) (stdout string, err error)

func (s *site) commander() commander {
	env := map[string]string{"HOME": s.dir, "FOCI_REMOTE": strings.Join(s.remotes(), ","), "FOCI_CREDENTIAL": s.credential()}
	return func(ctx context.Context, stdin string, args ...string) (string, error) {
		limit := commandLimit
		if args[0] == "backups" {
			limit = backupLimit
		}
		var stdout, stderr output
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		a := &command.App{Stdin: strings.NewReader(stdin), Stdout: &stdout, Stderr: &stderr, Network: s.operator, Env: env}
		if status := cli.Run(ctx, a, args); status != command.StatusDone {
			return stdout.String(), fmt.Errorf("foci %s: status %d: %s %s", strings.Join(args, " "), status, &stderr, &stdout)
		}
		return stdout.String(), nil
	}
}

// prepare returns a function that runs a command. Any goroutine may call that function.
func (s *site) prepare(args ...string) func() (stdout string, err error) {
	run := s.commander()
	return func() (string, error) { return run(context.Background(), secretKey, args...) }
}

// run runs a command, and logs it with its result.
func (s *site) run(args ...string) error { return s.logged(args, s.prepare(args...)) }

func (s *site) logged(args []string, run func() (string, error)) error {
	end := s.defaults.begin(args)
	_, err := run()
	end(err)
	if err != nil {
		s.life.logf("%s: %.400s", s.name, strings.Join(strings.Fields(err.Error()), " "))
	} else {
		s.life.logf("%s: foci %s", s.name, strings.Join(args, " "))
	}
	return err
}

// query runs a command with --json, and returns the values that it has printed, even if its exit status is not 0.
func query[T any](s *site, args ...string) (all []T, err error) {
	stdout, err := s.prepare(append(args, "--json")...)()
	for d := json.NewDecoder(strings.NewReader(stdout)); ; {
		var v T
		switch decodeErr := d.Decode(&v); decodeErr {
		case nil:
			all = append(all, v)
		case io.EOF:
			return all, err
		default:
			return nil, fmt.Errorf("foci %s: %w in %q", strings.Join(args, " "), decodeErr, stdout)
		}
	}
}
