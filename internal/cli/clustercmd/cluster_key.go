package clustercmd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
)

const clusterKeyHelp = `Change the file cluster.key of a running node. The file has one or two keys. The first key signs
certificates, and both are trusted. Run the commands as root or as the node's user. In a cluster of
several machines, run all commands on one machine, and copy the file to every other node after each command.

  # Rotation, step 1: create a new key
  foci cluster-key add
  # Rotation, step 2: sign with the new key
  foci cluster-key promote
  # Rotation, step 3: remove the old key
  foci cluster-key retire
  # Recover the secrets and credentials of a former key, after a restore or an adoption
  foci cluster-key recover --old-key old/cluster.key`

func clusterKeyCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use: "cluster-key", Short: "Rotate the cluster key", Long: clusterKeyHelp, Args: command.UsageArgs(cobra.NoArgs),
	}, clusterKeyAdd(a), clusterKeyPromote(a), clusterKeyRetire(a), clusterKeyRecover(a))
}

// keyFile is the file that the subcommands of foci cluster-key change.
type keyFile struct {
	Path string `json:"file"`
	keys []auth.Key
}

// pendingPath names the file that holds the fingerprint of a new key. The key file alone does not say whether its
// second key is new or old. Without the fingerprint, a repeated step could keep a stolen key, and remove the key that
// replaces it.
func (f *keyFile) pendingPath() string { return f.Path + ".pending" }

func (f *keyFile) secondFingerprint() string { return identity.FingerprintKeys(f.keys)[1] + "\n" }

// checkSecondKey checks that the file has two keys. The second key must be the new key if wantNew is true, and the old
// key otherwise.
func (f *keyFile) checkSecondKey(wantNew bool) error {
	e := &foci.Error{Kind: foci.PreconditionFailed, Where: f.Path}
	pending, err := files.ReadTextFile(files.OS(), f.pendingPath(), 1<<10)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return &foci.Error{Kind: foci.Invalid, Where: f.pendingPath(), Msg: "cannot be read", Err: vfs.Cause(err)}
	case len(f.keys) < 2:
		e.Msg, e.Fix = "the file has only one key", "begin a rotation with foci cluster-key add"
	case (string(pending) == f.secondFingerprint()) == wantNew:
		return nil
	case wantNew:
		e.Msg, e.Fix = "the second key is old, or was not created by foci cluster-key add on this machine", "if the new key is already first, run foci cluster-key retire"
	default:
		e.Msg, e.Fix = "the second key is the new key", "run foci cluster-key promote first; to abandon the rotation, delete "+f.pendingPath()+", and repeat this command"
	}
	return e
}

// changeKeys completes a subcommand. The function change edits the keys, and returns the message for the operator.
func changeKeys(a *command.App, c *cobra.Command, change func(context.Context, *keyFile) (string, error)) *cobra.Command {
	var f keyFile
	c.Flags().StringVar(&f.Path, "key", "", "the node's file with the cluster key (default: as for foci serve DISK)")
	c.RunE = func(c *cobra.Command, _ []string) (err error) {
		if f.Path == "" {
			dir, err := container.DefaultDir(a.Host())
			if err != nil {
				return err
			}
			f.Path = filepath.Join(dir, credential.KeyFile)
		}
		if f.keys, err = readClusterKeys(f.Path); err != nil {
			return err
		}
		message, err := change(c.Context(), &f)
		if err != nil {
			return err
		}
		if err := replaceKeyFile(f.Path, auth.KeysText(f.keys...)); err != nil {
			return err
		}
		if len(f.keys) == 1 {
			// A node keeps using its cached keys for this long. Wait, so that success means that the removed key is
			// refused.
			time.Sleep(auth.ReloadInterval)
		}
		return a.Print(f, func() error { return a.Line("%s", message) })
	}
	return c
}

func readClusterKeys(path string) ([]auth.Key, error) {
	keys, err := auth.LoadKeys(files.OS(), path, nil)
	if err != nil {
		return nil, err
	}
	return slices.Clone(keys.All(time.Now())), nil
}

func replaceKeyFile(path string, text []byte) error {
	if err := files.WriteSecretLike(path, path, text); err != nil {
		return &foci.Error{Kind: foci.ReadOnly, Where: path, Msg: "cannot be written", Err: vfs.Cause(err)}
	}
	return nil
}

func clusterKeyAdd(a *command.App) *cobra.Command {
	c := &cobra.Command{Use: "add", Short: "Create a key, and add it as the second key", Long: `Add a second key to the file. The command does not contact the cluster.

  # Begin a rotation with a new random key
  foci cluster-key add
  # Let a new cluster decrypt the secrets in another cluster's backup
  foci cluster-key add --old-key old/cluster.key`}
	oldKey := c.Flags().String("old-key", "", "add the first key of this `file` instead of a new key")
	return changeKeys(a, c, func(_ context.Context, f *keyFile) (string, error) {
		if len(f.keys) > 1 {
			return "", &foci.Error{
				Kind: foci.PreconditionFailed, Where: f.Path, Msg: "the file already has two keys",
				Fix: "finish the rotation or the restore first; see foci help cluster-key",
			}
		}
		if !c.Flags().Changed("old-key") {
			key, err := auth.NewKey(rand.Reader)
			if err != nil {
				return "", err
			}
			f.keys = append(f.keys, key)
			err = replaceKeyFile(f.pendingPath(), []byte(f.secondFingerprint()))
			return "added a new key to " + f.Path + "; copy the file to any other nodes, and run foci cluster-key promote", err
		}
		key, err := auth.LoadKey(files.OS(), *oldKey)
		if err == nil && key == f.keys[0] {
			err = foci.Errorf(foci.Invalid, "%s already has this key", f.Path)
		}
		f.keys = append(f.keys, key)
		return "added the key to " + f.Path + "; copy the file to any other nodes, and run foci cluster-key retire after the restore", err
	})
}

