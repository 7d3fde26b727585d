package backup

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// The tests in this file fail if a new setting or kind of record has no row. Make a backup save it, or say why it is left out.

// savedSettings maps the fields of a layout to the fields of [archive.Description] that save them.
var savedSettings = map[string]string{
	"Cluster":                        "Cluster",
	"DataKeys":                       "DataKeys",
	"AcceptedRisks":                  "Defaults.AcceptedRisks",
	"Revocations":                    "Revocations",
	"Automatic.Replicas":             "Defaults.Replicas",
	"Healing.Policy.Enabled":         "Defaults.Healing.Enabled",
	"Healing.Policy.DiskDelay":       "Defaults.Healing.DiskDelay",
	"Healing.Policy.NodeDelay":       "Defaults.Healing.NodeDelay",
	"Healing.Policy.Margin":          "Defaults.Healing.Margin",
	"Catalog.DefaultErasure.Code":    "Defaults.Erasure",
	"Catalog.DefaultEncryption":      "Defaults.Encryption",
	"Catalog.DefaultCompression":     "Defaults.Compression",
	"Catalog.PrefixQuotas.Bytes":     "PrefixQuotas.Bytes",
	"Catalog.PrefixQuotas.Objects":   "PrefixQuotas.Objects",
	"Catalog.PrefixQuotas.Buckets":   "PrefixQuotas.Buckets",
	bucketField + "Groups":           "Groups",
	bucketField + "HistoryLimit.Age": "Settings.HistoryLimit.Age",
	bucketField + "Removed":          "Settings.Listed",
	bucketField + "Implicit":         "Settings.Implicit",
	bucketField + "FollowsDefault":   "Settings.Erasure",
	bucketField + "Versioning":       "Settings.Versioning",
	bucketField + "Quota.Bytes":      "Settings.QuotaBytes",
	bucketField + "Quota.Objects":    "Settings.QuotaObjects",
	bucketField + "Encryption":       "Settings.Encryption",
	bucketField + "Unencrypted":      "Settings.Encryption",
	bucketField + "Compression":      "Settings.Compression",
	bucketField + "FileSystem":       "FileSystems",
	bucketField + "ObjectLock":       "Settings.ObjectLock",
	bucketField + "FixedReplicas":    "Settings.Replicas",
	bucketField + "Export":           "Exports",
	erasureField + "Code":            "Settings.Erasure",
	erasureField + "Groups":          "Groups",
	erasureField + "MinSize":         "Settings.ErasureMinSize",

	"Catalog.PrefixQuotas.MaxRetentionDays": "PrefixQuotas.MaxRetentionDays",
	bucketField + "HistoryLimit.Versions":   "Settings.HistoryLimit.Versions",
	bucketField + "LowRedundancyAccepted":   "Settings.LowRedundancyAccepted",
}

const (
	bucketField  = "Catalog.Buckets."
	erasureField = bucketField + "Erasure.Scheme."

	ofHardware = "it describes the old nodes and disks"
	inProgress = "it is the state of a running change, whose result the backup saves"
)

// unsavedSettings says why the other fields of a layout are left out.
var unsavedSettings = map[string]string{
	"Timeline":                       "it is the history of the old layout",
	"Unmigrated":                     "it is the format of the old layout",
	"Recovery":                       "a repository has the keys, sealed to the recovery key, and a restore takes over that key",
	"Members":                        ofHardware,
	"Moves":                          ofHardware,
	"Switches":                       ofHardware,
	"Healing.Maintenance":            ofHardware,
	"Healing.Vacancies":              ofHardware,
	"Automatic.Baselines":            ofHardware,
	"Catalog.DefaultGroups":          ofHardware,
	"Catalog.DefaultErasure.Groups":  ofHardware,
	"Gateways":                       "the new nodes listen before the restore, and only a node may choose the scheme and the authority",
	"Automatic.Swept":                inProgress,
	"Catalog.Dropping":               inProgress,
	"Catalog.Regroup":                inProgress,
	"Catalog.Regrouped":              inProgress,
	"Catalog.Renumbered":             inProgress,
	bucketField + "Outdated":         inProgress,
	bucketField + "Creating":         inProgress,
	bucketField + "Erasure.Since":    inProgress,
	bucketField + "Erasure.Done":     inProgress,
	erasureField + "State":           inProgress,
	erasureField + "Keep":            inProgress,
	erasureField + "Other":           inProgress,
	bucketField + "Since":            "it is an epoch of the old layout",
	bucketField + "PastHistoryLimit": "a backup omits the history that has expired",
	bucketField + "Migrating":        "a backup refuses to run during a migration",
	bucketField + "FileSystemFormat": "the nodes derive it from the restored superblock",
	bucketField + "ProtectedBy":      "it lets a user undo a protection, and a restore must not widen access",
}

