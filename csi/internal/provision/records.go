package provision

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/table"
)

const (
	// recordBucket holds the records of all volumes and snapshots.
	recordBucket = rights.Reserved + "csi"
	// maxRecord is the size limit of a record, in bytes.
	maxRecord = 1 << 20
	// maxSwaps limits the attempts to change a record that other processes change too.
	maxSwaps = 16
	// MaxPage is the largest number of volumes or snapshots in one response.
	MaxPage = 1000
)

var (
	// readableName matches the names that fit into a bucket's name, such as pvc-UUID and snapshot-UUID.
	readableName = regexp.MustCompile(`^[a-z0-9-]{1,46}$`)
	validID      = regexp.MustCompile(`^(csi-[a-z0-9-]{1,46})-[0-9a-f]{12}$`)
)

// keyOfName returns the key of the record for a name that Kubernetes has chosen.
func keyOfName(name string) string {
	if readableName.MatchString(name) {
		return "csi-" + name
	}
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("csi-%x", sum[:16])
}

func newID(key string) string {
	var suffix [6]byte
	_, _ = rand.Read(suffix[:]) // Read never fails.
	return fmt.Sprintf("%s-%x", key, suffix)
}

// keyOfID returns the key of an ID's record, or "" if the driver cannot have made the ID.
func keyOfID(id string) string {
	if m := validID.FindStringSubmatch(id); m != nil {
		return m[1]
	}
	return ""
}

// record is a [Volume] or a [Snapshot]. The zero value stands for a missing record.
type record interface{ id() string }

// catalog stores the records of one type, and finds them by key or by ID.
type catalog[R record] struct{ table table.Table[R] }

func newCatalog[R record](s *client.Session, prefix string) catalog[R] {
	t := table.New[R](s, recordBucket, prefix)
	t.Decode, t.MaxSize = decodeRecord[R], maxRecord
	t.MaxAttempts, t.RetryUnknown = maxSwaps, true
	return catalog[R]{t}
}

// read returns the zero value if the record does not exist.
func (c catalog[R]) read(ctx context.Context, key string) (r R, err error) {
	if key != "" {
		r, _, err = c.table.Get(ctx, key)
	}
	return r, err
}

// decodeRecord refuses unknown fields, because rewriting the record would drop them.
func decodeRecord[R record](key string, data []byte) (r R, err error) {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&r); err != nil || keyOfID(r.id()) != key {
		return *new(R), &foci.Error{
			Kind: foci.Corrupt, Where: "record " + key + " in " + recordBucket, Msg: "is malformed, or belongs to a newer driver", Err: err,
			Fix: "upgrade the driver, or restore the record from a backup",
		}
	}
	return r, nil
}

// find returns the record that has an ID, or the zero value.
func (c catalog[R]) find(ctx context.Context, id string) (R, error) {
	r, err := c.read(ctx, keyOfID(id))
	if r.id() != id {
		r = *new(R)
	}
	return r, err
}

// update changes a record by compare-and-set, and returns the result. Setting the zero value removes the record.
// After an unknown outcome, edit may see its own change.
func (c catalog[R]) update(ctx context.Context, key string, edit func(*R) error) (result R, err error) {
	err = c.table.Update(ctx, key, func(r *R, _ foci.Version) (table.Action, error) {
		before, _ := json.Marshal(r) // The records have only plain fields.
		err := edit(r)
		result = *r
		switch after, _ := json.Marshal(r); {
		case err != nil || bytes.Equal(before, after):
			return table.Keep, err
		case result.id() == "":
			return table.Delete, nil
		}
		return table.Put, nil
	})
	return result, err
}

// edit is like update, but changes only the record that has an ID. It returns the zero value if there is no such record.
func (c catalog[R]) edit(ctx context.Context, id string, edit func(*R)) (R, error) {
	key := keyOfID(id)
	if key == "" {
		return *new(R), nil
	}
	r, err := c.update(ctx, key, func(r *R) error {
		if (*r).id() == id {
			edit(r)
		}
		return nil
	})
	if r.id() != id {
		r = *new(R)
	}
	return r, err
}

// tokenPrefix starts the token of a page, and is followed by the last key of the previous page.
const tokenPrefix = "after:"

// page returns up to limit records for which keep is true, and the token of the next page. A limit of 0 means [MaxPage].
func (c catalog[R]) page(ctx context.Context, token string, limit int, keep func(R) bool) (records []R, next string, err error) {
	after, valid := strings.CutPrefix(token, tokenPrefix)
	switch {
	case limit < 0:
		return nil, "", foci.Errorf(foci.Invalid, "a page of %d entries: want 0 or more", limit)
	case token != "" && !(valid && validID.MatchString(newID(after))):
		return nil, "", &foci.Error{Kind: foci.Busy, Msg: fmt.Sprintf("the starting token %.80q is invalid", token), Fix: "list again without a token"}
	case limit == 0 || limit > MaxPage:
		limit = MaxPage
	}
	for key, err := range c.table.Keys(ctx, after) {
		var r R
		if err == nil {
			r, err = c.read(ctx, key)
		}
		switch {
		case err != nil:
			return nil, "", err
		case !keep(r):
		case len(records) == limit:
			return records, tokenPrefix + keyOfID(records[limit-1].id()), nil
		default:
			records = append(records, r)
		}
	}
	return records, "", nil
}

func is(kind foci.Kind, err error) bool { return err != nil && foci.KindOf(err) == kind }