func clusterKeyPromote(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	c := &cobra.Command{Use: "promote", Short: "Sign with the second key", Long: `Wait until every node has both keys, and then swap the keys. A client must have connected since foci
cluster-key add, or it needs a new credential.

  # Continue a rotation
  foci cluster-key promote`}
	changeKeys(a, c, func(ctx context.Context, f *keyFile) (string, error) {
		if err := f.checkSecondKey(true); err != nil {
			return "", err
		}
		if err := f.awaitNodes(ctx, a, &r, nil); err != nil {
			return "", err
		}
		slices.Reverse(f.keys)
		return "swapped the keys in " + f.Path + "; copy the file to any other nodes, and run foci cluster-key retire when all clients have connected", nil
	})
	r.Add(a, c)
	return c
}

func clusterKeyRetire(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	c := &cobra.Command{Use: "retire", Short: "Remove the second key", Long: `Wait until every node signs with the first key, and no stored secret needs the second key. Then move the
second key to a file of its own, because earlier backups need it. Credentials, share links and derived key
pairs that depend on that key stop working.

  # Finish a rotation or a restore
  foci cluster-key retire`}
	changeKeys(a, c, func(ctx context.Context, f *keyFile) (string, error) {
		if err := f.checkSecondKey(false); err != nil {
			return "", err
		}
		if err := f.awaitNodes(ctx, a, &r, checkResealed); err != nil {
			return "", err
		}
		retired := fmt.Sprintf("%s.replaced-%d", f.Path, time.Now().Unix())
		err := replaceKeyFile(retired, auth.KeysText(f.keys[1]))
		_ = os.Remove(f.pendingPath()) // A leftover pending file is harmless, because it holds the first key's fingerprint.
		f.keys = f.keys[:1]
		return "moved the second key to " + retired + ", so the credentials that still depend on that key stop working; copy " + f.Path +
			" to any other nodes, and save both files on another machine", err
	})
	r.Add(a, c)
	return c
}

// keyPoll is the time between two checks of the nodes' keys.
const keyPoll = 500 * time.Millisecond

// nodesCheck returns an error of the kind NotReady if the operator has to wait.
type nodesCheck func(context.Context, *client.Client, []peer.NodeStatus) error

// awaitNodes waits until every node has the file's two keys in the same order, and until the optional check succeeds.
func (f *keyFile) awaitNodes(ctx context.Context, a *command.App, r *command.Remote, check nodesCheck) error {
	keys, err := auth.LoadKeys(files.OS(), f.Path, nil)
	if err != nil {
		return err
	}
	want := keys.PublicSealingKeys(time.Now())
	look := func(ctx context.Context, cl *client.Client) error {
		nodes, err := peer.Nodes(ctx, cl)
		if err != nil {
			return err
		}
		guests, err := peer.Guests(ctx, cl)
		if err != nil {
			return err
		}
		// A gateway that stores no data has the key too. A program that has joined as a node client reports no keys.
		gateways := slices.DeleteFunc(guests, func(n peer.NodeStatus) bool { return n.Node == nil || len(n.Node.SealingKeys) == 0 })
		for _, n := range slices.Concat(nodes, gateways) {
			if n.Node == nil || !slices.EqualFunc(n.Node.SealingKeys, want, slices.Equal) {
				return &foci.Error{Kind: foci.NotReady, Msg: "node " + n.Name + " is down, or has other keys than " + f.Path, Fix: "copy the file to that node, and start the node"}
			}
		}
		if check == nil {
			return nil
		}
		return check(ctx, cl, nodes)
	}
	defer a.Waiting("waiting until all nodes use the keys")()
	for deadline := time.Now().Add(r.Timeout); ; {
		if err = r.WithClient(ctx, look); err == nil {
			// A new connection renews this command's credential with the keys that the nodes have just loaded.
			return r.WithClient(ctx, look)
		}
		if foci.KindOf(err) != foci.NotReady || time.Now().After(deadline) || !wait.For(ctx, keyPoll) {
			return err
		}
	}
}

// checkResealed fails if the nodes can decrypt some stored secrets only with their second key.
func checkResealed(ctx context.Context, cl *client.Client, nodes []peer.NodeStatus) error {
	s := cl.Session(client.SessionOptions{})
	lostNow, err := sealing.LostKeys(ctx, s, nodes)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		n.Node.SealingKeys = n.Node.SealingKeys[:1]
	}
	lostAfter, err := sealing.LostKeys(ctx, s, nodes)
	if err == nil && len(lostAfter) > len(lostNow) {
		return &foci.Error{Kind: foci.NotReady, Msg: "some stored secrets still need the second key", Fix: "run foci doctor, and try again"}
	}
	return err
}
