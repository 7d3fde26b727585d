package clustercmd

import (
	"bytes"
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
)

// nodeDirUsage describes the flag --dir of the commands that call [findNodeFiles].
const nodeDirUsage = "`directory` with a node's cluster.key (default: beside the credential, or as for foci serve DISK)"

// nodeFiles is the directory on this machine that holds the key of a running cluster. Keys reach the nodes only through
// such a directory and never through a request, so a stolen credential cannot make the nodes accept a key.
type nodeFiles struct {
	keyFile
	dir string
}

// findNodeFiles returns nil if the command does not run on a node of the cluster. The argument dir is the value of --dir.
func findNodeFiles(ctx context.Context, a *command.App, r *command.Remote, cl *client.Client, dir string) (*nodeFiles, error) {
	nodes, err := peer.Nodes(ctx, cl)
	if err != nil {
		return nil, err
	}
	if dir != "" {
		return openNodeFiles(dir, nodes)
	}
	var candidates []string
	if cfg, err := r.Config(); err == nil && cfg.Credential != "" {
		candidates = append(candidates, filepath.Dir(cfg.Credential))
	}
	if usual, err := container.DefaultDir(a.Host()); err == nil {
		candidates = append(candidates, usual)
	}
	for _, dir := range candidates {
		if f, err := openNodeFiles(dir, nodes); err == nil {
			return f, nil
		}
	}
	return nil, nil
}

func openNodeFiles(dir string, nodes []peer.NodeStatus) (_ *nodeFiles, err error) {
	f := &nodeFiles{dir: dir}
	f.Path = filepath.Join(dir, credential.KeyFile)
	if f.keys, err = readClusterKeys(f.Path); err != nil {
		return nil, err
	}
	if !signsWith(nodes, f.keys[0]) {
		return nil, &foci.Error{Kind: foci.Invalid, Where: f.Path, Msg: "no running node uses this key", Fix: "give the directory of one of this cluster's nodes with --dir"}
	}
	return f, nil
}

// signsWith reports whether a key is the first cluster key of any node.
func signsWith(nodes []peer.NodeStatus, key auth.Key) bool {
	public := auth.FixedKeys(key).PublicSealingKeys(time.Now())[0]
	return slices.ContainsFunc(nodes, func(n peer.NodeStatus) bool {
		return n.Node != nil && len(n.Node.SealingKeys) > 0 && bytes.Equal(n.Node.SealingKeys[0], public)
	})
}

// write replaces a file. The file gets the owner of the cluster key, so that the node can read what root has written.
func (f *nodeFiles) write(path string, text []byte) error {
	if err := files.WriteSecretLike(path, f.Path, text); err != nil {
		return &foci.Error{Kind: foci.ReadOnly, Where: path, Msg: "cannot be written", Err: vfs.Cause(err), Fix: "run the command as root or as the node's user"}
	}
	return nil
}

// masterKeyFile returns the file from which the node reads further master keys. The result is empty if the node has no
// such file. A node has none if its directory may also hold its data.
func (f *nodeFiles) masterKeyFile() string {
	if id, _, err := identity.LoadNewest(vfs.OS(), f.dir); err == nil && id.CopiesLayout {
		return filepath.Join(f.dir, credential.RestoredMasterKeyFile)
	}
	if exists(filepath.Join(f.dir, credential.LocalClusterFile)) {
		return filepath.Join(f.dir, credential.MasterKeyFile)
	}
	return ""
}
