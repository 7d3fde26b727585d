package doctor

import (
	"cmp"
	"strings"

	"github.com/foci-store/foci/client"
)

// unservedReason returns a node's reason for not serving a backend. It omits the advice to wait for healing, because the
// node does not know whether healing can act.
func unservedReason(b *client.BackendReport) string {
	why, _, _ := strings.Cut(b.NotReady, " (wait until healing")
	return why
}

// unservedRemedy returns the remedy for a backend that its node does not serve.
func unservedRemedy(n *client.NodeStatus, b *client.BackendReport) string {
	refill := "if its content is lost or damaged, run foci backend refill " + b.ID.Short()
	elsewhere := "; to use another path instead, " + replaceDisk(n, b)
	mount := "mount the backend's disk at " + cmp.Or(b.MountPoint, "its path")
	if b.MountPoint != "" {
		mount += ", or a blank disk if that disk is lost"
	}
	if b.Dir == "" && b.Disk != "" {
		return "restart the node as the message says; if the disk is gone for good, add another disk, and remove backend " + b.ID.Short() + ": see foci help backend remove"
	}
	switch b.Disk {
	case client.DiskBlank, client.DiskEmptied:
		return "wait until healing fills the disk: see foci healing; or start the refill with foci backend refill " + b.ID.Short()
	case client.DiskMissing:
		return mount + "; the node needs no restart" + elsewhere
	case client.DiskFailed:
		return "check dmesg, the device, the mount's options and the directory's owner; the node has closed its files, so you can unmount the disk and " + mount + elsewhere
	case client.DiskEmpty, client.DiskForeign:
		return "if the disk is unmounted or was swapped, " + mount + "; " + refill + elsewhere
	case client.DiskDamaged:
		return "restore the backend's files and restart the node; " + refill + elsewhere
	}
	// The node is of an older release, or the directory has lost data.
	return "if the disk is unmounted, mount it and restart the node; " + refill + "; if the disk is dead, " + replaceDisk(n, b)
}

// failingDisk reports a served backend whose disk keeps causing errors.
func (e *examination) failingDisk(thing string, n *client.NodeStatus, b *client.BackendReport) {
	if b.Failing != "" {
		e.add(Disk, thing, "the disk is failing: "+b.Failing, "replace the disk once healing has moved its data away: see foci healing; or "+replaceDisk(n, b))
	}
}
