// Package mounter is the mount service, which runs the foci mount processes of one Kubernetes node.
//
// A FUSE mount ends with its process, and a container's processes end with the container. The service therefore has a pod
// of its own, which outlasts restarts and upgrades of the driver. The driver sends one JSON request on each connection to a
// Unix socket, and gets one response. A newer driver must keep working with an older service, so requests only gain
// fields, and the service refuses a field that it does not know.
//
// The service has a goroutine for each connection, each operation and each mount process, and one that removes old
// credentials. Service.mu is never held with another lock.
package mounter

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"path/filepath"

	"github.com/foci-store/foci"
)

// maxMessage is the size limit of a request or a response, in bytes.
const maxMessage = 256 << 10

// Mount describes a mount.
type Mount struct {
	Source string `json:"source"` // Source is NAME or NAME/PATH, as for foci mount.
	// Flags are the flags of foci mount that belong to the volume. A repeated request must have the same flags.
	Flags []string `json:"flags,omitempty"`
	// Connection holds the flags that name the cluster, and Credential is the content of a credential file. Neither
	// changes a running mount.
	Connection []string `json:"connection"`
	Credential []byte   `json:"credential"`
}

// request asks for a mount at Dir. If Mount is nil, it asks to unmount Dir.
type request struct {
	Dir   string `json:"dir"`
	Mount *Mount `json:"mount,omitempty"`
}

type response struct {
	Error string `json:"error,omitempty"`
	Kind  uint8  `json:"kind,omitempty"` // Kind is the foci.Kind of the error.
}

func readRequest(r io.Reader) (q request, err error) {
	d := json.NewDecoder(io.LimitReader(r, maxMessage))
	d.DisallowUnknownFields()
	if err := d.Decode(&q); err != nil {
		return request{}, &foci.Error{Kind: foci.Protocol, Msg: "the mount service cannot read the request", Err: err, Fix: "drain the node, and delete the service's pod to upgrade it"}
	}
	if !filepath.IsAbs(q.Dir) || filepath.Clean(q.Dir) != q.Dir {
		return request{}, foci.Errorf(foci.Invalid, "the mount point %.200q: want a clean absolute path", q.Dir)
	}
	return q, nil
}

// Client sends requests to the service at a socket. An operation continues if its request's context ends.
type Client struct{ Socket string }

// Mount mounts at dir, and replaces a dead mount. It succeeds if the same mount is already running, and fails with
// Conflict if dir has a different mount.
func (c Client) Mount(ctx context.Context, dir string, m Mount) error {
	return c.send(ctx, request{Dir: dir, Mount: &m})
}

// Unmount stores the changes of the mount at dir, removes the mount and waits for its process. It succeeds if dir has no mount.
func (c Client) Unmount(ctx context.Context, dir string) error { return c.send(ctx, request{Dir: dir}) }

func (c Client) send(ctx context.Context, q request) error {
	var r response
	conn, err := new(net.Dialer).DialContext(ctx, "unix", c.Socket)
	if err == nil {
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		if err = json.NewEncoder(conn).Encode(q); err == nil {
			err = json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&r)
		}
	}
	if err != nil {
		return &foci.Error{Kind: foci.Unreachable, Msg: "the mount service does not respond", Err: err, Fix: "check the mounter pod on this node"}
	}
	if r.Error != "" {
		return &foci.Error{Kind: foci.Kind(r.Kind), Msg: r.Error}
	}
	return nil
}
