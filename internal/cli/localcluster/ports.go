package localcluster

import (
	"net"
	"strconv"

	"github.com/foci-store/foci"
)

// portsFree returns an error for the first node address that is already in use. It is called before
// any node starts.
func portsFree(nodes []Node) error {
	for _, n := range nodes {
		l, err := net.Listen(n.Addr.Family.Network(), n.Addr.HostPort())
		if pid := lockHolder(n.Dir); err != nil && pid > 0 {
			return &foci.Error{
				Kind: foci.Busy, Op: "up", Where: n.Dir, Err: foci.Cause(err),
				Msg: "node " + n.Name + " is already running as process " + strconv.Itoa(pid), Fix: "stop this manually started node, then run foci up again",
			}
		}
		if err != nil {
			return &foci.Error{
				Kind: foci.Invalid, Op: "up", Where: n.Addr.HostPort(), Err: err,
				Msg: "node " + n.Name + " cannot listen on this address", Fix: "stop the process that uses the port, or give another --port; a cluster on other ports needs its own --dir",
			}
		}
		l.Close()
	}
	return nil
}
