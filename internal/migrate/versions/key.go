package versions

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/oldversions"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const machineTimeout = time.Minute

// key migrates one key of a migrating bucket.
func (m Migrator) key(ctx context.Context, n foci.Name) error {
	err := m.migrateKey(ctx, n)
	if foci.KindOf(err) == foci.TooLarge {
		if err = m.fitCurrent(ctx, n); err == nil {
			err = m.migrateKey(ctx, n)
		}
	}
	return err
}

func (m Migrator) migrateKey(ctx context.Context, n foci.Name) error {
	if err := m.convert(ctx, n); err != nil {
		return err
	}
	first := true
	for e, err := range m.old().Of(ctx, n) {
		if err == nil && first {
			err = m.keepDeleted(ctx, e)
		}
		if first = false; err == nil {
			err = m.move(ctx, e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// storedID returns the version ID in an object's metadata, or zero.
func storedID(meta []byte) foci.Version {
	id, _ := foci.ParseVersion(objmeta.Decode(meta).Version) // zero if there is none
	return id
}

// convert stores the current object again as a version, if its metadata holds a version ID. Other
// objects become the null version when they are first changed.
func (m Migrator) convert(ctx context.Context, n foci.Name) error {
	current, err := m.Session.StatVersion(ctx, n, "")
	if foci.KindOf(err) == foci.NotFound {
		return nil
	}
	if err != nil || current.ID != client.NullVersion || storedID(current.Meta).IsZero() {
		return err
	}
	_, needsCopy, err := m.run(ctx, n, func(cfg quorum.Config, n foci.Name) *versioning.Machine[versioning.Current] {
		return versioning.NewConvert(cfg, n, storedID(current.Meta))
	})
	if needsCopy { // the object has large appends, which any change copies first
		_, err = m.Session.SetMeta(ctx, n, "", func(meta []byte) ([]byte, error) { return meta, nil })
		if foci.KindOf(err) == foci.NotFound { // SetMeta looked for the null version, but the copy got the stored ID
			return nil
		}
	}
	return err
}

// run runs a machine whose result is the object's current version.
func (m Migrator) run(ctx context.Context, n foci.Name, create func(quorum.Config, foci.Name) *versioning.Machine[versioning.Current]) (c versioning.Current, needsCopy bool, err error) {
	p, id := m.peer(), foci.ObjectID(n)
	cfg, err := p.Config(n.Bucket, id, foci.Quorum, p.Now()+machineTimeout)
	if err != nil {
		return c, false, err
	}
	machine := create(cfg, n)
	p.RunAndWait(ctx, machine, peer.Op{ID: id, Scope: wire.ObjectScope(n), Bucket: n.Bucket, Class: foci.Reg, Deadline: cfg.Deadline})
	c, err = machine.Result()
	return c, machine.NeedsCopy(), err
}

// keepDeleted adds a delete marker above the newest old record if the object does not exist. Release
// 0.3.0 left no marker when a native client removed an object, and the object must stay deleted.
//
// A native client may also have deleted the current version since the migration began. The next
// older version then becomes current, as usual. The object's log tells the two cases apart.
func (m Migrator) keepDeleted(ctx context.Context, newest *oldversions.Entry) error {
	if newest.Marker {
		return nil
	}
	c, _, err := m.run(ctx, newest.Object, versioning.NewCurrent)
	if err != nil || c.State.Exists() || !c.ID.IsZero() || !c.Header.PrevID.IsZero() {
		return err
	}
	return m.Session.ImportVersion(ctx, newest.Object, client.ObjectVersion{Cursor: newest.Version.Next(), DeleteMarker: true}, nil)
}

// move imports an old record and then removes it.
func (m Migrator) move(ctx context.Context, e *oldversions.Entry) error {
	v := client.ObjectVersion{Cursor: e.Version, DeleteMarker: e.Marker}
	duplicate, err := m.chooseID(ctx, e, &v)
	if err == nil && !duplicate {
		err = m.copy(ctx, e, &v)
	}
	if kind := foci.KindOf(err); kind == foci.Corrupt || kind == foci.Gone || kind == foci.TooLarge {
		return &foci.Error{
			Kind: kind, Msg: "an old version of " + e.Object.String() + " cannot be migrated", Err: err,
			Fix: fmt.Sprintf("to give up that version, run foci rm %q", e.Record()),
		}
	}
	if err == nil {
		_, err = m.Session.Remove(ctx, e.Record())
	}
	return err
}

// chooseID decides whether an old record is imported as the null version, and reports whether the
// record only duplicates a version that is current or has been imported.
//
// A key can have several null versions if native clients wrote it. All are kept: the newest as the
// null version, and the others under the IDs of their records.
func (m Migrator) chooseID(ctx context.Context, e *oldversions.Entry, v *client.ObjectVersion) (duplicate bool, err error) {
	selected := client.VersionID("")
	if e.Null {
		selected = client.NullVersion
	}
	has, err := m.Session.StatVersion(ctx, e.Object, selected)
	switch {
	case err != nil && foci.KindOf(err) != foci.NotFound:
		return false, err
	case !e.Null:
		return err == nil && has.Cursor == e.Version, nil
	case err != nil || has.Cursor == e.Version: // an interrupted import must be repeated
		v.ID = client.NullVersion
		return err == nil && has.Latest, nil
	}
	// The object has a null version with another ID. It is the same version if the times match, because
	// release 0.3.0 kept the time of the first write when it restored or tagged a null version.
	written := objmeta.Decode(has.Meta).Written
	return has.DeleteMarker == e.Marker && (has.Cursor.Time == e.Version.Time || written == e.Version.Time), nil
}

// copy imports the content of an old record.
func (m Migrator) copy(ctx context.Context, e *oldversions.Entry, v *client.ObjectVersion) error {
	if e.Marker {
		return m.Session.ImportVersion(ctx, e.Object, *v, nil)
	}
	r, err := m.Session.Get(ctx, e.Record(), client.GetOptions{})
	if err == nil {
		defer r.Close()
		v.Size, v.Meta = r.Size, withoutKey(r.Meta)
		if v.Meta, err = m.fit(ctx, e.Object, v); err == nil {
			err = m.Session.ImportVersion(ctx, e.Object, *v, r)
		}
	}
	if err != nil {
		if _, gone := m.Session.Stat(ctx, e.Record()); foci.KindOf(gone) == foci.NotFound {
			return nil // another process has moved the record
		}
	}
	return err
}

// withoutKey removes the field long_key, in which an old record's metadata holds the object's key if that key is long.
func withoutKey(meta []byte) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(meta, &fields) != nil || fields["long_key"] == nil {
		return meta
	}
	delete(fields, "long_key")
	rest, _ := json.Marshal(fields) // the fields were valid JSON
	return rest
}
