package clustercmd

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/remote/recovery"
	"github.com/foci-store/foci/internal/server/s3ca"
	"github.com/foci-store/foci/internal/transport/auth"
)

// This file is the step of foci confirm-restore that decides about the credentials of the old cluster key.

// oldAccess is the content of the held item. It holds no secret in plain text.
type oldAccess struct {
	Succession  []byte `json:"succession"`             // Succession is the result of [auth.Succession].
	S3Authority []byte `json:"s3_authority,omitempty"` // S3Authority is the result of [s3ca.Reseal].
	// RecoveryKey is the public half of the old cluster's recovery key. It is empty if the restore has not used that key.
	RecoveryKey string `json:"recovery_key,omitempty"`
}

// sign returns a MAC, followed by o as JSON. Any administrator can write a held item, so without the MAC a stolen credential
// could make the confirmation install the thief's own authority.
func (o oldAccess) sign(present auth.Key) ([]byte, error) {
	text, err := json.Marshal(o)
	return append(oldAccessMAC(present, text), text...), err
}

func oldAccessMAC(k auth.Key, text []byte) []byte {
	secret := k.Derive("foci held access 1")
	h := hmac.New(sha256.New, secret[:])
	h.Write(text)
	return h.Sum(nil)
}

// openOldAccess is the inverse of [oldAccess.sign].
func openOldAccess(content []byte, present auth.Key) (o oldAccess, ok bool) {
	if len(content) < sha256.Size {
		return o, false
	}
	mac, text := content[:sha256.Size], content[sha256.Size:]
	ok = hmac.Equal(mac, oldAccessMAC(present, text)) && json.Unmarshal(text, &o) == nil
	return o, ok
}

// oldKeyStep asks whether the old cluster key may have been stolen, and acts on the answer.
type oldKeyStep struct {
	a                *command.App
	remote           *command.Remote
	isSafe, isStolen bool
	dir              string
	// newRecoveryKey is the file of the key that has replaced the old cluster's recovery key, or is empty.
	newRecoveryKey string
}

func (k *oldKeyStep) addFlags(c *cobra.Command) {
	c.Flags().BoolVar(&k.isSafe, "old-key-safe", false, "nobody else can have the old cluster key, so the credentials of mounts and clients work again")
	c.Flags().BoolVar(&k.isStolen, "old-key-stolen", false, "the old cluster key may have been stolen, so everything that it has signed or encrypted must be replaced")
	c.Flags().StringVar(&k.dir, "dir", "", nodeDirUsage)
}

// exposedKinds lists the kinds of restored items that stay switched off after a theft of the old key. The thief can
// decrypt the secrets of users and providers. A job would send new data and keys to a store or a repository, and the
// thief can decrypt the keys that give access to both.
var exposedKinds = []held.Kind{held.User, held.Provider, held.Logging, held.Job}

// choose adds the decision about the old key to c. Without an answer, the old credentials stay held, so --yes never
// trusts a key.
func (k *oldKeyStep) choose(ctx context.Context, s *client.Session, c *held.Choice, mayAsk bool) error {
	names := []string{string(held.ClusterKey), held.Item{Kind: held.ClusterKey, Name: oldKeyItem}.String()}
	isNamed := func(list []string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(list, name) })
	}
	k.isStolen = k.isStolen || isNamed(c.Revoke)
	if k.isSafe && k.isStolen || (k.isSafe || k.isStolen) && isNamed(c.Skip) {
		return command.Usagef("give only one of --old-key-safe, --old-key-stolen and --skip %s", held.ClusterKey)
	}
	_, version, err := held.Read(ctx, s, held.Name(held.ClusterKey, oldKeyItem))
	if err != nil {
		return err
	}
	if !version.IsZero() && !k.isSafe && !k.isStolen && !isNamed(c.Skip) {
		k.ask(ctx, mayAsk)
	}
	if k.isSafe || k.isStolen {
		c.OldKey = func(ctx context.Context, content []byte, isTrusted bool) error {
			if !isTrusted {
				return k.replaceRecoveryKey(ctx, s.Client(), content) // The finish method does the rest, even if no item is held.
			}
			return k.trust(ctx, s.Client(), content)
		}
	}
	if !k.isStolen {
		return nil
	}
	c.Revoke = append(c.Revoke, string(held.ClusterKey))
	if !slices.Contains(c.Skip, string(held.Secret)) {
		c.Revoke = append(c.Revoke, string(held.Secret))
	}
	for _, kind := range exposedKinds {
		if !slices.Contains(c.Revoke, string(kind)) {
			c.Skip = append(c.Skip, string(kind))
		}
	}
	return revokeSchedules(ctx, s, c)
}