// structOf returns the struct type that a field has, points to or holds in a map, or nil.
func structOf(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	return t
}

func TestEverySettingIsSavedOrLeftOut(t *testing.T) {
	rows := slices.Concat(slices.Collect(maps.Keys(savedSettings)), slices.Collect(maps.Keys(unsavedSettings)))
	var visit func(prefix string, s reflect.Type)
	visit = func(prefix string, s reflect.Type) {
		for f := range s.Fields() {
			path := prefix + f.Name
			if i := slices.Index(rows, path); i >= 0 {
				rows = slices.Delete(rows, i, i+1)
			} else if slices.ContainsFunc(rows, func(row string) bool { return strings.HasPrefix(row, path+".") }) {
				visit(path+".", structOf(f.Type))
			} else {
				t.Errorf("the layout's field %s is neither saved in a backup nor left out on purpose", path)
			}
		}
	}
	visit("", reflect.TypeFor[layout.Layout]())
	for _, row := range rows {
		t.Errorf("the layout has no field %s", row)
	}
	for _, path := range savedSettings {
		s := reflect.TypeFor[archive.Description]()
		for name := range strings.SplitSeq(path, ".") {
			f, ok := s.FieldByName(name)
			if !ok {
				t.Fatalf("a backup has no field %s", path)
			}
			s = structOf(f.Type)
		}
	}
}

func TestTableOfKindsAgreesWithBackups(t *testing.T) {
	// These fields say whether an entry is a bucket and where its placement is. They are not settings.
	listed := map[string]bool{"Cluster": true, bucketField + "Removed": true, bucketField + "Implicit": true, bucketField + "FollowsDefault": true}
	for _, k := range reserved.Kinds {
		if k.Bucket != reserved.Layout {
			continue
		}
		isSaved := false
		for path := range savedSettings {
			if strings.HasPrefix(path+".", k.Prefix+".") {
				listed[path], isSaved = true, true
			}
		}
		if isSaved != k.Has(reserved.Saved) || !isSaved && unsavedSettings[k.Prefix] == "" {
			t.Errorf("the row of %s disagrees with the backup", k.Prefix)
		}
	}
	for path := range savedSettings {
		if !listed[path] {
			t.Errorf("the setting %s has no row in reserved.Kinds", path)
		}
	}
}

func TestEveryReservedBucketHasARow(t *testing.T) {
	declaration, found := regexp.MustCompile(`\bReserved *\+ *"(\w+)"|Bucket *= *"foci\.(\w+)"`), map[string]bool{}
	for _, root := range []string{"../../client", "../../csi", ".."} {
		must(t, filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			for line := range strings.Lines(string(text)) {
				if !strings.Contains(line, "Reserved") && !strings.Contains(line, `"foci.`) {
					continue
				}
				if m := declaration.FindStringSubmatch(line); m != nil {
					found["foci."+m[1]+m[2]] = true
				}
			}
			return err
		}))
	}
	if !found[reserved.JobBucket] {
		t.Errorf("the search has found only %v", found)
	}
	for bucket := range found {
		if reserved.KindOf(foci.Name{Bucket: bucket, Key: reserved.Marker}).Bucket == "" {
			t.Errorf("bucket %s has no row in reserved.Kinds", bucket)
		}
	}
}
