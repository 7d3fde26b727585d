package job

import (
	"cmp"
	"encoding/json"
	"reflect"
)

// This file reads the few settings of a mirror that the store needs. Package mirror defines them.

// MirrorID returns the ID that names a mirror's ledger. It is empty if the settings are malformed.
func (j *Job) MirrorID() string {
	var spec struct {
		ID           string `json:"id"`
		RestrictedID string `json:"restricted_id"`
	}
	_ = json.Unmarshal(j.Spec, &spec) // A mirror with malformed settings does not run.
	return cmp.Or(spec.ID, spec.RestrictedID)
}

// keyPrefix returns the prefix of the keys that a job delivers. A mirror's prefix can change, so it is a setting and
// does not restrict the feed.
func (j *Job) keyPrefix() string {
	var spec struct {
		Prefix string `json:"prefix"`
	}
	if j.Kind != Mirror || json.Unmarshal(j.Spec, &spec) != nil || spec.Prefix == "" {
		return j.Prefix
	}
	return spec.Prefix
}

// sameCopies reports whether two versions of a mirror's settings produce the same copies. It ignores the bandwidth. It
// also ignores the mirror's ID, because setting a bandwidth moves the ID from the field "id" to "restricted_id".
func sameCopies(a, b json.RawMessage) bool {
	var x, y map[string]any
	if json.Unmarshal(a, &x) != nil || json.Unmarshal(b, &y) != nil {
		return sameJSON(a, b)
	}
	for _, field := range []string{"bytes_per_second", "id", "restricted_id"} {
		delete(x, field)
		delete(y, field)
	}
	return reflect.DeepEqual(x, y)
}
