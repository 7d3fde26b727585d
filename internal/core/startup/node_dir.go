package startup

import (
	"slices"

	"github.com/foci-store/foci"
)

// checkNodeDir refuses to set up a node whose node directory is on temporary storage. That directory holds the only
// copy of the cluster key. In a container without a list of disks, it also holds the data. An existing node starts with
// a warning, because a refusal would not protect its data.
func (d *decision) checkNodeDir() error {
	r, h := &d.Request, &d.NodeDir
	why := h.Place.Temporary()
	if why == "" || r.Kind == Pod {
		return nil
	}
	err := &foci.Error{Kind: foci.Invalid, Where: h.Path, Msg: "holds all data and the cluster key, but " + why}
	err.Fix = "mount a named volume or a directory of the host there"
	isAccepted := r.Guard.AllowsSystemDisk || h.Place.IsOwnTmpfs()
	if r.Kind == NamedDisks {
		isDurable := func(dir *Dir) bool { return dir.IsNamed && dir.Place.Temporary() == "" }
		if !slices.ContainsFunc(d.Dirs, isDurable) { // The data is temporary too, so it cannot outlast the key.
			return nil
		}
		err.Msg, err.Fix = "holds the cluster key, but "+why, "keep this directory on a named volume or on a disk, apart from the data"
		// Neither the operator's flag nor an answer at the prompt allows a node directory on an anonymous volume,
		// because the container engine creates such a volume without the operator's request.
		isAccepted = (r.Guard.AllowsSystemDisk || r.Guard.AcceptedDir != "") && !h.Place.IsAnonymous
	}
	switch {
	case isAccepted:
		return nil
	case h.HoldsData || d.holdsData():
		d.plan.Warning = err
		return nil
	case r.Kind == Container || !h.Place.IsAnonymous:
		err.Fix += "; to accept the risk, give " + r.Guard.Setting
	}
	return err
}
