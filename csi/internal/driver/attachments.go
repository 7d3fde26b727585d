package driver

import (
	"maps"
	"sync"

	"github.com/foci-store/foci"
)

// attachments remembers the grants that this process has issued, because the specification refuses a second attachment
// with other rights. Forgetting the grants in a restart is safe, because each grant has only the rights that its own
// request asked for. The zero value is ready for use.
type attachments struct {
	mu       sync.Mutex
	readOnly map[attachment]bool
}

type attachment struct{ volume, node string }

// add fails with Conflict if the volume is attached to the node with other rights.
func (a *attachments) add(volume, node string, readOnly bool) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	key := attachment{volume, node}
	if was, attached := a.readOnly[key]; attached && was != readOnly {
		return &foci.Error{
			Kind: foci.Conflict, Where: "volume " + foci.Clip(volume), Msg: "is already attached to this node with other rights",
			Fix: "remove the volume's pods from this node until its VolumeAttachment is gone, and start them again",
		}
	}
	if a.readOnly == nil {
		a.readOnly = map[attachment]bool{}
	}
	a.readOnly[key] = readOnly
	return nil
}

// remove forgets an attachment. An empty node means all nodes.
func (a *attachments) remove(volume, node string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.readOnly, func(key attachment, _ bool) bool { return key.volume == volume && (node == "" || key.node == node) })
}
