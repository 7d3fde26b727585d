package container

import (
	"cmp"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/base/mounts"
	"github.com/foci-store/foci/internal/cluster/capacity"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/server/s3ca"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/storage/hardware"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/invite"
)

// The environment variables of foci container. With the suffix _FILE, each names a file that holds the value.
const (
	envAccessKey  = "FOCI_ACCESS_KEY"
	envSecretKey  = "FOCI_SECRET_KEY"
	envBuckets    = "FOCI_BUCKETS"
	envCompress   = "FOCI_COMPRESS"
	envSettings   = "FOCI_SETTINGS"
	envAddress    = "FOCI_ADDRESS"
	envNodeName   = "FOCI_NODE_NAME"
	envJoin       = "FOCI_JOIN"
	envClusterKey = "FOCI_CLUSTER_KEY"
	envGroup      = "FOCI_GROUP"
	envMachine    = "FOCI_MACHINE"
	envZone       = "FOCI_ZONE"
	envIndexDir   = "FOCI_INDEX_DIR"
	envDiskLimit  = "FOCI_DISK_LIMIT"
	envPlainHTTP  = "FOCI_PLAIN_HTTP"
	envS3Names    = "FOCI_S3_NAMES"

	envDisks           = "FOCI_DISKS"
	envRedundancy      = "FOCI_REDUNDANCY"
	envAllowSystemDisk = "FOCI_ALLOW_SYSTEM_DISK"
	envJoinSecret      = "FOCI_JOIN_SECRET"
	envAdopt           = "FOCI_ADOPT"
)

var variables = []string{
	envAccessKey, envSecretKey, envBuckets, envCompress, envSettings, envAddress, envNodeName, envJoin, envClusterKey,
	envGroup, envMachine, envZone, envIndexDir, envDiskLimit, envDisks, envRedundancy, envAllowSystemDisk, envJoinSecret,
	envPlainHTTP, envS3Names, envAdopt,
}

// meshPort is the default port for other nodes and for the foci command.
const meshPort = "1025"

// environment holds the parsed variables of foci container, or the equivalent flags of foci serve. A zero field means that its
// setting is not given.
type environment struct {
	declared Declaration
	settings tomlTable
	address  route.Address
	name     string
	join     []string
	keys     []auth.Key
	group    foci.Group
	place    layout.Place
	indexDir string
	limit    int64
	secret   *invite.Secret
	cluster  string
	s3       tomlTable // s3 holds the settings under [s3] that have their own variables.

	allowsSystemDisk bool
	fs               vfs.FS
	volumeOf         func(path string) hardware.Volume

	// The fields below concern only a node with named disks.
	disks          []string
	redundancy     capacity.Redundancy
	hasFlags       bool        // hasFlags reports that the settings come from foci serve or foci survive.
	isListInFile   bool        // isListInFile reports that the configuration file names the disks.
	certified      foci.NodeID // certified is the node's ID in the certificate of [tls].
	keyFile        string      // keyFile is the file from which the keys field was read.
	givenAddresses []settings.Address
	addresses      []settings.Address            // addresses is the result of [machine.chooseAddresses].
	confirm        func(*Loss) error             // confirm is [Flags.Confirm].
	askSystemDisk  func(dir, where string) error // askSystemDisk is [Flags.AskSystemDisk].
	adopts         bool                          // adopts is [Flags.Adopts].
	askAdoption    func() error                  // askAdoption is [Flags.AskAdoption].
	fstabPath      string
}

func newEnvironment(fsys vfs.FS) *environment {
	volumeOf := func(path string) hardware.Volume {
		v := hardware.Of(fsys, path)
		if v.Path == "" { // A simulated file system has no hardware, but its paths and devices still tell disks apart.
			abs, _ := filepath.Abs(path) // The start fails without a working directory.
			existing, real := hardware.Resolve(abs)
			v.Path = real
			v.FileSystem, _ = vfs.DiskID(fsys, existing) // Zero means unknown.
		}
		return v
	}
	return &environment{settings: tomlTable{}, s3: tomlTable{}, fs: fsys, volumeOf: volumeOf, fstabPath: mounts.FstabPath}
}

// readVariable returns the value of a variable, or the content of the file that NAME_FILE names.
func readVariable(getenv func(string) string, name string) (string, error) {
	value, path := getenv(name), getenv(name+"_FILE")
	switch {
	case path == "":
		return strings.TrimSpace(value), nil
	case value != "":
		return "", foci.Errorf(foci.Invalid, "both %s and %s_FILE are set: unset one of them", name, name)
	}
	text, err := files.ReadTextFile(files.OS(), path, maxFile)
	if err != nil { // The path is left out, because it may be a secret in the wrong variable.
		return "", foci.Errorf(foci.Invalid, "the file that %s_FILE names cannot be read: %v", name, vfs.Cause(err))
	}
	if value = strings.TrimSpace(string(text)); value == "" && name != envSettings && name != envBuckets {
		return "", foci.Errorf(foci.Invalid, "the file that %s_FILE names is empty", name)
	}
	return value, nil
}

