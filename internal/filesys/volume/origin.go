package volume

import (
	"bytes"
	"crypto/rand"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
)

const (
	// originPrefix starts the object metadata of a superblock if that metadata records an origin.
	originPrefix = "origin "
	// randomPrefix starts the origins of [NewOrigin].
	randomPrefix = originPrefix + "random "
)

// Origin returns an identifier that is stable throughout an incarnation of the file system. The result of
// [Volume.Incarnation] is not stable, because the cluster can store the superblock again under a new version, as after
// the replacement of a disk.
//
// The origin is the metadata of the superblock's object, which no backup, clone or mirror copies. If that object has no
// such metadata, its version serves as the origin. Equal origins therefore always mean the same incarnation.
func (v *Volume) Origin() string { return v.store.origin }

func originOf(super *client.Info) []byte {
	if bytes.HasPrefix(super.Meta, []byte(originPrefix)) {
		return super.Meta
	}
	return []byte(originPrefix + super.Version.String())
}

// machineOrigin returns the origin of a superblock's object in the form that the machine compares.
func machineOrigin(super *client.Info) mount.Origin {
	return mount.Origin{Name: string(originOf(super)), Random: bytes.HasPrefix(super.Meta, []byte(randomPrefix))}
}

// NewOrigin returns [client.PutOptions.Meta] for the superblock of a new, cloned, mirrored or restored file system.
func NewOrigin() func() ([]byte, error) {
	return client.Meta([]byte(randomPrefix + rand.Text()))
}

// KeepOrigin returns the metadata with which a new version of a superblock keeps its origin.
func KeepOrigin(super *client.Info) []byte { return originOf(super) }
