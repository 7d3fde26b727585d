package archive

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// ManifestName is the name of the manifest. A backup is complete once this file exists.
const ManifestName = "manifest.json"

const maxManifest = 256 << 20 // enough for 800,000 files

// PrefixQuota holds the limits of a prefix of bucket names.
type PrefixQuota struct {
	Bytes   int64 `json:"bytes,omitempty"`
	Objects int64 `json:"objects,omitempty"`
	Buckets int64 `json:"buckets,omitempty"`

	MaxRetentionDays int64 `json:"max_retention_days,omitempty"`
}

// Point is an ID prefix. JSON encodes it as 16 hexadecimal digits.
type Point uint64

// String returns the point in hexadecimal.
func (p Point) String() string {
	s := strconv.FormatUint(uint64(p), 16)
	return strings.Repeat("0", 16-len(s)) + s
}

// MarshalText encodes the point as 16 hexadecimal digits.
func (p Point) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText decodes the output of MarshalText.
func (p *Point) UnmarshalText(t []byte) error {
	n, err := strconv.ParseUint(string(t), 16, 64)
	if *p = Point(n); err != nil || p.String() != string(t) {
		return foci.Errorf(foci.Invalid, "point %q: want 16 hexadecimal digits", foci.Clip(string(t)))
	}
	return nil
}

// Description describes the cluster and the buckets of a backup.
//
// A manifest's checksum is verified by encoding the manifest again. Never remove, rename or reorder a field of a type in
// the manifest, because old backups would then count as damaged.
type Description struct {
	Backup  ID                      `json:"backup"`
	Cluster string                  `json:"cluster"`
	Epoch   foci.Epoch              `json:"epoch"`            // layout epoch when the backup ended
	Began   time.Time               `json:"began"`            // every write acknowledged before this time is included
	Ended   time.Time               `json:"ended"`            // no write started after this time is included
	Groups  map[string][]foci.Group `json:"groups,omitempty"` // groups of the buckets that do not use the default groups
	// ObjectModel reports that the files may hold versioned records and manifest records that share chunks.
	ObjectModel bool                      `json:"object_model,omitempty"`
	Settings    map[string]BucketSettings `json:"settings,omitempty"` // settings of the buckets that have any
	// FileSystems lists the file systems, sorted by bucket. Total and Files do not include them.
	FileSystems []FileSystem `json:"file_systems,omitempty"`
	// Exports holds the definitions of the exports by name. Groups and Settings do not include them.
	Exports map[string]Export `json:"exports,omitempty"`
	// PrefixQuotas holds the quotas of prefixes, unless the backup has only some buckets.
	PrefixQuotas map[string]PrefixQuota `json:"prefix_quotas,omitempty"`
	// Revocations holds the entries of the revoked clients, unless the backup has only some buckets.
	Revocations []string `json:"revocations,omitempty"`

	// Protection is set only in old backups. The field must stay, because their checksums cover it.
	Protection bool `json:"protection,omitempty"`
	// DataKeys holds the cluster's wrapped data keys, which wrap the keys of the files; see [WrappedKey].
	DataKeys []keyring.DataKey `json:"data_keys,omitempty"`

	// Jobs holds the definitions of the mirrors and notification rules, all paused.
	Jobs []byte `json:"jobs,omitempty"`

	// Omissions lists the data that the backup lacks. Some old backups lack the list.
	Omissions []Omission `json:"omissions,omitempty"`

	// RestrictedUsers and Compression are set only in old backups. The fields must stay, because the checksums of those
	// backups cover them.
	RestrictedUsers bool `json:"restricted_users,omitempty"`
	Compression     bool `json:"compression,omitempty"`

	// Defaults is nil in an old backup, and in a backup of only some buckets.
	Defaults *Defaults `json:"defaults,omitempty"`
	// PausedJobs names the jobs that were paused in the cluster. Old backups lack the list.
	PausedJobs []string `json:"paused_jobs,omitempty"`
	// Ancestor is nil unless the cluster was completely restored from a repository, and the restore was confirmed.
	Ancestor *Ancestor `json:"ancestor,omitempty"`
}

// Ancestor identifies the backup from which a cluster was restored, and the cluster that made that backup.
type Ancestor struct {
	Backup  string        `json:"backup"`
	Began   time.Time     `json:"began"`
	Cluster string        `json:"cluster"`
	Nodes   []foci.NodeID `json:"nodes"`
}

// Manifest lists the files of a whole backup.
type Manifest struct {
	Format int `json:"format"`
	Description

	// Locks describes the file of object locks. It is nil if no bucket has object lock.
	Locks *LockFile `json:"locks,omitempty"`

	Total Counts `json:"total"`
	Files []File `json:"files"`            // sorted by range; together they cover the ring
	Sum   string `json:"sha256,omitempty"` // checksum of the manifest without this field
}