func readEnvironment(h hostenv.Host) (*environment, error) {
	values := map[string]string{}
	for _, name := range variables {
		value, err := readVariable(h.Getenv, name)
		if err != nil {
			return nil, err
		}
		values[name] = value
	}
	return parseEnvironment(h.Files(), values)
}

func parseEnvironment(fsys vfs.FS, values map[string]string) (*environment, error) {
	e := newEnvironment(fsys)
	if err := e.parseAll(values); err != nil {
		return nil, err
	}
	e.cluster, _ = e.settings["cluster"].(string)
	switch access, secret := values[envAccessKey], values[envSecretKey]; {
	case (access == "") != (secret == ""):
		return nil, foci.Errorf(foci.Invalid, "only one of %s and %s is set: set both", envAccessKey, envSecretKey)
	case access != "":
		e.declared.Root = &User{Name: access, Rights: rights.Full().String(), Secret: secret}
		if auth.CheckClientName(access) != nil { // The value is left out, because it may be the secret.
			return nil, foci.Errorf(foci.Invalid, "%s: want 1 to %d letters, digits, '-', '.', '_', '@' and '+'", envAccessKey, auth.MaxName)
		}
		if err := account.CheckName(access); err != nil {
			return nil, fmt.Errorf("%s: %w", envAccessKey, err)
		}
		if err := account.CheckSecret(secret); err != nil {
			return nil, fmt.Errorf("%s: %w", envSecretKey, err)
		}
	}
	if err := e.declared.Check(); err != nil {
		return nil, fmt.Errorf("%s: %w", envBuckets, err)
	}
	return e, cmp.Or(e.checkSettings(), e.checkJoin(), e.checkDisks())
}

func (e *environment) parseAll(values map[string]string) error {
	for _, name := range variables {
		if values[name] == "" {
			continue
		}
		if err := cmp.Or(e.parse(name, values[name]), e.parseDisks(name, values[name])); err != nil {
			return fmt.Errorf("%s: %w", strings.TrimSuffix(e.term(name), "=true"), err)
		}
	}
	return nil
}

func splitList(value string) []string {
	return strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r <= ' ' })
}

// parseDisks is like [environment.parse] for the variables that concern named disks and invitations.
func (e *environment) parseDisks(name, value string) (err error) {
	switch name {
	case envDisks:
		e.disks = splitList(value)
		if len(e.disks) == 0 || slices.ContainsFunc(e.disks, func(dir string) bool { return !filepath.IsAbs(dir) }) {
			err = foci.Errorf(foci.Invalid, "want absolute paths, separated by commas or spaces, such as /disk1,/disk2")
		}
	case envRedundancy:
		e.redundancy, err = capacity.ParseRedundancy(value)
	case envAllowSystemDisk:
		if e.allowsSystemDisk, err = strconv.ParseBool(strings.ToLower(value)); err != nil {
			err = foci.Errorf(foci.Invalid, "want true or false")
		}
	case envAdopt:
		if e.adopts, err = strconv.ParseBool(strings.ToLower(value)); err != nil {
			err = foci.Errorf(foci.Invalid, "want true or false")
		}
	case envJoinSecret:
		e.secret = new(invite.Secret)
		*e.secret, err = invite.Parse(value)
	}
	return err
}

// checkJoin refuses the settings that contradict the way in which the node gets its cluster.
func (e *environment) checkJoin() error {
	switch {
	case e.secret != nil && (len(e.join) == 0 || strings.HasPrefix(e.join[0], "srv:")):
		return foci.Errorf(foci.Invalid, "%s needs %s with the address that foci invite has printed", e.term(envJoinSecret), e.term(envJoin))
	case e.secret != nil && e.keys != nil:
		return foci.Errorf(foci.Invalid, "give either %s or %s", e.term(envJoinSecret), e.term(envClusterKey))
	case e.join != nil && e.redundancy.Replicas > 0:
		return foci.Errorf(foci.Invalid, "%s applies only to a new cluster: omit it, and run foci redundancy after the join", e.term(envRedundancy))
	}
	return nil
}

