package clustercmd

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/remote/destination"
)

// secretsWait limits how long a starting node waits for the list of the secrets that were encrypted with a lost key.
const secretsWait = 10 * time.Second

func askAdoption(ctx context.Context, a *command.App) error {
	a.Message("the disks hold a cluster, but cluster.key is missing; if you have a copy, answer no, and give it with --key")
	return a.Confirm(ctx, "Foci can continue with a new key: all objects stay, but users and clients need new secrets and credentials")
}

// explainAdoption tells the operator what has stopped working because the cluster key is lost.
func explainAdoption(ctx context.Context, a *command.App, n *node.Node, keyFile string) {
	a.Message("the disks have a new cluster key; keep a copy of %s on another machine", keyFile)
	a.Message("%s", reissueAdvice)
	own := client.Hosted(n.Peer())
	defer own.Close() // The node's peer stays open.
	ctx, cancel := context.WithTimeout(ctx, secretsWait)
	defer cancel()
	remedies, err := lockedSecrets(ctx, own)
	for err != nil && wait.For(ctx, keyPoll) {
		remedies, err = lockedSecrets(ctx, own)
	}
	for _, remedy := range remedies {
		a.Message("%s", remedy)
	}
	if err != nil {
		a.Message("the secrets that you must set again cannot be listed yet (%v); run foci doctor", err)
	}
	if err != nil || len(remedies) > 0 {
		a.Message("the old secrets stay stored; if you find the old key, or have a backup and its recovery key, see foci help cluster-key recover")
	}
	if n.Layout().Recovery != nil {
		a.Message("encrypted backups stop until you run foci cluster-key recover LOCATION --recovery-key FILE; " +
			"if the recovery key is lost too, run foci recovery-key create --replace, and back up to a new location")
	}
	if err := n.Keys().Check(); err != nil {
		a.Message("encrypted objects still need their master key; give its file with --master-key-file, or see foci help cluster-key recover")
	}
}

// reissueAdvice names the credentials that are derived from a cluster key or signed with it. The cluster has no list of
// them.
const reissueAdvice = "give each mount and client a new credential with foci client-credential; " +
	"share links, temporary credentials and the key pairs of foci access-key derive must be created again too"

// lockedSecrets returns a remedy for each stored secret that the nodes cannot decrypt.
func lockedSecrets(ctx context.Context, cl *client.Client) ([]string, error) {
	nodes, err := peer.Nodes(ctx, cl)
	if err != nil {
		return nil, err
	}
	return secretsUnknownTo(ctx, cl, nodes)
}

// secretsUnknownTo returns a remedy for each stored secret that the given nodes cannot decrypt.
func secretsUnknownTo(ctx context.Context, cl *client.Client, nodes []peer.NodeStatus) (remedies []string, err error) {
	s := cl.Session(client.SessionOptions{})
	users := account.Users{Session: s}
	for _, kind := range []struct {
		list   func(context.Context, []peer.NodeStatus) ([]string, error)
		remedy string
	}{
		{users.LockedOut, "user NAME needs a new secret: foci user rotate-secret NAME --only"},
		{users.LockedOutKeys, "access key NAME must be replaced with foci access-key rm and foci access-key add"},
		{openid.Store{Session: s}.LockedOut, "provider NAME needs a new secret: foci provider set NAME, with --client-secret or --bearer-token"},
		{destination.NewStore(s).LockedOut, "destination NAME needs a new secret: foci destination set NAME --secret FILE"},
	} {
		names, listErr := kind.list(ctx, nodes)
		err = errors.Join(err, listErr)
		for _, name := range names {
			remedies = append(remedies, strings.ReplaceAll(kind.remedy, "NAME", command.Printable(name)))
		}
	}
	return remedies, err
}
