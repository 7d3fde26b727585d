package layout

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
)

type bucketMap map[string]Bucket

var strictOptions = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsonv2.RejectUnknownMembers(true))

// UnmarshalJSON reads the buckets one by one and stops above the limit. Most buckets have the same settings as many others,
// so each distinct entry is decoded once.
func (m *bucketMap) UnmarshalJSON(b []byte) error {
	d := jsontext.NewDecoder(bytes.NewBuffer(b), strictOptions)
	t, err := d.ReadToken()
	if err != nil || t.Kind() == 'n' {
		return err
	}
	if t.Kind() != '{' {
		return foci.Errorf(foci.Invalid, "buckets: want an object")
	}
	*m = bucketMap{}
	decoded := map[string]Bucket{} // decoded holds the entries by their text.
	for d.PeekKind() != '}' {
		if len(*m) == MaxBuckets {
			return foci.Errorf(foci.TooLarge, "more than %d buckets", MaxBuckets)
		}
		if t, err = d.ReadToken(); err != nil {
			return err
		}
		name := t.String()
		if _, twice := (*m)[name]; twice {
			return foci.Errorf(foci.Invalid, "bucket %q is listed twice", foci.Clip(name))
		}
		text, err := d.ReadValue()
		if err != nil {
			return err
		}
		entry, isKnown := decoded[string(text)]
		if !isKnown {
			var v fileBucket
			if err := jsonv2.Unmarshal(text, &v, strictOptions); err != nil {
				return invalid(fmt.Sprintf("bucket %q", foci.Clip(name)), err)
			}
			entry = v.bucket()
		}
		if !isKnown && entry.Creating == nil && len(decoded) < maxShared {
			decoded[string(text)] = entry
		}
		(*m)[name] = entry
	}
	return nil
}

// maxShared limits the entries that the decoder remembers, because that work is wasted if all entries differ.
const maxShared = 256

type fileBucket struct {
	Groups       groupList     `json:"groups"`
	HistoryLimit *HistoryLimit `json:"retention"`
	Since        foci.Epoch    `json:"since"`
	Removed      bool          `json:"removed"`
	Creating     *fileCreating `json:"creating"`

	Versioning  record.Versioning `json:"versioning"`
	Migrating   bool              `json:"migrating"`
	Quota       Quota             `json:"quota"`
	Encryption  string            `json:"encryption"`
	Unencrypted bool              `json:"unencrypted"`

	Compression Compression `json:"compression"`

	FileSystem bool `json:"needs_release_with_file_systems"`

	ObjectLock record.BucketLock `json:"object_lock"`

	ProtectedBy string `json:"protected_by"`

	FileSystemFormat uint8 `json:"file_system_format"`

	PastHistoryLimit *PastHistoryLimit `json:"past_retention"`

	Erasure *fileErasure `json:"erasure"`

	LowRedundancyAccepted bool `json:"low_redundancy_accepted"`
	FixedReplicas         bool `json:"fixed_replicas"`

	Export *Export `json:"export"`

	FollowsDefault bool `json:"follows_default"`
	Implicit       bool `json:"implicit"`
	Outdated       bool `json:"outdated"`
}

type fileErasure struct {
	filePlacement
	State erasure.State `json:"state"`
	Keep  groupList     `json:"keep"`
	Since foci.Epoch    `json:"since"`
	Done  backendIDList `json:"done"`

	MinSize uint32 `json:"min_size"`

	Other *filePlacement `json:"other"`
}

type filePlacement struct {
	Code   record.Code `json:"code"`
	Groups groupList   `json:"groups"`
}

func (f *filePlacement) placement() *Placement {
	if f == nil {
		return nil
	}
	return &Placement{Code: f.Code, Groups: f.Groups}
}

type fileCreating struct {
	Epoch        foci.Epoch    `json:"epoch"`
	Groups       groupList     `json:"groups"`
	HistoryLimit *HistoryLimit `json:"retention"`

	FileSystem bool `json:"needs_release_with_file_systems"`

	Erasure        record.Code `json:"erasure"`
	ErasureMinSize uint32      `json:"erasure_min_size"`
	FixedReplicas  bool        `json:"fixed_replicas"`

	Export *Export `json:"export"`

	Compression Compression `json:"compression"`

	Settings PendingSettings `json:"settings"`
}

func (f *fileBucket) bucket() Bucket {
	b := Bucket{Groups: f.Groups, HistoryLimit: f.HistoryLimit, Since: f.Since, Removed: f.Removed, Versioning: f.Versioning, Migrating: f.Migrating, Quota: f.Quota}
	b.FileSystem = f.FileSystem
	b.ObjectLock = f.ObjectLock
	b.ProtectedBy = f.ProtectedBy
	b.FileSystemFormat = f.FileSystemFormat
	b.PastHistoryLimit = f.PastHistoryLimit
	b.Encryption, b.Unencrypted = f.Encryption, f.Unencrypted
	b.Compression = f.Compression
	b.LowRedundancyAccepted = f.LowRedundancyAccepted
	b.Export = f.Export
	b.FixedReplicas = f.FixedReplicas
	b.FollowsDefault, b.Implicit, b.Outdated = f.FollowsDefault, f.Implicit, f.Outdated
	if e := f.Erasure; e != nil {
		b.Erasure = &Erasure{Scheme: erasure.Scheme{Code: e.Code, Groups: e.Groups, State: e.State, Keep: e.Keep, MinSize: e.MinSize}, Since: e.Since, Done: e.Done}
		b.Erasure.Other = (*erasure.Stripe)(e.Other.placement())
	}
	if c := f.Creating; c != nil {
		b.Creating = &Creating{Epoch: c.Epoch, Groups: c.Groups, HistoryLimit: c.HistoryLimit, FileSystem: c.FileSystem, Erasure: c.Erasure, ErasureMinSize: c.ErasureMinSize}
		b.Creating.Export, b.Creating.Settings = c.Export, c.Settings
		b.Creating.Compression = c.Compression
		b.Creating.FixedReplicas = c.FixedReplicas
	}
	return b
}