// checkDisks refuses the variables that would have no effect. Some variables need FOCI_DISKS, and others do not apply
// if it is set.
func (e *environment) checkDisks() error {
	switch {
	case e.disks == nil && e.redundancy.Replicas > 0:
		return foci.Errorf(foci.Invalid, "%s needs %s", envRedundancy, envDisks)
	case e.disks == nil && e.adopts:
		return foci.Errorf(foci.Invalid, "%s needs %s", envAdopt, envDisks)
	case e.disks != nil && (e.group != 0 || e.settings["backend"] != nil):
		return foci.Errorf(foci.Invalid, "%s cannot be combined with %s or with [[backend]]", envDisks, envGroup)
	}
	return nil
}

// parse parses the value of one variable.
func (e *environment) parse(name, value string) (err error) {
	list := splitList(value)
	switch name {
	case envBuckets:
		for _, bucket := range list {
			e.declared.Buckets = append(e.declared.Buckets, Bucket{Name: bucket})
		}
	case envCompress:
		e.declared.Compress, err = client.ParseCompression(value)
	case envSettings:
		e.settings, err = parseTable([]byte(value))
	case envPlainHTTP:
		if e.s3["plain_http"], err = strconv.ParseBool(strings.ToLower(value)); err != nil {
			err = foci.Errorf(foci.Invalid, "want true or false")
		}
	case envS3Names:
		e.s3["names"] = list
		for _, name := range list {
			err = cmp.Or(err, s3ca.CheckName(name))
		}
	case envAddress:
		e.address, err = parseAddress(value)
	case envNodeName:
		if e.name = value; auth.CheckName(value) != nil {
			err = foci.Errorf(foci.Invalid, "want 1 to %d letters, digits, '-', '.' and '_'", auth.MaxName)
		}
	case envJoin:
		for _, remote := range list {
			_, bad := route.ParseRemote(remote)
			err = cmp.Or(err, bad)
		}
		if e.join = list; len(list) == 0 {
			err = foci.Errorf(foci.Invalid, "want the addresses of other nodes, separated by commas")
		}
	case envClusterKey:
		e.keys, err = auth.ParseKeys([]byte(strings.ReplaceAll(value, ",foci-", "\nfoci-")))
	case envMachine:
		e.place.Machine, err = value, settings.CheckPlace("machine", value)
	case envZone:
		e.place.Zone, err = value, settings.CheckPlace("zone", value)
	case envIndexDir:
		e.indexDir = value
		if !filepath.IsAbs(value) {
			err = foci.Errorf(foci.Invalid, "want the absolute path of a volume, such as /var/lib/foci-index")
		}
	case envDiskLimit:
		e.limit, err = layout.ParseLimit(value)
	case envGroup:
		g, bad := strconv.ParseUint(value, 10, 31)
		if e.group = foci.Group(g); bad != nil || g == 0 {
			err = foci.Errorf(foci.Invalid, "want a group number from 1, such as 2")
		}
	}
	return err
}

// parseAddress parses an address in which the port is optional.
func parseAddress(text string) (route.Address, error) {
	if a, err := route.ParseAddress(net.JoinHostPort(strings.Trim(text, "[]"), meshPort)); err == nil {
		return a, nil
	}
	return route.ParseAddress(text)
}

// checkSettings refuses the settings that the container or another variable controls.
func (e *environment) checkSettings() error {
	if disk, _ := e.settings["disk"].(tomlTable); disk["index_dir"] != nil && e.indexDir != "" {
		return foci.Errorf(foci.Invalid, "%s must not set disk.index_dir: %s is also set", envSettings, envIndexDir)
	}
	for _, c := range [][2]string{{"plain_http", envPlainHTTP}, {"names", envS3Names}} {
		if s3, _ := e.settings["s3"].(tomlTable); s3[c[0]] != nil && e.s3[c[0]] != nil {
			return foci.Errorf(foci.Invalid, "%s must not set s3.%s: %s is also set", envSettings, c[0], c[1])
		}
	}
	for _, c := range []struct {
		key, why string
		taken    bool
	}{
		{"dir", "the volume is the node's directory", true},
		{"role", "the container runs a storage node", true},
		{"tls", "the container authenticates nodes with the cluster key", true},
		{"name", "use " + envNodeName, true},
		{"key", "use " + envClusterKey, true},
		{"seeds", "use " + envJoin, true},
		{"address", envAddress + " is also set", e.address != route.Address{}},
		{"machine", envMachine + " is also set", e.place.Machine != ""},
		{"zone", envZone + " is also set", e.place.Zone != ""},
	} {
		for key := range e.settings {
			if c.taken && strings.EqualFold(key, c.key) {
				return foci.Errorf(foci.Invalid, "%s must not set %s: %s; for full control, put a foci.toml on the volume", envSettings, c.key, c.why)
			}
		}
	}
	return nil
}
