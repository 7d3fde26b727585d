package startup

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
)

// findKeys chooses the cluster keys.
func (d *decision) findKeys() error {
	r, h := &d.Request, &d.NodeDir
	if err := d.checkAdoptionRequest(); err != nil {
		return err
	}
	if err := d.useInvitation(); err != nil {
		return err
	}
	if h.KeysErr != nil && r.Keys == nil {
		return h.KeysErr
	}
	d.keys = h.Keys
	if r.Keys != nil && !d.isKeySettingStale() {
		d.keys, d.plan.Keys = r.Keys, GivenKeys
	}
	switch r.Kind {
	case NamedDisks:
		return d.checkKeysOfDisks()
	case Container:
		return d.checkKeysOfVolume()
	}
	return nil
}

// isKeySettingStale reports whether the given keys are left over from a restore or a join. Such keys must not undo a
// later rotation of the stored keys.
func (d *decision) isKeySettingStale() bool {
	r, h := &d.Request, &d.NodeDir
	isStored := !slices.ContainsFunc(r.Keys, func(mark string) bool { return !slices.Contains(h.Keys, mark) })
	return r.HasKeyFlag && isStored || r.Kind != Pod && slices.Equal(r.Keys, h.LastKeys) && r.Keys.shares(h.Keys)
}

// useInvitation redeems a new secret if the node needs the keys. It refuses to join if the named disks already belong
// to a cluster.
func (d *decision) useInvitation() error {
	r, h := &d.Request, &d.NodeDir
	isNew := r.Invitation != "" && r.Invitation != h.Invitation
	if r.Kind == Container || r.Invitation != "" && !isNew {
		d.plan.Cluster = cmp.Or(d.plan.Cluster, h.Cluster)
	}
	switch needsKeys := h.Layout == nil || r.Kind == NamedDisks && h.Keys == nil && !h.Layout.HasOneNode(); {
	case needsKeys && isNew:
		d.plan.Action = Redeem
		return errPending
	case needsKeys, r.Kind != NamedDisks:
	case isNew, r.Joins && h.IsFounder && h.Layout.HasOneNode():
		return invalid(h.Path, "this machine already belongs to a cluster",
			fmt.Sprintf("omit %s and %s; to join another cluster, move this directory away, and name empty disks", r.Terms.Join, r.Terms.Secret))
	}
	return nil
}

func (d *decision) checkKeysOfDisks() error {
	r, h := &d.Request, &d.NodeDir
	newest := newestCopy(copiesOf(d.Dirs, h.Node))
	switch {
	case d.keys == nil && (h.Layout != nil || d.holdsData()):
		return d.adopt()
	case d.keys == nil && r.Joins:
		return foci.Errorf(foci.Invalid, "%s needs %s: run foci invite on a machine of the cluster", r.Terms.Join, r.Terms.Secret)
	case h.Layout == nil:
	case newest != nil && newest.Keys.shares(d.keysOfDisks()): // Trust the disks, because the node directory may have been restored from a backup.
	case newest != nil && h.Layout.HasOneNode(), // No other machine would reject a wrong key.
		newest != nil && newest.Layout.Epoch > h.Layout.Epoch: // The node directory has come from a backup, with a retired key.
		return d.refuseKey()
	case h.Keys != nil && !d.keys.shares(h.Keys):
		return foci.Errorf(foci.Invalid, "%s differs from the key in %s: correct or omit the setting", r.Terms.Key, h.Path)
	}
	return nil
}

func (d *decision) holdsData() bool {
	return slices.ContainsFunc(d.Dirs, func(dir *Dir) bool { return dir.IsNamed && dir.holdsData() })
}

// refuseKey returns the error for keys that do not match the layout copy on any disk.
func (d *decision) refuseKey() error {
	if slices.ContainsFunc(d.Dirs, func(dir *Dir) bool { return dir.Copy != nil }) {
		return &foci.Error{Kind: foci.Denied, Msg: "the disks hold the data of a cluster with another key", Fix: "give that cluster's present key, or name other disks"}
	}
	return invalid("", "the disks hold data, but no intact description of their cluster",
		"name the other disks too; a node that foci init has set up needs its layout.json, and starts without a list of disks")
}

func (d *decision) checkKeysOfVolume() error {
	r, h := &d.Request, &d.NodeDir
	var msg, fix string
	switch t, isNew := r.Terms, !h.HoldsData && !r.Joins; {
	case h.HoldsData && h.Layout == nil && !r.Joins:
		msg, fix = "the volume holds data but no layout.json", "restore that file from a backup, or set "+t.Join+" to fetch the layout from another node"
	case h.HoldsData && h.Keys != nil && !d.keys.shares(h.Keys):
		msg, fix = t.Key+" differs from the key on the volume", "correct or unset the variable; to rotate the key, list both keys first"
	case isNew && r.Keys != nil:
		msg, fix = "the volume is empty and "+t.Key+" is set, so a new cluster would share its key with another", "set "+t.Join+" to join that cluster, or unset "+t.Key
	case isNew && !r.HasFirstUser:
		msg, fix = "the volume is empty, and a new cluster needs a first user", "set "+t.FirstUser+", or put a foci.toml on the volume"
	case !isNew && d.keys == nil:
		msg, fix = "the volume has no cluster.key", "set "+t.Key+" to the content of that file on another node or in a backup"
	default:
		return nil
	}
	return invalid(h.Path, msg, fix)
}
