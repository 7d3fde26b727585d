package container

import (
	"cmp"
	"context"
	"log/slog"
	"path/filepath"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/transport/auth"
)

// This file turns the flags of foci serve DISK into the settings of a node.

// SystemDir is the node's directory in the container image and in the Debian package.
const SystemDir = "/var/lib/foci"

// flagNames holds the flag of foci serve that replaces each variable of foci container.
var flagNames = map[string]string{
	envJoin: "--join", envJoinSecret: "--secret", envClusterKey: "--key", envNodeName: "--name",
	envRedundancy: "--redundancy", envAllowSystemDisk: "--allow-system-disk", envAdopt: "--adopt",
}

// term returns the name by which the operator knows a setting.
func (e *environment) term(variable string) string {
	switch {
	case e.hasFlags:
		return flagNames[variable]
	case variable == envAllowSystemDisk, variable == envAdopt:
		return variable + "=true"
	}
	return variable
}

// DefaultDir returns the node's directory for a command without --dir. If $XDG_STATE_HOME is an absolute path, the
// directory is $XDG_STATE_HOME/foci. Otherwise it is [SystemDir] for root and for a user whose home is SystemDir, and
// ~/.local/state/foci for all other users.
func DefaultDir(h hostenv.Host) (string, error) {
	home, err := h.HomeDir()
	switch state := h.Getenv("XDG_STATE_HOME"); {
	case filepath.IsAbs(state):
		return filepath.Join(state, "foci"), nil
	case h.IsRoot(), home == SystemDir:
		return SystemDir, nil
	case err != nil:
		return "", foci.Errorf(foci.Invalid, "the user has no home directory for the keys: give --dir")
	}
	return filepath.Join(home, ".local", "state", "foci"), nil
}

// Flags holds the arguments of foci serve DISK and of foci survive that are not settings of a node.
type Flags struct {
	Disks            []string
	Join, Secret     string
	Redundancy       string
	AllowsSystemDisk bool
	// AskSystemDisk is nil unless an operator can answer a prompt. It returns an error unless the operator accepts that
	// a new cluster stores its data in dir. The "where" argument describes dir, as in "is on the system disk".
	AskSystemDisk func(dir, where string) error
	// Adopts lets a single machine whose cluster key is lost continue with a new key.
	Adopts bool
	// AskAdoption is nil unless an operator can answer a prompt. It returns an error unless the operator agrees to adopt the disks.
	AskAdoption func() error
	// Confirm is nil except for foci survive. It returns an error unless the operator accepts the loss.
	Confirm func(*Loss) error
}

// PrepareDisks prepares the node of foci serve DISK. The "given" argument holds the settings that the operator has
// chosen. The caller has checked that those settings suit a list of disks.
func PrepareDisks(ctx context.Context, h hostenv.Host, f *Flags, given settings.Node, log *slog.Logger) (*Node, error) {
	e := newEnvironment(h.Files())
	e.hasFlags = true
	err := e.parseAll(map[string]string{envJoin: f.Join, envJoinSecret: f.Secret, envRedundancy: f.Redundancy, envNodeName: given.Name})
	if err != nil {
		return nil, err
	}
	e.disks, e.confirm, e.cluster = f.Disks, f.Confirm, given.Cluster
	e.askSystemDisk, e.allowsSystemDisk = f.AskSystemDisk, f.AllowsSystemDisk || given.AllowSystemDisk
	e.adopts, e.askAdoption = f.Adopts, f.AskAdoption
	if len(f.Disks) == 0 {
		e.disks, e.isListInFile = given.Disks, true
	}
	return e.prepareDisks(ctx, h, given, log)
}

func (e *environment) prepareDisks(ctx context.Context, h hostenv.Host, given settings.Node, log *slog.Logger) (*Node, error) {
	vol, lock, err := openVolume(e.fs, given.Dir)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	if path, _ := filepath.Abs(given.Key); given.Key != "" && path != vol.path(credential.KeyFile) {
		text, err := files.ReadTextFile(files.OS(), path, maxFile)
		if err == nil {
			e.keys, err = auth.ParseKeys(text)
		}
		if err != nil {
			return nil, &foci.Error{Kind: foci.Invalid, Where: path, Msg: "the cluster key cannot be used", Err: err}
		}
		e.keyFile = path
	}
	if err := e.checkJoin(); err != nil {
		return nil, err
	}
	if err := e.useCertificate(vol, given.TLS, log); err != nil {
		return nil, err
	}
	e.givenAddresses = given.Addresses
	n := &Node{host: h, vol: vol, log: log, config: &given, groups: usualReplicas}
	n.Placing.Place = given.Place(h)
	return n, n.prepareMachine(ctx, e, h.Hostname())
}

// useCertificate takes the node's ID and the name of its cluster from the section [tls], if that section is set.
func (e *environment) useCertificate(vol *volume, t settings.TLS, log *slog.Logger) error {
	if t == (settings.TLS{}) {
		return nil
	}
	certificates, err := auth.LoadCertificates(files.OS(), auth.Files{Cert: t.Cert, Key: t.Key, CA: t.CA, IssuingKey: t.IssuingKey}, log)
	if err != nil {
		return err
	}
	if err := auth.WithCertificates(certificates, nil).Fit(foci.RoleData); err != nil {
		return err
	}
	name := certificates.Name()
	e.certified, vol.tls = name.Node, t
	if name.Cluster != auth.AnyCluster {
		e.cluster = cmp.Or(e.cluster, name.Cluster)
	}
	return nil
}

// Complete extends the operator's settings with the values that a start with named disks has chosen. It does nothing
// for other nodes.
func (n *Node) Complete(c *settings.Node) {
	m := n.machine
	if m == nil {
		return
	}
	e := m.env
	c.Dir, c.Key, c.Cluster, c.Name = n.vol.dir, n.vol.path(credential.KeyFile), e.cluster, e.name
	c.Backends = nil
	for _, dir := range m.plan.Fresh {
		c.Backends = append(c.Backends, settings.Backend{Dir: dir})
	}
	if !e.hasFlags { // The generated file of a container has the other settings.
		return
	}
	c.Seeds = append(e.seeds(), c.Seeds...)
	c.Addresses = e.addresses
	if e.isListInFile { // The configuration file also determines whether S3 and the console are served.
		return
	}
	remembered := m.listeners()
	c.FollowsAddresses = true
	c.S3.Listen = cmp.Or(c.S3.Listen, m.listenAddress(remembered.S3, "9000"))
	if c.Console.Listen == "" && !n.vol.leavesCredential() { // A console signs a certificate for each login.
		c.Console.Listen = m.listenAddress(remembered.Console, "9001")
	}
	if settings.IsExposed(c.Console.Listen) && c.Console.Cert == "" && len(c.Console.TrustedProxies) == 0 {
		c.Console.SelfSigned = true
	}
}

// WasOnLoopback reports whether the node has named disks, and had only a loopback address before this start.
func (n *Node) WasOnLoopback() bool { return n.machine != nil && n.machine.wasOnLoopback }

func (e *environment) seeds() (all []route.Remote) {
	for _, text := range e.join {
		remote, _ := route.ParseRemote(text) // The text has been validated.
		all = append(all, remote)
	}
	return all
}