// revokeSchedules keeps the next confirmation from resuming the restored backup schedules. The thief's recovery key opens
// their repositories, including all later backups, and a schedule cannot change its location.
func revokeSchedules(ctx context.Context, s *client.Session, c *held.Choice) error {
	items, err := held.List(ctx, s)
	if err != nil {
		return err
	}
	jobs, err := job.Store{Session: s}.List(ctx)
	for _, it := range items {
		isSchedule := slices.ContainsFunc(jobs, func(j job.Job) bool { return j.Kind == job.Backup && j.Name == it.Name })
		if it.Kind == held.Job && isSchedule && !slices.Contains(c.Skip, it.String()) {
			c.Revoke = append(c.Revoke, it.String())
		}
	}
	return err
}

func (k *oldKeyStep) ask(ctx context.Context, mayAsk bool) {
	if mayAsk {
		answer := k.a.Ask(ctx, "Could anyone else have the old cluster key, for example because the old server, its system disk or "+
			"the recovery key was stolen? [y/n]")
		k.isStolen, k.isSafe = answer == "y" || answer == "yes", answer == "n" || answer == "no"
	}
	if !k.isSafe && !k.isStolen {
		k.a.Message("the old credentials of mounts and clients stay off until you give --old-key-safe or --old-key-stolen")
	}
}

// trust makes this machine's node accept the old credentials.
func (k *oldKeyStep) trust(ctx context.Context, cl *client.Client, content []byte) error {
	node, err := findNodeFiles(ctx, k.a, k.remote, cl, k.dir)
	if err != nil {
		return err
	}
	if node == nil {
		return &foci.Error{
			Kind: foci.Denied, Msg: "only a command with the cluster key can make the nodes accept old credentials",
			Fix: "run the command on a node, as root or as the node's user; add --dir if the node has another directory",
		}
	}
	old, ok := openOldAccess(content, node.keys[0])
	if !ok {
		return &foci.Error{
			Kind: foci.Denied, Msg: "the item was not created with the present cluster key",
			Fix: "run foci cluster-key recover on a node, with the old key or the recovery key, and repeat this command",
		}
	}
	path := auth.SuccessionFile(node.Path)
	if err := node.write(path, old.Succession); err != nil {
		return err
	}
	if err := noteOldCredentials(ctx, cl, true); err != nil {
		return err
	}
	wait.For(ctx, auth.ReloadInterval) // Wait, so that the node has loaded the file before the command reports success.
	k.a.Message("the old credentials of mounts and clients work again")
	if len(peer.Of(cl).Layout().Nodes) > 1 {
		k.a.Message("copy %s to the same place on the other machines; until then, only this machine accepts the old credentials", path)
	}
	k.a.Message("share links, temporary credentials and the key pairs of foci access-key derive must be created again")
	if old.S3Authority != nil {
		return k.restoreS3Authority(ctx, node, old.S3Authority)
	}
	if peer.Of(cl).Layout().Gateways.Authority != nil {
		k.a.Message("S3 clients that use HTTPS must trust this cluster's authority, which foci s3-ca prints")
	}
	return nil
}

// noteOldCredentials tells foci status whether a trial has credentials that will expire.
func noteOldCredentials(ctx context.Context, cl *client.Client, areAccepted bool) error {
	return job.Store{Session: cl.Session(client.SessionOptions{})}.NoteOldCredentials(ctx, areAccepted)
}

// restoreS3Authority gives the node the old authority for S3, and waits until the node has picked up the file.
func (k *oldKeyStep) restoreS3Authority(ctx context.Context, node *nodeFiles, text []byte) error {
	path := s3ca.RestoredFile(node.Path)
	if err := node.write(path, text); err != nil {
		return err
	}
	for deadline := time.Now().Add(k.remote.Timeout); exists(path); {
		if time.Now().After(deadline) || !wait.For(ctx, keyPoll) {
			return &foci.Error{
				Kind: foci.NotReady, Where: path, Msg: "the node has not loaded the old cluster's certificate authority for S3 yet",
				Fix: "check that this machine's node runs, read its log, and repeat this command",
			}
		}
	}
	k.a.Message("S3 serves HTTPS with the old cluster's authority, so S3 clients keep their old %s", s3ca.File)
	return nil
}

