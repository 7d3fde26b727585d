package localcluster

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/server/settings"
)

// The names of the files in a node's directory.
const (
	ConfigFile = settings.File
	layoutFile = "layout.json" // the cluster's directory also has a file of this name
)

// create writes any missing layout and configuration files, so it also completes an interrupted
// first run.
func (l *Spec) create(nodes []Node, configure func(*Spec, Node) ([]byte, error)) error {
	if err := l.makeKey(); err != nil {
		return err
	}
	if err := l.makeMasterKey(nodes); err != nil {
		return err
	}
	text, err := l.layoutText(nodes)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if err := os.MkdirAll(n.Dir, 0o755); err != nil {
			return err
		}
		config, err := configure(l, n)
		if err != nil {
			return err
		}
		if err := writeMissing(filepath.Join(n.Dir, ConfigFile), config); err != nil {
			return err
		}
		if err := writeMissing(filepath.Join(n.Dir, layoutFile), text); err != nil {
			return err
		}
	}
	return nil
}

// layoutText returns the cluster's layout file, and creates the file if it is missing.
func (l *Spec) layoutText(nodes []Node) ([]byte, error) {
	path := filepath.Join(l.Dir, layoutFile)
	text, err := os.ReadFile(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return text, err
	}
	made, err := layout.Init(l.plan(nodes), rand.Reader)
	if err != nil {
		return nil, err
	}
	if text, err = made.Marshal(); err != nil {
		return nil, err
	}
	return text, credential.WriteFile(path, text, 0o644)
}

// plan returns the nodes file that an operator would write for this cluster.
func (l *Spec) plan(nodes []Node) *layout.Plan {
	p := &layout.Plan{Cluster: l.Cluster}
	for g := range l.Replicas {
		p.DefaultGroups = append(p.DefaultGroups, foci.Group(g+1))
	}
	for _, n := range nodes {
		planned := layout.PlanNode{Name: n.Name, Addrs: []route.Address{n.Addr}}
		for _, d := range n.Disks() {
			planned.Backends = append(planned.Backends, layout.PlanBackend{Group: d.Group, Dir: filepath.Join(n.Dir, d.Dir)})
		}
		p.Nodes = append(p.Nodes, planned)
	}
	return p
}

func writeMissing(path string, text []byte) error { return writeMissingAs(path, text, 0o644) }

// writeMissingAs writes a file with the given permissions, unless the file already exists.
func writeMissingAs(path string, text []byte, mode fs.FileMode) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return credential.WriteFile(path, text, mode)
}
