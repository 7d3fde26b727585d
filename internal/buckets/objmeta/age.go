package objmeta

import (
	"hash/crc32"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// KeepAge prepares the attributes for storing unversioned content again, so that the object
// keeps its modification time.
func (a *Attributes) KeepAge(info *client.Info) {
	if a.Written == 0 {
		a.Written, a.WrittenFor = info.Written.Time, nameSum(info.Name)
	}
}

// Created returns the time from which lifecycle rules count the age of a current object. Any
// client can copy metadata from an older object, so Created trusts Written only if the gateway
// set it for this object's name.
func (a *Attributes) Created(info *client.Info) time.Time {
	if a.WrittenFor != nameSum(info.Name) {
		return time.Unix(0, info.Written.Time)
	}
	return a.Modified(info)
}

// nameSum returns a checksum of a name that is never zero.
func nameSum(n foci.Name) uint32 {
	return max(crc32.ChecksumIEEE([]byte(n.Bucket+"/"+n.Key)), 1)
}