// replaceRecoveryKey replaces the recovery key that the cluster has inherited in the restore. The thief may have that key too,
// and the next backup would seal the new cluster key to it.
func (k *oldKeyStep) replaceRecoveryKey(ctx context.Context, cl *client.Client, content []byte) error {
	if len(content) == 0 || recovery.StateOf(cl) != recovery.Confirmed {
		return nil
	}
	node, err := findNodeFiles(ctx, k.a, k.remote, cl, k.dir)
	if err != nil || node == nil { // The revocations must also work from another machine, where finish gives the advice.
		return err
	}
	if old, ok := openOldAccess(content, node.keys[0]); ok && old.RecoveryKey != recovery.Recipient(cl) {
		return nil
	}
	k.newRecoveryKey, err = recovery.Replace(ctx, cl, node.Path)
	return err
}

// finish stops trusting a stolen key, if the node trusted it, and lists everything that the key has exposed.
func (k *oldKeyStep) finish(ctx context.Context, cl *client.Client) error {
	if !k.isStolen {
		return nil
	}
	node, err := findNodeFiles(ctx, k.a, k.remote, cl, k.dir)
	if err != nil {
		return err
	}
	if node != nil {
		if err := k.distrust(ctx, node); err != nil {
			return err
		}
		if err := noteOldCredentials(ctx, cl, false); err != nil {
			return err
		}
	}
	k.a.Message("the old cluster key may have been stolen, so replace everything that the key has signed or can open:")
	k.a.Message("%s", reissueAdvice)
	// Pass a dummy node without keys. It can decrypt nothing, so the call lists every secret.
	remedies, err := secretsUnknownTo(ctx, cl, []peer.NodeStatus{{Node: new(report.NodeReport)}})
	items, listErr := held.List(ctx, cl.Session(client.SessionOptions{}))
	for _, it := range items {
		if it.Kind == held.Provider { // A held provider has no record of its own yet.
			remedies = append(remedies, "revoke the secrets of provider "+command.Printable(it.Name)+" at its issuer, and later set new ones with foci provider set")
		}
	}
	for _, remedy := range remedies {
		k.a.Message("%s", remedy)
	}
	if peer.Of(cl).Layout().Gateways.Authority != nil {
		k.a.Message("give each S3 client the output of foci s3-ca in place of its old %s", s3ca.File)
	}
	k.a.Message("revoke the destinations' old secrets at their stores, and rotate the master keys if they were on the old server")
	if k.newRecoveryKey != "" {
		k.a.Message("the cluster has a new recovery key; copy %s to a safe place away from the server, and run foci recovery-key confirm", k.newRecoveryKey)
	} else {
		k.a.Message("if the cluster still has the old recovery key, run foci recovery-key create --replace on a node")
	}
	k.a.Message("the old recovery key still opens the existing repositories, so the backup schedules stay paused; " +
		"remove each schedule, and add it again with a new, empty location")
	if len(items) > 0 {
		k.a.Message("then run foci confirm-restore again without --old-key-stolen, to switch on the remaining items")
	}
	return errors.Join(err, listErr)
}

// distrust undoes an earlier confirmation with --old-key-safe.
func (k *oldKeyStep) distrust(ctx context.Context, node *nodeFiles) error {
	if node.checkSecondKey(false) == nil {
		k.a.Message("%s has a second key, which the nodes still accept; remove it with foci cluster-key retire", node.Path)
	}
	path := auth.SuccessionFile(node.Path)
	switch err := os.Remove(path); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return &foci.Error{Kind: foci.ReadOnly, Where: path, Msg: "cannot be deleted, so the old credentials still work", Err: err, Fix: "run the command as root"}
	}
	wait.For(ctx, auth.ReloadInterval)
	k.a.Message("deleted %s; delete any copies on other machines, run foci s3-ca --replace, and replace the cluster key, "+
		"because a forged credential may have been renewed under that key", path)
	return nil
}