// BucketSettings are the settings of a bucket that the layout holds.
type BucketSettings struct {
	Versioning   record.Versioning `json:"versioning,omitempty"`
	QuotaBytes   int64             `json:"quota_bytes,omitempty"`
	QuotaObjects int64             `json:"quota_objects,omitempty"`
	Encryption   string            `json:"encryption,omitempty"` // name of the default master key
	ObjectLock   record.BucketLock `json:"object_lock,omitzero"`
	Erasure      string            `json:"erasure,omitempty"` // erasure code, such as "4+2"
	// ErasureMinSize is the size above which the code applies to objects, or 0 for the default.
	ErasureMinSize int64 `json:"erasure_min_size,omitempty"`
	Replicas       int   `json:"replicas,omitempty"` // Replicas is 0 unless the bucket has a fixed number of replicas.
	// Compression is "on", "all" or "off". It is "off" if compression was turned off and compressed records may remain.
	Compression string `json:"compression,omitempty"`
	// HistoryLimit is nil if each node applies its own setting.
	HistoryLimit          *HistoryLimit `json:"retention,omitempty"`
	LowRedundancyAccepted bool          `json:"low_redundancy_accepted,omitempty"`
	// Listed reports that the bucket exists because the layout lists it, even if it has no marker and no object.
	Listed bool `json:"listed,omitempty"`
	// Implicit reports that the bucket has no settings of its own. The other fields hold the defaults that apply to it.
	Implicit bool `json:"implicit,omitempty"`
}

// manifestFormat is the format of new manifests. Each lower format has a subset of its fields.
const manifestFormat = 7

// Bytes is the size of all files.
func (m *Manifest) Bytes() (n int64) {
	for i := range m.Files {
		n += m.Files[i].Size
	}
	for _, f := range m.FileSystemFiles() {
		n += f.Size
	}
	if m.Locks != nil {
		n += m.Locks.Size
	}
	return n
}

// encode returns the bytes of the file.
func (m *Manifest) encode() ([]byte, error) {
	c := *m
	c.Sum = ""
	b, err := json.MarshalIndent(&c, "", " ")
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(b)
	c.Sum = hex.EncodeToString(sum[:])
	b, err = json.MarshalIndent(&c, "", " ")
	return append(b, '\n'), err
}

// check verifies that the files cover the ring exactly once and match the totals.
func (m *Manifest) check() error {
	var total Counts
	next, over := uint64(0), false
	for i := range m.Files {
		f := &m.Files[i]
		first, last, ok := parseName(f.Name)
		if !ok || first != uint64(f.First) || last != uint64(f.Last) {
			return damaged("the name of file %d does not match its range", i+1)
		}
		if over || first != next {
			return damaged("the range of file %s does not start where the previous file ends", f.Name)
		}
		next, over = last+1, last == lastPrefix
		total.Add(&f.Counts)
	}
	if !over {
		return damaged("the listed files do not reach the end of the token ring")
	}
	if total != m.Total {
		return damaged("the totals do not match the listed files")
	}
	return m.checkFileSystems()
}

// ReadManifest reads the manifest of a backup. It fails with NotFound if there is no manifest,
// which means that the backup is incomplete.
func ReadManifest(fsys vfs.FS, dir string) (*Manifest, error) {
	return readManifestFile(fsys, dir, ManifestName)
}

func readManifestFile(fsys vfs.FS, dir, name string) (*Manifest, error) {
	b, err := vfs.ReadTextFile(fsys, fsys.PathJoin(dir, name), maxManifest)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &foci.Error{
			Kind: foci.NotFound, Where: dir, Msg: "there is no " + name + ": the directory is not a complete backup",
			Fix: "use another backup, or run foci backups create with a new directory",
		}
	}
	if err != nil {
		return nil, err
	}
	m, err := parseManifest(b)
	if err != nil {
		return nil, &foci.Error{Kind: foci.KindOf(err), Where: fsys.PathJoin(dir, name), Err: err, Msg: "the manifest cannot be used", Fix: "use another copy of the backup"}
	}
	return m, nil
}

// sameJSON reports whether two JSON texts differ at most in white space between their tokens.
func sameJSON(a, b []byte) bool {
	var x, y bytes.Buffer
	return json.Compact(&x, a) == nil && json.Compact(&y, b) == nil && bytes.Equal(x.Bytes(), y.Bytes())
}

func parseManifest(b []byte) (*Manifest, error) {
	m := new(Manifest)
	if err := json.Unmarshal(b, m); err != nil {
		return nil, damaged("%w", err)
	}
	if m.Format > manifestFormat {
		return nil, foci.Errorf(foci.Invalid, "the manifest was written by a later version of foci: use that version")
	}
	again, err := m.encode()
	if err != nil || !sameJSON(again, b) {
		return nil, damaged("the manifest's checksum does not match its content")
	}
	return m, m.check()
}
