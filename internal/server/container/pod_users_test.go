package container

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// chartUsers is a cluster whose users come from the values of Helm releases.
type chartUsers struct {
	*testing.T
	cluster *testcluster.Cluster
	users   account.Users
	secrets string // secrets is the directory in which the Secrets are mounted.
}

// newPod returns a pod with a new volume.
func (c chartUsers) newPod() *Node {
	vol, lock, err := openVolume(hostWith().Files(), c.TempDir())
	must(c.T, err)
	must(c.T, lock.Close())
	writeFile(c.T, vol.dir, credential.KeyFile, string(account.Open.Text()))
	return &Node{vol: vol, log: quiet, served: c.cluster.Nodes[0]}
}

// upgrade gives a pod the values of a release that lists the named users, and lets the pod apply the values.
func (c chartUsers) upgrade(pod *Node, release string, names ...string) {
	var users []map[string]string
	for _, name := range names {
		users = append(users, map[string]string{"name": name, "rights": "docs=r", "secret": filepath.Join(c.secrets, name)})
	}
	list, err := json.Marshal(users)
	must(c.T, err)
	spec, err := parsePodSpec(fmt.Sprintf(`{"release": %q, "secret": "keys", "config": "foci.toml", "disks": 1, "protocol": %d, "root": %q, "users": %s}`,
		release, wire.Protocol, c.secrets, list))
	must(c.T, err)
	pod.declared = func() (*Declaration, error) { return spec.declaration(volumeState{}) }
	pod.provision(c.Context())
}

func (c chartUsers) setSecret(name, text string) { writeFile(c.T, c.secrets, name, text) }

func (c chartUsers) deleteSecret(name string) { must(c.T, os.Remove(filepath.Join(c.secrets, name))) }

func (c chartUsers) setDisabled(name string, disabled bool) {
	must(c.T, c.users.Change(c.Context(), name, func(a *account.Access) { a.Disabled = disabled }))
}

// want checks the list of all users, in which a disabled user has parentheses.
func (c chartUsers) want(when, list string) {
	c.Helper()
	var names []string
	for u, err := range c.users.All(c.Context()) {
		must(c.T, err)
		if u.Disabled {
			u.Name = "(" + u.Name + ")"
		}
		names = append(names, u.Name)
	}
	if got := strings.Join(names, " "); got != list {
		c.Errorf("%s: the users are %s, want %s", when, got, list)
	}
}

func TestUsersThatLeaveTheValues(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(chartUsers, *Node){
		"leave and return": chartUsers.leaveAndReturn,
		"missing Secrets":  chartUsers.missingSecrets,
		"administrator":    chartUsers.administratorsUsers,
		"other pods":       chartUsers.otherPods,
		"new root":         chartUsers.newRoot,
	} {
		bubble.Run(t, name, func(t *testing.T) {
			cluster := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1)})
			session := client.Hosted(cluster.Nodes[0].Peer()).Session(client.SessionOptions{})
			c := chartUsers{t, cluster, account.Users{Session: session}, t.TempDir()}
			c.setSecret(accessKeyField, "root")
			for _, name := range []string{secretKeyField, "ann", "bob", "cat"} {
				c.setSecret(name, "secret-of-"+name)
			}
			pod := c.newPod()
			c.upgrade(pod, "foci", "ann", "bob")
			c.want("after the installation", "ann bob root")
			test(c, pod)
		})
	}
}

func (c chartUsers) leaveAndReturn(pod *Node) {
	c.upgrade(pod, "foci")
	c.want("after both users have left", "(ann) (bob) root")
	c.setSecret("bob", "secret-of-another-bob")
	c.upgrade(pod, "foci", "ann", "bob")
	c.want("after a return with the same secret and with another secret", "ann (bob) root")
	c.upgrade(c.newPod(), "foci", "ann", "bob")
	c.want("after another pod has applied the new secret", "ann (bob) root")
	c.setDisabled("bob", false)
	c.upgrade(pod, "foci", "ann")
	c.want("after a user has left again", "ann (bob) root")
}

func (c chartUsers) missingSecrets(pod *Node) {
	for _, name := range []string{accessKeyField, secretKeyField, "ann", "bob"} {
		c.deleteSecret(name)
	}
	c.upgrade(pod, "foci", "ann", "bob")
	c.upgrade(c.newPod(), "foci", "ann", "bob")
	c.want("without any Secret", "ann bob root")
	c.upgrade(pod, "foci", "ann")
	c.want("after a user without a Secret has left", "ann (bob) root")
}

func (c chartUsers) administratorsUsers(pod *Node) {
	ctx := c.Context()
	must(c.T, c.users.Create(ctx, "cat", account.Access{}, account.NewSecret()))
	c.setDisabled("ann", true)
	c.upgrade(pod, "foci", "cat")
	c.setDisabled("bob", false)
	c.upgrade(pod, "foci", "ann")
	c.want("after the administrator has disabled ann, enabled bob and created cat", "(ann) bob cat root")

	must(c.T, c.users.Remove(ctx, "ann"))
	must(c.T, c.users.Remove(ctx, "bob"))
	c.upgrade(pod, "foci", "ann", "bob")
	c.want("after the values have listed removed users", "cat root")
	must(c.T, c.users.TakeOver(ctx, "ann", account.Access{}, account.NewSecret()))
	c.upgrade(pod, "foci")
	c.want("after the administrator has taken over a name", "ann cat root")
}

func (c chartUsers) otherPods(outdated *Node) {
	c.upgrade(c.newPod(), "foci", "ann", "cat")
	c.deleteSecret("bob")
	c.upgrade(outdated, "foci", "ann", "bob")
	c.want("after a pod with the former values has lost a Secret", "ann (bob) cat root")
	c.upgrade(c.newPod(), "second")
	c.want("after the start of another release", "ann (bob) cat root")
}

func (c chartUsers) newRoot(pod *Node) {
	c.upgrade(pod, "foci", "bob")
	c.setSecret(accessKeyField, "ann")
	c.upgrade(pod, "foci", "bob")
	c.want("after a disabled user has become the root user", "(ann) bob root")
	c.setDisabled("ann", false)
	c.upgrade(pod, "foci", "bob")
	c.want("after the new root user was enabled", "ann bob")
	c.setSecret("root", "secret-of-another-root")
	c.upgrade(pod, "foci", "bob", "root")
	c.want("after the values have listed the former root user", "ann bob")
}
