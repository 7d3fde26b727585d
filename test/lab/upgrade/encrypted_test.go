package upgrade

import (
	"os"
	"path/filepath"
	"strings"
)

// This file records and opens an encrypted repository.

// encryptedObject is encrypted with the master key, so a restore needs the keys that the repository has sealed.
const encryptedObject = "early/object"

// storeEncrypted confirms a recovery key, makes two backups, and returns their repository. Call it on a cluster
// that is still small, because an encrypted repository does not compress.
func storeEncrypted(c *cluster, binary string) (repository string) {
	key := filepath.Join(c.keys, "recovery.key")
	if c.isServer() { // The first start has created the key.
		text, err := os.ReadFile(filepath.Join(c.Nodes[0].Dir, "recovery.key"))
		must(c.t, err)
		must(c.t, os.WriteFile(key, text, 0o600))
	} else {
		c.commands(binary, "recovery-key create --key "+filepath.Join(c.keys, "cluster.key"))
	}
	repository = filepath.Join(c.t.TempDir(), "encrypted")
	c.commands(binary, "recovery-key confirm --recovery-key "+key, "bucket create early --encrypt")
	for _, size := range []int{96, 97} {
		c.run(binary, random(size), "put", encryptedObject)
		c.commands(binary, "backups create "+repository)
	}
	return repository
}

// continuesEncrypted adds a backup to the recorded repository, and reads that backup with the recorded recovery key.
func continuesEncrypted(a *archive, c *cluster, current string) {
	repository, key := a.path(encryptedDir), a.path(mainCluster+"/keys/recovery.key")
	c.run(current, random(98), "put", encryptedObject)
	c.commands(current, "backups create --bucket early "+repository)
	target := filepath.Join(a.t.TempDir(), "object")
	c.commands(current, strings.Join([]string{"backups extract", repository, encryptedObject, target, "--recovery-key", key}, " "))
	got, err := os.ReadFile(target)
	must(a.t, err)
	must(a.t, same(got, random(98)))
}

// restoresEncrypted restores the recorded repository on a new server, which has none of the recorded keys.
func restoresEncrypted(a *archive, current string) {
	c := startServer(a.t, current)
	c.credential = filepath.Join(c.Nodes[0].Dir, "admin.credential") // The restore finds the node's keys beside this file.
	c.commands(current, "restore "+a.path(encryptedDir)+" --recovery-key "+a.path(mainCluster+"/keys/recovery.key"))
	must(a.t, same(c.run(current, nil, "get", encryptedObject), random(97)))
}
